"""Deliberate bugs in the takeovers of stacks with copies, and in their fence."""

from copies_story import tell_story
from noticing import Mutant, Simulation, load_tests

rules = load_tests("test_copy_decisions")
fence = load_tests("test_fence")
handovers = load_tests("test_handovers")
replaced = load_tests("test_replaced_data")
shop = load_tests("test_stack_copies")

STORIES = Simulation("stories of copies", tell_story, tuple(range(40)))

COPIES: dict[str, Mutant] = {
    "has no fence in the server": (
        "_close_fence", "if silence_ms < leases.STOP_MS:", "if True:",
        shop.test_a_source_in_a_minority_kills_its_replicas_before_the_heir_starts,
    ),
    "has no fence without the server": (
        "list_fenced", ">= limit_ms", ">= 1e9", fence.test_a_source_without_its_server_stops_before_the_heir_starts,
    ),
    "closes the fence when the other servers freeze": (
        "_take_knock", '("refused", "frozen")', '("refused",)', fence.test_frozen_servers_stop_nothing,
    ),
    "counts a host without its server as a voter": (
        "_can_vote", "< LOST_MS", "< 1e9", fence.test_a_host_without_its_server_does_not_count_for_the_majority,
    ),
    "hands over before the last copy has arrived": (
        "_has_last_copy", "(engine, handover.stopped_since)", "(engine)",
        handovers.test_a_shutdown_hands_the_stack_over_at_once_and_leaves_nothing, STORIES,
    ),
    "takes over after a shutdown without a leader": (
        "why_no_takeover", " or status.awaits_source", "",
        handovers.test_after_a_shutdown_without_a_leader_the_stack_waits_too,
    ),
    "trusts fenced replicas to stop": (
        "_close_fence", "is_kill=silence_ms >= leases.KILL_MS", "is_kill=False",
        shop.test_a_source_in_a_minority_kills_its_replicas_before_the_heir_starts,
    ),
    "takes fenced replicas for finished": (
        "_find_reason", " or self._is_fenced(key)", "",
        shop.test_after_a_short_partition_fenced_replicas_start_again_without_loss,
    ),
    "forgets its heirs in a restart": (
        "_do_round", "msgspec.json.encode(self._note)", "b''",
        shop.test_a_server_that_restarts_without_a_leader_still_closes_the_fence,
    ),
    "takes over before the lease has expired": (
        "_finish_takeover", " and status.is_free", "", shop.test_a_takeover_by_hand_waits_for_the_fence,
    ),
    "lets an heir take over of which the source knows nothing": (
        "why_no_takeover", "target.engine, target.heir_since", "target.engine",
        rules.test_a_takeover_needs_all_of_its_conditions,
    ),
    "takes over with a copy of any age": (
        "why_no_takeover", "status.silent_ms > MAX_LAG_MS", "status.silent_ms > 1e9",
        shop.test_an_old_copy_only_takes_over_if_a_user_accepts_the_loss,
    ),
    "takes over with the older copy": (
        "list_successors", ", reverse=True", "", shop.test_of_two_heirs_the_one_with_the_newer_copy_takes_over,
    ),
    "takes over from a host that only lacks its server": (
        "_take_knock", 'knock.result != "silent"', "False",
        shop.test_stopped_servers_cause_no_takeover_no_stop_and_no_full_copy,
    ),
    "closes the fence when the other servers stop": (
        "_take_knock", '("refused", "frozen")', '("frozen",)',
        shop.test_stopped_servers_cause_no_takeover_no_stop_and_no_full_copy,
    ),
    "stops the stack when its target is lost": (
        "_review_heirs", "engine in source.lost", "False",
        shop.test_an_heir_that_only_the_source_cannot_reach_is_demoted,
    ),
    "revives an expired lease without an answer": (
        "record_refusal", " < STOP_MS", "",
        rules.test_a_refused_connection_extends_a_lease_but_neither_begins_nor_revives_one,
    ),
    "ends the move of a pool without a last round": (
        "move_status", "or facts.has_copy(move.target, pool.revision)", "or facts.has_copy(move.target)",
        shop.test_drains_and_moves_lose_nothing_and_leave_nothing,
    ),
    "skips rounds although data has changed": (
        "_provide_snapshot", " or not self._pools.is_current(self._stack, str(same[-1]))", "",
        shop.test_a_stack_survives_its_host_which_returns_as_a_target_with_its_later_writes,
    ),
    "continues empty after the loss of a pool": (
        "assume_role", "is_source and not order.volumes", "is_source and not own",
        shop.test_a_source_that_has_lost_its_pool_does_not_overwrite_the_copy,
    ),
    "keeps the last volume that a user removes": (
        "_assume_role", 'order.role == "retired" and', "False and",
        shop.test_copies_outlive_their_stack_until_its_volumes_are_removed,
    ),
    "deletes the copy of an earlier pool": (
        "assume_role", "if contents.epoch is None:", "if False:",
        shop.test_a_copy_is_kept_if_the_stack_continues_with_other_data,
    ),
    "says that all is well while a copy catches up": (
        "_list_weaknesses", "pool.services and not condition.heirs", "False",
        replaced.test_behind_a_slow_link_all_is_only_well_once_the_copy_would_take_over_again,
    ),
    "never trusts a lagging copy again": (
        "_review_heirs", "max_age_ms=MAX_LAG_MS", "max_age_ms=FRESH_MS",
        replaced.test_behind_a_slow_link_all_is_only_well_once_the_copy_would_take_over_again,
    ),
    "sends clients to replaced data": (
        "raise_ranks", "if services and", "if False and",
        replaced.test_no_other_host_forwards_clients_to_replaced_data_even_while_nothing_else_serves,
    ),
    "starts services before the job that runs again": (
        "repeat_jobs", 'job.rerun = "begun"', "pass",
        replaced.test_a_migration_that_a_takeover_undoes_runs_again_first_and_is_reported,
    ),
    "forgets the age of jobs with its leader": (
        "_record_time", "if ended_ms is not None and", "if False and",
        replaced.test_a_migration_that_is_in_the_copy_does_not_run_again_although_the_leader_is_lost,
    ),
}  # fmt: skip
