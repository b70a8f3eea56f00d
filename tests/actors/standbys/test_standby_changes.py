"""Users add and remove standbys, update the image, and drain hosts. `DatabaseHosts` checks all acknowledged writes."""

from typing import Any

import pytest
from database_hosts import SERVICE, VOLUME, DatabaseHosts, shop, variants

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    CreateTemporaryService,
    DescribePlan,
    MoveVolume,
    RemoveStack,
    RollBackService,
    StartService,
    StopService,
)
from raftyard.actors.runtimes.simulated.member import SimulatedMember

pytestmark = pytest.mark.release("long-tests")


def fail_over(hosts: DatabaseHosts) -> str:
    """The former primary has records that were never acknowledged. Returns the new one."""
    first = hosts.primary()
    with hosts.cut_off(first):
        hosts.run(0.2)
        hosts.until_written()
    return hosts.until_complete()


def update_state(hosts: DatabaseHosts) -> str:
    return hosts.state().service(SERVICE).update.state


def replacements(hosts: DatabaseHosts, until: str) -> list[str]:
    """The hosts whose members are replaced until the update has this state, in order. Two always run."""
    before, replaced = hosts.running(), []

    def is_done() -> bool:
        now = hosts.running()
        assert len(now) >= 2
        replaced.extend([name for name in before if now.get(name) != before[name] and name not in replaced])
        return update_state(hosts) == until

    hosts.soon(is_done, 60)
    return replaced


def test_a_database_with_data_gets_standbys_and_loses_them_after_a_failover() -> None:
    with DatabaseHosts() as hosts:
        hosts.deploy(standbys=0)
        hosts.until_written()
        [first] = hosts.running()
        hosts.network.copy_s = 4
        assert hosts.protect() == first
        assert hosts.longest_pause_s < 3, "it serves while it is copied"

        hosts.network.copy_s = 0.5
        second = fail_over(hosts)
        hosts.deploy(standbys=0)
        hosts.soon(lambda: not hosts.members())
        hosts.until_written()
        assert list(hosts.running()) == [second]
        assert hosts.protect() == second


@pytest.mark.parametrize("standbys", variants(2, 0))
def test_a_stack_that_is_deployed_again_continues_with_the_last_primary(standbys: int) -> None:
    with DatabaseHosts() as hosts:
        hosts.protect()
        second = fail_over(hosts)
        hosts.request(RemoveStack(stack="shop"))
        hosts.soon(lambda: not hosts.running())
        hosts.deploy(standbys)
        hosts.until_written()
        assert (hosts.until_complete() if standbys else next(iter(hosts.running()))) == second


def test_a_stopped_database_starts_again_with_all_writes() -> None:
    with DatabaseHosts() as hosts:
        hosts.protect()
        hosts.request(StopService(service=SERVICE))
        hosts.soon(lambda: not hosts.running())
        hosts.request(StartService(service=SERVICE))
        hosts.until_written()
        assert hosts.until_complete() in hosts.running()


def test_a_database_that_is_scaled_to_zero_returns_without_copies() -> None:
    with DatabaseHosts(4) as hosts:
        hosts.protect()
        before = set(hosts.running())
        hosts.request(ChangeService(service=SERVICE, body={"replicas": 0}, is_patch=True))
        hosts.soon(lambda: not hosts.running())
        hosts.run(3)
        hosts.request(ChangeService(service=SERVICE, body={"replicas": 1}, is_patch=True))
        hosts.until_complete()
        assert set(hosts.running()) == before and hosts.network.copies == 2


def test_an_update_replaces_the_standbys_and_then_hands_over_and_so_does_a_rollback() -> None:
    with DatabaseHosts() as hosts:
        first, copies = hosts.protect(), hosts.network.copies
        hosts.deploy(image="postgres:17.1")
        assert replacements(hosts, "completed")[2:] == [first]
        second = hosts.until_complete()
        assert second != first and hosts.database().group.epoch == 2

        hosts.request(RollBackService(service=SERVICE, confirm=True))
        assert replacements(hosts, "rollback_completed")[2:] == [second]
        hosts.until_complete()
        assert (hosts.database().group.epoch, hosts.network.copies) == (
            3,
            copies,
        ) and hosts.longest_pause_s < 1.5


@pytest.mark.parametrize("failure", variants({"fails_to_start": True}, {"run_s": 0.05, "exit_code": 1}))
@pytest.mark.parametrize("action", variants("pause", "rollback"))
def test_an_update_that_fails_leaves_the_primary_alone(failure: dict[str, Any], action: str) -> None:
    with DatabaseHosts() as hosts:
        primary, running = hosts.protect(), hosts.running()
        hosts.deploy(own={"simulate": failure}, deploy={"update_config": {"failure_action": action}})
        [replaced] = replacements(hosts, "paused" if action == "pause" else "rollback_completed")
        if action == "pause":
            hosts.run(3)
            hosts.request(RollBackService(service=SERVICE))
        assert hosts.until_complete() == primary != replaced
        assert running.items() - hosts.running().items() == {(replaced, running[replaced])}
        assert hosts.longest_pause_s < 0.5


@pytest.mark.release("simulated-standbys")
def test_an_update_waits_while_a_standby_is_missing() -> None:
    with DatabaseHosts() as hosts:
        hosts.protect()
        with hosts.dead_host(hosts.standbys()[0]):
            hosts.run(3)
            running = hosts.running()
            hosts.deploy(image="postgres:17.1")
            hosts.run(5)
            assert hosts.running() == running
        hosts.soon(lambda: update_state(hosts) == "completed", 60)
        hosts.until_complete()
        assert hosts.longest_pause_s < 1.5


def test_a_drain_hands_over_and_the_member_stays() -> None:
    with DatabaseHosts(4) as hosts:
        first, running, copies = hosts.protect(), hosts.running(), hosts.network.copies
        hosts.update_node(first, availability="drain")
        hosts.soon(lambda: hosts.primary() not in (first, None))
        assert hosts.until_complete() != first
        assert (hosts.running(), hosts.network.copies) == (running, copies) and hosts.longest_pause_s < 1

        with hosts.dead_host(first):
            hosts.run(2)
        assert hosts.until_complete() != first and first in hosts.standbys()


@pytest.mark.parametrize("way", variants("drain", "constraint"))
def test_a_member_moves_to_a_fourth_host(way: str) -> None:
    with DatabaseHosts(4) as hosts:
        first = hosts.protect()
        if way == "drain":
            hosts.update_node(first, availability="drain", drain={"move_volumes": True})
        else:
            hosts.update_node(first, labels={"disk": "slow"})
            hosts.deploy(deploy={"placement": {"constraints": ["node.labels.disk!=slow"]}})
        hosts.soon(lambda: first not in hosts.running())
        hosts.until_complete()
        assert set(hosts.running()) == set("abcd") - {first} and hosts.longest_pause_s < 1.5


def test_a_service_that_depends_on_the_database_starts_once_it_serves(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy host, the primary admits clients seconds after its standbys have begun to stream."""
    with DatabaseHosts() as hosts:
        web = {"image": "web", "depends_on": {"db": {"condition": "service_healthy"}}}
        hosts.network.copy_s = 3
        with monkeypatch.context() as busy:
            busy.setattr(SimulatedMember, "_serve", lambda *_: None)
            hosts.deploy(more={"web": web})
            hosts.soon(hosts.standbys)
            hosts.run(5)
            assert not hosts.running("shop_web")
        hosts.soon(lambda: hosts.running("shop_web"))
        assert hosts.primary() is not None


def test_the_preview_of_a_new_stack_starts_the_clients_of_its_database() -> None:
    with DatabaseHosts() as hosts:
        hosts.run(5)  # The hosts report their engines.
        document = shop(more={"web": {"image": "web", "depends_on": {"db": {"condition": "service_healthy"}}}})
        plan = hosts.request(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
        assert {service["name"]: service["waits"] for service in plan["services"]} == {SERVICE: 0, "shop_web": 0}


def test_a_single_command_runs_beside_the_primary_and_is_no_member() -> None:
    with DatabaseHosts() as hosts:
        hosts.protect()
        primary, running = fail_over(hosts), hosts.running()
        hosts.is_writing = False  # Such a replica runs no server.
        name = hosts.request(CreateTemporaryService(service=SERVICE))["name"]
        assert list(hosts.soon(lambda: hosts.running(name))) == [primary]
        assert hosts.running() == running and len(hosts.engine(primary).databases.members) == 1


def test_what_would_break_the_promise_is_refused() -> None:
    with DatabaseHosts() as hosts:
        with pytest.raises(Exception, match="need 3 hosts, but can run on 1"):
            hosts.deploy(deploy={"placement": {"constraints": ["node.id==node_1"]}})
        with pytest.raises(Exception, match="shop_dump mounts shop_data, the data of shop_db"):
            hosts.deploy(more={"dump": {"image": "dump", "volumes": ["data:/data:ro"]}})
        alone = {"image": "postgres:17", "standbys": 2, "volumes": [{"source": "data", "target": "/data"}]}
        with pytest.raises(Exception, match="the standbys of db need a network"):
            hosts.request(ChangeService(service="db", body=alone))
        hosts.protect()
        with pytest.raises(Exception, match="cannot change from PostgreSQL 17 to 18"):
            hosts.deploy(image="postgres:18-alpine")
        with pytest.raises(Conflict, match="shop_data is on all three hosts of shop_db"):
            hosts.request(MoveVolume(volume=VOLUME, node="node_2"))


def test_standbys_stay_while_the_last_primary_has_no_data_and_no_successor() -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect()
        with hosts.dead_host(hosts.standbys()[0]):
            hosts.lose_disk(primary)
            assert not hosts.takes_writes(5)
            with pytest.raises(Conflict, match="has lost its data, so it would start empty without its standbys"):
                hosts.deploy(standbys=0)
        hosts.until_written()
        hosts.deploy(standbys=0)
        hosts.soon(lambda: not hosts.members())
        hosts.until_written()


def test_a_member_that_returns_to_its_old_copy_does_not_vote_before_it_has_caught_up() -> None:
    with DatabaseHosts(4) as hosts:
        primary = hosts.protect()
        moving, lagging = hosts.standbys()
        [fourth] = set(hosts.hosts) - set(hosts.members())
        hosts.update_node(moving, availability="drain", drain={"move_volumes": True})
        hosts.soon(lambda: fourth in hosts.standbys())
        assert hosts.until_complete() in (primary, lagging)
        primary, lagging = (primary, lagging) if hosts.primary() == primary else (lagging, primary)
        hosts.update_node(moving, availability="active")

        with hosts.isolated_containers(lagging):
            assert hosts.takes_writes(0.4)
            hosts.update_node(fourth, availability="drain", drain={"move_volumes": True})
            hosts.until(lambda: fourth not in hosts.members())
            hosts.power_off(primary)
        hosts.soon(lambda: moving in hosts.members())
        assert not hosts.takes_writes(5)
        hosts.start(primary)
        hosts.until_complete()


def test_all_members_restart_together_on_a_new_network() -> None:
    with DatabaseHosts() as hosts:
        hosts.protect()
        before = set(hosts.running().items())
        hosts.request(ChangeStack(stack="shop", body=shop(networks=["backend"]) | {"networks": {"backend": None}}))
        hosts.soon(lambda: set(hosts.running().items()) - before)
        assert not set(hosts.running().items()) & before
        hosts.until_complete()
        hosts.soon(lambda: update_state(hosts) == "completed")


def test_a_database_outside_its_volume_keeps_its_standbys_until_it_has_moved(monkeypatch: pytest.MonkeyPatch) -> None:
    report, wrong = SimulatedMember.report, ["data:/var/lib/postgresql"]
    monkeypatch.setattr(SimulatedMember, "report", lambda member: f"mount /var/lib/postgresql/data\n{report(member)}")
    with DatabaseHosts() as hosts:
        hosts.protect(volumes=wrong)
        with pytest.raises(Conflict, match="is not in the volume shop_data"):
            hosts.deploy(0, volumes=wrong)
        assert "dangers" not in hosts.deploy()
        hosts.soon(lambda: not hosts.database().data_mount, 60)
        hosts.deploy(0)
