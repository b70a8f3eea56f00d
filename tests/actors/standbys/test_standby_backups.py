"""Backups and restores of a database with standbys. `DatabaseHosts` checks all acknowledged writes."""

import pytest
from database_hosts import VOLUME, DatabaseHosts, back_up, variants

from raftyard.actors.requests import BackUpVolume, RestoreVolume
from raftyard.actors.runtimes.simulated.database_data import begins_with

pytestmark = pytest.mark.slow


def test_backups_follow_the_primary() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect(backup={})
        assert back_up(hosts)[0] == hosts.node_of(first)
        with hosts.dead_host(first):
            hosts.until_written()
            told = hosts.ledger.told
            node, records = back_up(hosts)
            assert node == hosts.node_of(hosts.primary()) and begins_with(records, told)


@pytest.mark.release("simulated-standbys")
def test_a_pause_for_a_backup_causes_no_failover() -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect(backup={"pause": True})
        hosts.repositories.takes_s["backup"] = 33
        back_up(hosts)
        assert (hosts.until_complete(), hosts.database().group.epoch) == (
            primary,
            1,
        ) and hosts.longest_pause_s > 33


@pytest.mark.release("simulated-standbys")
def test_a_primary_that_dies_during_a_backup_is_replaced() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect(backup={"pause": False})
        back_up(hosts)
        hosts.repositories.takes_s["backup"] = 30
        hosts.request(BackUpVolume(volume=VOLUME))
        hosts.run(1)
        hosts.repositories.takes_s.clear()
        with hosts.dead_host(first):
            hosts.until_written()
            assert back_up(hosts)[0] == hosts.node_of(hosts.primary()) and hosts.longest_pause_s < 5


@pytest.mark.parametrize("to_standby", variants(False, True))
def test_all_members_continue_with_a_restored_backup(to_standby: bool) -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect(backup={})
        _, records = back_up(hosts)
        hosts.until_written()
        later, target = hosts.ledger.told[-1], hosts.standbys()[0] if to_standby else primary
        hosts.request(RestoreVolume(volume=VOLUME, node=hosts.node_of(target) if to_standby else None))
        hosts.until(lambda: hosts.primary() is None)
        hosts.ledger.accept_loss()
        assert hosts.until_complete() == target
        for member in hosts.members().values():
            assert begins_with(member.data.records, records) and later not in member.data.records


def test_no_backup_is_restored_automatically_while_a_member_has_newer_data() -> None:
    with DatabaseHosts(5) as hosts:
        hosts.replace_after(1)
        primary = hosts.protect(backup={}, on_loss={"restore_after": "1s"})
        back_up(hosts)
        hosts.until_written()
        hosts.power_off(hosts.standbys()[0])
        with hosts.dead_host(primary):
            assert not hosts.takes_writes(5)
        hosts.until_written()
