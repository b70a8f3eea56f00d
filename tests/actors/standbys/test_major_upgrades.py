"""Major upgrades of a database on simulated hosts, whose clients write all the time."""

import pytest
from database_hosts import SERVICE, VOLUME, DatabaseHosts, shop, variants
from msgspec.structs import replace
from served_database import served_database

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    Author,
    CancelUpgrade,
    ChangeStack,
    RemoveStack,
    RestartService,
    RevertUpgrade,
    UpgradeDatabase,
)
from raftyard.actors.runtimes.simulated.member import SimulatedMember
from raftyard.actors.state.recovery import keep_one_host

pytestmark = pytest.mark.slow
NEW_VOLUME = "shop_data-pg18"
EDITS = "set `image: postgres:18`, and rename the volume data to data-pg18, mounted at /var/lib/postgresql"
FAULTS = [("dead_host", 45), ("dead_host", 1), ("dead_server", 3), ("cut_off", 9)]
PHASES = ("copying", "checking", "switching")


def edited(image: str = "postgres:18", target: str = "/var/lib/postgresql", **more) -> ChangeStack:
    stack = shop(image=image, volumes=[f"data-pg18:{target}"], **more)
    return ChangeStack(stack="shop", body=stack | {"volumes": {"data-pg18": stack["volumes"]["data"]}})


def upgrade_of(hosts: DatabaseHosts):
    return hosts.state().upgrade_table()[SERVICE]


def upgrade_until(hosts: DatabaseHosts, phase: str) -> None:
    hosts.protect()
    hosts.run(0.5)
    hosts.request(UpgradeDatabase(service=SERVICE, image="postgres:18"))
    hosts.until(lambda: upgrade_of(hosts).phase == phase, 30)


def assert_nothing_is_lost(hosts: DatabaseHosts) -> None:
    """Wait for either outcome."""
    hosts.soon(lambda: not upgrade_of(hosts).is_active, 200)
    if upgrade_of(hosts).phase == "failed":
        hosts.soon(lambda: not any(NEW_VOLUME in hosts.engine(name).volumes.named for name in hosts.hosts), 90)
        hosts.until_complete(60)
    else:
        hosts.soon(hosts.is_complete, 60)
        records = hosts.members()[hosts.primary()].data.records
        hosts.ledger.show("the new version", records, 0)
        assert not hosts.ledger.broken


def test_an_upgrade_keeps_all_writes_refuses_outdated_files_and_can_be_reverted():
    with served_database() as served:
        hosts = served.hosts
        hosts.protect(backup={})
        hosts.run(0.5)
        with pytest.raises(Conflict, match="run `raftyard service upgrade shop_db postgres:18`"):
            hosts.deploy(image="postgres:18")
        assert "already has PostgreSQL 17" in served.run("service upgrade shop_db postgres:17.5", 1)
        assert "no upgrade to revert" in served.run("service revert-upgrade shop_db --accept-loss", 1)

        assert EDITS in served.run("service upgrade shop_db postgres:18")
        assert_nothing_is_lost(hosts)
        assert [backup.volume for backup in hosts.state().volumes.backed_up()] == [NEW_VOLUME]
        for outdated in (
            ChangeStack(stack="shop", body=shop()),
            ChangeStack(stack="shop", body=shop(0, image="postgres:18")),
            edited(image="postgres:17"),
            edited(target="/var/lib/postgresql/data"),
        ):
            with pytest.raises(Conflict, match=EDITS):
                hosts.request(outdated)
        served.run("service rollback shop_db", 1)
        version = hosts.state().service(SERVICE).version
        hosts.request(replace(edited(backup={}), by=Author(name="ci", stacks=("shop",))))
        assert hosts.state().service(SERVICE).version == version

        assert "lose all writes since its upgrade" in served.run("service revert-upgrade shop_db", 1)
        assert "set `image: postgres:17`" in served.run("service revert-upgrade shop_db --accept-loss")
        hosts.until_complete()
        with pytest.raises(Conflict, match="was reverted to postgres:17"):
            hosts.request(edited())


@pytest.mark.release("simulated-standbys")
def test_the_old_data_can_be_removed_and_an_outdated_file_stays_refused():
    with served_database() as served:
        hosts = served.hosts
        upgrade_until(hosts, "completed")
        assert_nothing_is_lost(hosts)
        hosts.run(1)
        assert served.run("status").startswith("All is well")
        assert "is the volume of shop_db" in served.run(f"volume remove {NEW_VOLUME} --all-copies --accept-loss", 1)
        served.run(f"volume remove {VOLUME} --all-copies --accept-loss")
        assert not any(VOLUME in hosts.engine(name).volumes.named for name in hosts.hosts)
        assert "no way back" in served.run("service revert-upgrade shop_db --accept-loss", 1)
        hosts.request(RemoveStack(stack="shop"))
        with pytest.raises(Conflict, match=EDITS):
            hosts.deploy()


@pytest.mark.parametrize("phase", variants(*PHASES[:2]))
def test_a_cancelled_upgrade_leaves_the_old_version_and_no_new_volume(phase):
    with DatabaseHosts() as hosts:
        upgrade_until(hosts, phase)
        hosts.request(CancelUpgrade(service=SERVICE))
        assert upgrade_of(hosts).reason == "it was cancelled"
        assert_nothing_is_lost(hosts)


@pytest.mark.release("simulated-standbys")
def test_a_deployment_only_ends_an_upgrade_if_it_changes_the_database():
    with DatabaseHosts() as hosts:
        upgrade_until(hosts, "copying")
        hosts.deploy(more={"web": {"image": "nginx"}})
        with pytest.raises(Conflict, match="still being upgraded"):
            hosts.request(edited())
        hosts.deploy(command="postgres -c work_mem=8MB")
        assert upgrade_of(hosts).reason == "shop_db was changed or stopped"
        assert_nothing_is_lost(hosts)


@pytest.mark.release("simulated-standbys")
@pytest.mark.parametrize("phase", [*PHASES, "completed"])
@pytest.mark.parametrize("host", "ab")
@pytest.mark.parametrize(("fault", "seconds"), FAULTS)
def test_no_fault_during_an_upgrade_loses_a_write(phase, host, fault, seconds):
    with DatabaseHosts() as hosts:
        upgrade_until(hosts, phase)
        with getattr(hosts, fault)(host):
            hosts.run(seconds)
            if seconds > 30:
                assert hosts.primary() if phase == "completed" else hosts.takes_writes()
        assert_nothing_is_lost(hosts)


@pytest.mark.release("simulated-standbys")
def test_a_revert_can_use_another_copy_if_the_last_primary_is_lost():
    with served_database() as served:
        hosts = served.hosts
        upgrade_until(hosts, "completed")
        assert_nothing_is_lost(hosts)
        hosts.replace_after(3)
        hosts.power_off(hosts.place_of_volume())
        hosts.run(10)
        with pytest.raises(Conflict, match="raftyard volume use shop_data NODE --accept-loss"):
            hosts.request(RevertUpgrade(service=SERVICE, accept_loss=True))
        served.run(f"volume use shop_data {hosts.node_of(hosts.up()[0])} --accept-loss")
        hosts.request(RevertUpgrade(service=SERVICE, accept_loss=True))
        hosts.until_written()


@pytest.mark.release("simulated-standbys")
def test_a_restored_cluster_deletes_nothing_of_an_upgrade():
    with DatabaseHosts() as hosts:
        upgrade_until(hosts, "copying")
        state = hosts.state()
        keep_one_host(state, ())
        assert NEW_VOLUME in state.upgrade_table()[SERVICE].reason
        assert not state.volume_table().moving.leftovers


@pytest.mark.release("simulated-standbys")
def test_a_primary_with_an_older_driver_keeps_serving_and_is_upgraded_after_a_restart(monkeypatch):
    take = SimulatedMember._take
    monkeypatch.setattr(SimulatedMember, "_take", lambda member, order: order.verb == "share" or take(member, order))
    with DatabaseHosts() as hosts:
        upgrade_until(hosts, "checking")
        assert_nothing_is_lost(hosts)
        assert "raftyard service restart shop_db" in upgrade_of(hosts).reason and hosts.longest_pause_s < 1
        monkeypatch.undo()
        hosts.request(RestartService(service=SERVICE))
        hosts.soon(lambda: hosts.state().active_update(SERVICE) is None, 60)
        upgrade_until(hosts, "completed")


@pytest.mark.release("simulated-standbys")
def test_a_database_that_has_never_run_can_get_any_version():
    with DatabaseHosts() as hosts:
        hosts.deploy(image="postgres:18")
        hosts.protect(image="postgres:17")
