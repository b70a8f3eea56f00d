"""A database with standbys loses hosts, disks and leaders. `DatabaseHosts` checks all acknowledged writes."""

from contextlib import ExitStack

import pytest
from cluster_hosts import identity
from database_hosts import VOLUME, DatabaseHosts, variants

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import RemoveHost, UseVolume
from raftyard.actors.runtimes.interface import Routing
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow


def test_a_standby_takes_over_when_the_host_of_the_primary_dies() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect()
        with hosts.dead_host(first):
            hosts.until_written()
            second = hosts.primary()
            assert second != first and hosts.place_of_volume() == second
        assert hosts.until_complete() == second
        assert hosts.longest_pause_s < 5


def test_a_primary_that_is_cut_off_acknowledges_nothing_and_returns_with_a_new_copy() -> None:
    with DatabaseHosts() as hosts:
        first, copies = hosts.protect(), hosts.network.copies
        with hosts.cut_off(first):
            hosts.run(0.2)
            assert not hosts.takes_writes()
            hosts.until_written()
            assert hosts.members()[first].state == "serving" and hosts.primary() != first
        assert hosts.until_complete() != first
        assert hosts.network.copies == copies + 1 and hosts.longest_pause_s < 5


def test_a_primary_whose_container_reaches_no_standby_is_replaced() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect()
        with hosts.isolated_containers(first):
            hosts.run(0.2)
            hosts.until_written()
        assert hosts.until_complete() != first
        assert hosts.database().group.epoch == 2 and hosts.longest_pause_s < 8


def test_a_standby_takes_over_when_the_engine_of_the_primary_stops() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect()
        with hosts.stopped_engine(first):
            hosts.until_written()
            hosts.run(20)
        assert hosts.until_complete() != first
        assert hosts.longest_pause_s < 8


def test_a_frozen_engine_interrupts_no_write() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect()
        with hosts.frozen_engine(first):
            hosts.run(25)
        assert hosts.until_complete() == first
        assert hosts.longest_pause_s < 0.5


def test_a_crashed_primary_is_replaced_at_once() -> None:
    with DatabaseHosts() as hosts:
        hosts.crash_member(hosts.protect())
        hosts.until_complete()
        assert hosts.database().group.epoch == 2 and hosts.longest_pause_s < 2.5


def test_the_loss_of_a_standby_interrupts_nothing() -> None:
    with DatabaseHosts() as hosts:
        primary, copies = hosts.protect(), hosts.network.copies
        with hosts.dead_host(hosts.standbys()[0]):
            hosts.run(6)
        assert hosts.until_complete() == primary
        assert (hosts.database().group.epoch, hosts.network.copies) == (
            1,
            copies,
        ) and hosts.longest_pause_s < 0.5


@pytest.mark.parametrize("is_primary", variants(True, False))
def test_a_member_that_has_lost_its_disk_gets_a_new_copy(is_primary: bool) -> None:
    with DatabaseHosts() as hosts:
        primary, copies = hosts.protect(backup={}), hosts.network.copies
        hosts.lose_disk(primary if is_primary else hosts.standbys()[0])
        hosts.run(2)
        assert (hosts.until_complete() != primary) == is_primary
        assert hosts.network.copies == copies + 1 and hosts.longest_pause_s < 4


@pytest.mark.release("simulated-standbys")
def test_without_two_members_it_stops_until_one_returns() -> None:
    with DatabaseHosts(5) as hosts:
        hosts.replace_after(1)
        primary = hosts.protect()
        standby = hosts.standbys()[0]
        hosts.power_off(primary)
        with hosts.dead_host(standby):
            assert not hosts.takes_writes(5) and hosts.primary() is None
        hosts.until_written()


def test_a_user_can_continue_with_the_last_member() -> None:
    with DatabaseHosts(5) as hosts:
        hosts.replace_after(1)
        primary = hosts.protect()
        standby, last = hosts.standbys()
        hosts.power_off(primary)
        hosts.power_off(standby)
        hosts.run(3)
        with pytest.raises(Conflict, match=r"may have commits that node_. lacks.*--accept-loss"):
            hosts.request(UseVolume(volume=VOLUME, node=hosts.node_of(last)))
        hosts.ledger.accept_loss()
        kept = hosts.members()[last].data.records
        hosts.request(UseVolume(volume=VOLUME, node=hosts.node_of(last), accept_loss=True))
        hosts.until_written()
        assert hosts.primary() == last and hosts.ledger.told[: len(kept)] == kept

        hosts.start(primary)
        hosts.start(standby)
        hosts.until_complete()


@pytest.mark.parametrize("is_primary", variants(True, False))
def test_a_host_that_is_lost_permanently_is_replaced_by_a_new_one(is_primary: bool) -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect()
        lost = primary if is_primary else hosts.standbys()[0]
        hosts.power_off(lost)
        hosts.until_written()
        hosts.run(1)
        hosts.request(RemoveHost(host=identity(lost)))
        hosts.join("d", by=hosts.up()[0])
        hosts.until_complete()
        assert "d" in hosts.members() and hosts.longest_pause_s < 5


def test_restarts_of_raftyard_cause_no_failover() -> None:
    with DatabaseHosts() as hosts:
        primary, running = hosts.protect(), hosts.running()
        for name in "abc":
            with hosts.dead_server(name):
                hosts.run(3)
            hosts.run(1.5)
        with ExitStack() as servers:
            for name in "abc":
                servers.enter_context(hosts.dead_server(name))
            hosts.run(3)
        hosts.run(4)
        assert (hosts.until_complete(), hosts.running(), hosts.database().group.epoch) == (
            primary,
            running,
            1,
        )
        assert hosts.longest_pause_s < 0.5


def test_an_upgrade_that_replaces_the_primary_s_connector_causes_no_failover() -> None:
    """The new server's first list waits for the connector, and its containers lose their network meanwhile."""
    with DatabaseHosts() as hosts:
        primary = hosts.protect()
        engine = hosts.engine(primary)
        with hosts.dead_server(primary):
            hosts.run(3)
            engine.faults = EngineFaults(call_ms=10_000)
        hosts.run(1)
        engine.faults = EngineFaults()
        with hosts.isolated_containers(primary):
            hosts.run(3.5)
        hosts.run(4)
        assert (hosts.until_complete(), hosts.database().group.epoch) == (primary, 1)


def test_a_standby_takes_over_if_a_restarted_server_never_hears_from_its_engine() -> None:
    with DatabaseHosts() as hosts:
        first = hosts.protect()
        with hosts.dead_server(first):
            hosts.run(3)
            hosts.engine(first).faults = EngineFaults(is_frozen=True)
        hosts.run(1)
        with hosts.isolated_containers(first):
            hosts.run(0.2)
            hosts.until_written(within_s=12)
            assert hosts.primary() != first


def test_without_a_leader_the_name_leads_to_the_primary_again() -> None:
    with DatabaseHosts() as hosts:
        primary, group = hosts.protect(), hosts.database().id
        for name in "abc":
            hosts.kill(name)
        hosts.engine(primary).routing = Routing()
        hosts.start(primary)
        assert hosts.takes_writes(2) and hosts.leading_host() is None
        assert list(hosts.engine(primary).routing.ranks.values()) == [f"{group}:{1:012d}"]


def test_the_next_leader_completes_an_election() -> None:
    with DatabaseHosts() as hosts:
        hosts.crash_member(hosts.protect())
        hosts.until(lambda: hosts.database().group.primary is None)
        with hosts.dead_server(hosts.until(hosts.leading_host)):
            hosts.until_written()
        hosts.until_complete()
        assert hosts.longest_pause_s < 5


def test_a_user_can_continue_with_the_last_disk() -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect()
        standby, last = hosts.standbys()
        hosts.lose_disk(primary)
        hosts.lose_disk(standby)
        assert not hosts.takes_writes(4)
        hosts.ledger.accept_loss()
        hosts.request(UseVolume(volume=VOLUME, node=hosts.node_of(last), accept_loss=True))
        assert hosts.until_complete() == last
