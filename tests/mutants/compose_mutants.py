"""Deliberate bugs in the rules for containers that are kept, as under Docker Compose."""

from noticing import Mutant, Simulation, load_tests

kept = load_tests("test_like_compose")
stopped = load_tests("test_stopped_containers")
stories = load_tests("test_kept_campaign")
NAMES = Simulation("stories of names", stories.test_containers_have_their_names_after_updates_and_faults, range(20))

KEPT_CONTAINERS: dict[str, Mutant] = {
    "starts a kept container without the checks of its data": (
        "_start_replica",
        "_find_obstacle(checks,",
        "_find_obstacle(checks if kept is None else checks[:1],",
        kept.test_a_kept_container_waits_for_another_writer,
        kept.test_kept_containers_do_not_start_while_an_heir_might_have_taken_over,
    ),
    "loses container_name in an update": (
        "listed",
        "if not name or",
        "if not name or self._table.wanted[replica.key].spec.container_name or",
        NAMES,
    ),
    "keeps a container that the fence has stopped": (
        "_can_keep",
        " or self._is_fenced(container.key)",
        "",
        kept.test_containers_that_the_fence_has_stopped_are_removed,
    ),
    "keeps the containers of standbys": (
        "_keeps_containers",
        " or service.spec.standbys",
        "",
        kept.test_members_of_a_database_with_standbys_always_get_new_containers,
    ),
    "does not tell a host that its container may start again": (
        "tell_hosts",
        "tables.nodes.among(tables.nodes.is_real)",
        "()",
        kept.test_a_stopped_container_stays_stopped_until_either_program_starts_it,
    ),
    "does not tell a host which ended containers it keeps": (
        "_store",
        "tables.nodes.with_engine(*engines)",
        "()",
        stopped.test_what_has_finished_keeps_its_container_until_the_stack_is_removed,
    ),
}
