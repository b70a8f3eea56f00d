"""A PostgreSQL database with standbys on three hosts, each with its own Docker, while clients write to it.

With `-s`, the long tests print for how long clients could not write.
"""

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from released_versions import released_command
from shared_cluster import MTU, PATIENCE_S, Lab, SharedCluster, print_logs
from standbys import Database
from waiting import until

from benchmarks._hosts import Host
from raftyard.actors.runtimes.containers.members import driver_script
from raftyard.actors.standbys.driver import DRIVER

pytestmark = [pytest.mark.engines, pytest.mark.timeout(900)]
ACCEPTS_STRAY_DATA = "13b3035b"
"""A release with an earlier driver, which also accepted data outside the named volume."""


@contextmanager
def writes_continue(database: Database, name: str, hosts: list[Host] | None = None) -> Iterator[None]:
    """After this event, the clients on these hosts write again, and no acknowledged row is missing."""
    since_s = time.time()
    yield
    database.wait_for_writes(hosts)
    print(f"{name}: {database.longest_pause_s(since_s, hosts):.1f} s without writes")
    assert not database.lost_rows(), name


@contextmanager
def without(database: Database, host: Host) -> Iterator[None]:
    """The host has no power."""
    database.alive = database.others(host)
    with database.cluster.without_power(host):
        yield
    database.alive = list(database.cluster.hosts)


@pytest.fixture
def shared_database(cluster: SharedCluster) -> Iterator[Database]:
    made = Database(cluster)
    yield made
    made.print_logs()


def test_a_database_survives_the_host_of_its_primary(shared_database: Database) -> None:
    database, cluster = shared_database, shared_database.cluster
    database.open()
    database.wait_for_standbys()
    first = database.primary()
    with without(database, first):
        with writes_continue(database, "power cut"):
            assert database.primary() is not first
        until(lambda: any("standby" in one["sentence"] for one in cluster.problems(database.alive[0])), PATIENCE_S)


@pytest.fixture
def database(lab: Lab, tmp_path: Path) -> Iterator[Database]:
    """On new hosts, with backups, not deployed yet."""
    hosts = lab.new_hosts("postgres:15")
    (tmp_path / "backups").mkdir()
    made = Database(SharedCluster(hosts, ALLOW_MOUNTS=str(tmp_path / "backups")))
    made.volume = {"x-raftyard": {"backup": {"to": str(tmp_path / "backups"), "password": "secret", "pause": True}}}
    yield made
    made.print_logs()
    print_logs(hosts)
    lab.close()


@pytest.mark.release("standbys")
def test_standbys_are_added_maintained_and_removed(database: Database) -> None:
    cluster, line = database.cluster, database.service.pop("x-raftyard")
    database.open()
    with writes_continue(database, "adding the line"):
        database.service["x-raftyard"] = line
        database.deploy()
        database.wait_for_standbys()

    chosen, rebuilt = database.others(database.primary())
    until(lambda: database.ask("GET", "services/shop_db")["standbys"]["survives_failure"], PATIENCE_S)
    with writes_continue(database, "switchover"):
        database.raftyard("service", "switchover", "shop_db", database.node(chosen), "--wait")
        assert database.primary() is chosen
    with writes_continue(database, "rebuild"):
        database.raftyard("service", "rebuild-standby", "shop_db", database.node(rebuilt), "--wait")

    drained = database.primary()
    with writes_continue(database, "drain", database.others(drained)):
        database.raftyard("node", "drain", database.node(drained), "--wait")
        assert database.primary() is not drained
    database.raftyard("node", "activate", database.node(drained))
    database.wait_for_writes()
    database.wait_for_standbys()

    before, primary = database.members(), database.primary()
    with writes_continue(database, "restart of all servers"), cluster.without_servers():
        database.wait_for_writes()
    until(lambda: all(cluster.is_complete(host) for host in cluster.hosts), PATIENCE_S)
    with writes_continue(database, "backup"):
        database.raftyard("volume", "backup", "shop_data")
    assert (database.members(), database.primary()) == (before, primary)

    with writes_continue(database, "update"):
        database.service["command"] = "postgres -c work_mem=8MB"
        database.deploy()
        until(lambda: len(set(database.members()) - set(before)) == 3, PATIENCE_S)
        database.wait_for_standbys()
    assert database.sql("show work_mem") == "8MB"

    last = database.primary()
    with writes_continue(database, "removing the line"):
        del database.service["x-raftyard"]
        database.deploy()
        until(lambda: database.sql("show synchronous_standby_names") == "", PATIENCE_S)
    assert database.primary() is last
    until(lambda: len(database.members()) == 1, PATIENCE_S)


@pytest.mark.release("standbys")
def test_a_restore_and_the_loss_of_hosts_for_good(database: Database) -> None:
    cluster = database.cluster
    database.open()
    database.wait_for_standbys()
    database.sql("create table kept as select 1 as number")
    database.raftyard("volume", "backup", "shop_data")
    assert database.sql("drop table kept") is not None
    database.raftyard("volume", "restore", "shop_data")
    until(lambda: database.sql("select number from kept") == "1", PATIENCE_S)
    database.wait_for_standbys()
    for host in cluster.hosts:  # The rows since the backup are gone, as the user has asked.
        (host.folder / "docker/volumes/shop_acks/_data/rows").write_text("")
    database.wait_for_writes()

    lost = database.primary()
    node, database.alive = database.node(lost), database.others(lost)
    with writes_continue(database, "loss of a host"):
        lost.end()
    database.raftyard("host", "remove", node, "--accept-loss")  # For the volume of its client.
    lost.restart()
    lost.run(*MTU)
    lost.docker("rm", "--force", *lost.docker("ps", "--all", "--quiet").split())
    lost.docker("network", "prune", "--force")
    lost.docker("volume", "rm", *lost.docker("volume", "ls", "--quiet").split())
    shutil.rmtree(lost.folder / "data-8000")  # Not earlier: the engine creates what its containers mount.
    with writes_continue(database, "its successor joins"):
        token = database.raftyard("host", "token")
        cluster.serve(lost, *token[token.index("raftyard join") :].splitlines()[0].split()[1:])
        until(lambda: cluster.is_complete(lost), PATIENCE_S)
        database.wait_for_standbys()

    database.alive = list(cluster.hosts)
    with without(database, database.primary()), writes_continue(database, "another power cut"):
        pass


@pytest.mark.release("standbys")
@pytest.mark.parametrize("new_hosts", [("postgres:15",)], indirect=True)
def test_a_released_database_takes_writes_during_an_upgrade(new_hosts: list[Host], tmp_path: Path) -> None:
    cluster = SharedCluster(new_hosts, program=released_command(ACCEPTS_STRAY_DATA, tmp_path))
    database, stray = Database(cluster), Database(cluster, stack="stray")
    stray.service["volumes"] = ["data:/var/lib/postgresql"]
    stray.deploy()
    for one in (database, stray):
        one.open()
        one.wait_for_standbys()

    def count_new_drivers(of: Database) -> int:
        return [of.run_in(host, "db", 'cat "$0"', DRIVER) for host in new_hosts].count(driver_script().strip())

    before, started = database.members(), database.sql("select pg_postmaster_start_time()")
    with writes_continue(database, "upgrade of the servers"):
        cluster.upgrade_all_at_once()
    # A new connection may fail while the connectors are replaced.
    assert until(lambda: database.sql("select pg_postmaster_start_time()"), PATIENCE_S) == started
    assert database.members() == before
    assert count_new_drivers(database) == 0

    until(lambda: "data-outside-volume" in [one["kind"] for one in cluster.problems()], PATIENCE_S)
    with writes_continue(stray, "correcting the mount"), writes_continue(database, "new driver"):
        stray.service["volumes"] = database.service["volumes"]
        stray.deploy()
        database.raftyard("service", "restart", "shop_db", "--wait")
        assert count_new_drivers(database) == 3
        until(lambda: count_new_drivers(stray) == 3, PATIENCE_S)
        until(lambda: "data-outside-volume" not in [one["kind"] for one in cluster.problems()], PATIENCE_S)

    before = database.members()
    with writes_continue(stray, "removing the line"), writes_continue(database, "new network"):
        del stray.service["x-raftyard"]
        stray.deploy()
        database.service["networks"] = ["backend"]
        database.deploy()
        until(lambda: stray.sql("show synchronous_standby_names") == "", PATIENCE_S)
        until(lambda: len(set(database.members()) - set(before)) == 3, PATIENCE_S)
        database.wait_for_standbys()
