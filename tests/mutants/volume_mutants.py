"""Deliberate bugs in the guards that keep replicas with the data of their volumes."""

from inspect import signature
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from backup_story import BackupStory
from engine_bench import with_volume
from noticing import Mutant, Simulation, load_tests
from scheduling_volumes import run_storm, run_upgrade, with_database
from volume_machines import Machines
from volume_pair import folders_in, pair_of
from volume_story import VolumeStory

copied = load_tests("test_copied_volumes")
directories = load_tests("test_host_directories")
missing = load_tests("test_missing_volumes")
backups = load_tests("test_scheduling_backups")
recorded = load_tests("test_scheduling_directories")
moves = load_tests("test_scheduling_volume_moves")
volumes = load_tests("test_scheduling_volumes")
copies = load_tests("test_volume_copies")
jobs = load_tests("test_volume_jobs")

EVENTS = Simulation("random events with volumes", run_storm, (30, 151, *range(300)))
UPGRADES = Simulation("random events before and after an upgrade", run_upgrade, (5, *range(300)))
STORIES = Simulation("stories of hosts with volumes", lambda seed: VolumeStory(seed).tell(20), (0, 1, 3, *range(50)))
"""Complete clusters on simulated engines, which know who has written what."""
BACKUP_STORIES = Simulation("stories of backups and lost disks", lambda seed: BackupStory(seed).tell(20), range(30))


def on_database(test):
    """A test that begins with a database on n0."""
    return Simulation(test.__name__, lambda _: test(with_database()), (0,))


def on_engine(test):
    """A test with one simulated engine."""

    def play(_):
        with with_volume() as bench, pytest.MonkeyPatch.context() as patch:
            needed = {"monkeypatch": patch} if "monkeypatch" in signature(test).parameters else {}
            test(bench, **needed)

    return Simulation(test.__name__, play, (0,))


def on_machines(test, *arguments):
    """A test with three simulated engines."""

    def play(_):
        with Machines() as yard:
            test(yard, *arguments)

    return Simulation(test.__name__, play, (0,))


def between_engines(test):
    """A test that copies directories."""

    def play(_):
        with TemporaryDirectory() as folder:
            folders = folders_in(Path(folder))
            with pair_of(folders) as pair:
                test(pair, folders)

    return Simulation(test.__name__, play, (0,))


VOLUMES: dict[str, Mutant] = {
    "starts replicas without their data": (
        "claim", "all(engine in volumes.engines_with(name) for name in own if volumes.copies(name))", "True",
        EVENTS,
        on_database(volumes.test_an_outdated_plan_does_not_start_a_replica_without_its_data),
    ),
    "ignores data that no replica has used": (
        "engines_with", "return () if self.is_undecided(volume) else self.copies(volume)", "return ()",
        volumes.test_existing_data_is_found_although_no_replica_has_used_it,
    ),
    "guesses which of several copies is the right one": (
        "is_undecided", "len(self.copies(volume)) < 2", "True",
        volumes.test_if_several_hosts_have_data_a_user_chooses,
    ),
    "does not wait for hosts that have not reported their volumes": (
        "is_awaited", "bool(self.silent_about(volume))", "False",
        volumes.test_a_new_volume_waits_until_all_engines_have_reported_theirs,
        STORIES,
    ),
    "believes that all nodes share an engine until they have reported": (
        "apply_engine_report", "if tables.rules < Rules.VOLUMES_ARE_LISTED:", "if True:",
        volumes.test_replicas_leave_a_node_that_gets_another_engine,
        STORIES,
    ),
    "forgets where replicas of older rules have their data": (
        "follow_rules", "volume_places.adopt(self)", "pass",
        volumes.test_replicas_that_older_rules_have_started_keep_the_data_that_they_use,
        UPGRADES,
    ),
    "restarts replicas of a paused update where their volumes are not": (
        "template_number_to_start", "if volume_places.volumes_at(service, version) == placed.volumes else None", "",
        volumes.test_while_an_update_with_other_volumes_is_paused_missing_replicas_wait_for_it,
    ),
    "removes a node with the newest data": (
        "_leaves_with", "may_be_newest or is_last", "False",
        copies.test_data_that_may_be_the_newest_is_not_left_behind_by_accident,
        STORIES,
    ),
    "continues with other data while a replica uses a volume": (
        "use_volume", "elsewhere.on(nodes.ready)", "()",
        on_database(volumes.test_after_a_loss_a_user_can_continue_with_what_another_host_has),
    ),
    "deletes the only copy without being told to": (
        "forget_volume", "(is_newest or not others) and not is_discarded and not command.accepts_loss", "False",
        on_database(volumes.test_only_data_that_nobody_needs_is_deleted_without_asking),
        on_database(volumes.test_a_copy_is_the_last_one_if_the_host_with_the_data_is_lost),
    ),
    "drains data that cannot move": (
        "_have_to_move", ".on(self._nodes.with_open_neighbour())", "",
        on_database(volumes.test_a_database_keeps_running_on_a_node_that_drains),
        EVENTS,
        volumes.test_replicas_that_share_data_on_a_draining_node_are_not_started_twice,
    ),
    "starts a replica while the last changes are copied": (
        "claim", "not any(volumes.moving.prevents_start(name, engine) for name in own)", "True",
        on_database(moves.test_an_outdated_plan_starts_nothing_until_all_data_has_arrived),
    ),
    "copies the last changes while replicas write": (
        "continue_move", 'move.phase == "stopping" and users', "False",
        on_database(moves.test_a_database_continues_on_the_other_host),
        EVENTS,
    ),
    "continues a move because of an earlier round": (
        "continue_move", "(move.phase, move.round) != (command.phase, command.round)", "False",
        on_database(moves.test_an_outdated_report_continues_nothing),
    ),
    "leaves a volume behind that a service needs, too": (
        "continue_move", "together != move.volumes and not why", "False",
        on_database(moves.test_a_service_that_gets_another_volume_meanwhile_stays),
    ),
    "replaces other data": (
        "_check_volume", "has_other and volumes.engines_with(volume) != (target,)", "False",
        on_database(moves.test_an_unsuitable_target_is_refused),
    ),
    "deletes the old copy before a replica runs with the new one": (
        "volume_removed", "not leftover.is_kept", "True",
        moves.test_the_old_copy_of_an_unused_volume_is_kept_until_a_user_deletes_it,
    ),
    "starts replicas while their volume is being restored": (
        "destination", "if volume in self.restoring:", "if False:",
        backups.test_replicas_wait_for_the_end_of_a_restore,
    ),
    "overwrites a copy that replicas already use": (
        "receive", "if problem:", "if False:",
        between_engines(copied.test_a_copy_that_replicas_use_is_never_overwritten),
    ),
    "overwrites another volume of this name": (
        "_target", "not _has_mark(received, mark)", "False",
        between_engines(copied.test_a_volume_that_exists_already_is_not_overwritten),
    ),
    "deletes what the target of a failed move had": (
        "_discard", "tables.rules >= Rules.MOVES_DISCARD_OWN_COPIES", "False",
        on_machines(directories.test_a_failed_move_leaves_what_the_target_had, "data", "shop_data"),
    ),
    "does not wait until hosts have examined a directory": (
        "silent_about", "is_directory(volume) and self.awaits_answers", "False",
        on_machines(directories.test_the_first_replica_starts_where_the_directory_has_data, "node_2"),
    ),
    "forgets where replicas of older rules have their directories": (
        "adopt_directories", "_adopt(tables, service, is_directory)", "pass",
        recorded.test_a_running_database_is_adopted_where_it_is,
    ),
    "deletes a volume that a replica will use": (
        "_remove", "if self._is_wanted(cluster, work.job.volume):", "if False:",
        on_engine(jobs.test_data_is_not_removed_while_a_replica_uses_it),
    ),
    "deletes a volume while it is being restored": (
        "_remove", "elif self._backups.kind_of(cluster, work.job.volume):", "elif False:",
        on_engine(jobs.test_data_is_not_removed_while_it_is_backed_up),
    ),
    "starts a replica while its data is being replaced": (
        "are_replacing", "if not self._backups:", "if True:",
        on_engine(jobs.test_a_replica_waits_for_a_restore_that_nobody_wants_any_more),
    ),
    "starts services of a restored cluster without their data": (
        "keep_one_host", "sorted(awaited | left.keys())", "sorted(left)",
        backups.test_a_restored_cluster_does_not_start_services_without_their_data,
    ),
    "starts a service empty although its volume has backups": (
        "_waits", "if not (needs_data or record.is_missing):", "if True:",
        missing.test_a_volume_that_was_deleted_is_not_created_again_while_it_has_backups,
    ),
    "creates a volume again before the leader has heard of its loss": (
        "may_be_missing", "if not self._jobs:", "if True:",
        on_engine(jobs.test_a_replica_does_not_create_a_volume_that_has_just_disappeared),
        BACKUP_STORIES,
    ),
    "removes the last backup of an earlier history": (
        "_select_ids", "last_of_history.values()", "backups[-1:]",
        missing.test_a_user_can_start_empty_and_the_earlier_backup_stays,
        BACKUP_STORIES,
    ),
    "lets two hosts create a repository at once": (
        "waiting_for", "if not job.is_cancelled", "if False",
        BACKUP_STORIES,
    ),
    "replaces a replica that a backup has paused": (
        "_run_check", "self._pauses(replica.key).begun > ended_pauses", "False",
        on_engine(jobs.test_checks_that_fail_while_a_backup_pauses_a_replica_do_not_count),
    ),
}  # fmt: skip
