"""Deliberate bugs in the code that elects the primary of a database with standbys, and moves its members."""

from noticing import Mutant, Simulation, load_tests
from standby_model import ModelWorld

backups = load_tests("test_standby_backups")
changes = load_tests("test_standby_changes")
failovers = load_tests("test_standby_failovers")

MODEL = Simulation("the model of standbys", lambda seed: ModelWorld(seed).run(), tuple(range(2_000)))

STANDBYS: dict[str, Mutant] = {
    "elects a primary from one member": (
        "needed", "MEMBERS // 2 + 1 if", "1 if",
        MODEL,
    ),
    "lets an old copy vote": (
        "_election", "at.rank()[0] >= group.counts_from[member]", "True",
        changes.test_a_member_that_returns_to_its_old_copy_does_not_vote_before_it_has_caught_up,
    ),
    "leaves the volume with the former primary": (
        "decide", "place_volume(volumes, database, engine)", "pass",
        changes.test_a_database_with_data_gets_standbys_and_loses_them_after_a_failover,
    ),
    "replaces a primary whose standbys still hear it": (
        "_has_failed", "has_waited and not self.streaming(now_ms)", "has_waited",
        failovers.test_restarts_of_raftyard_cause_no_failover,
    ),
    "restores a backup although a standby has newer data": (
        "_is_lost", "has_member_with_data(volumes, backup.volume)", "False",
        backups.test_no_backup_is_restored_automatically_while_a_member_has_newer_data,
    ),
}  # fmt: skip
