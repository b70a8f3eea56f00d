"""The previous release is upgraded host by host, while clients write to a stack with copies and to standbys.

The tests are the chapters of one story. While versions are mixed, a source of each version is cut off.
"""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from copied_site import (
    COPIES,
    CopiedSite,
    DiskCluster,
    cause_takeover,
    losing_nothing,
    measure_gap_s,
    undisturbed,
)
from month.images import build_images
from power_cuts import IS_POSSIBLE
from released_versions import PREVIOUS_RELEASE, released_command
from shared_cluster import Lab, print_logs
from standbys import Database

from benchmarks._hosts import Host

pytestmark = [
    pytest.mark.engines,
    pytest.mark.story,
    pytest.mark.release("copies-upgrade"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(900),
]


class DatabaseOnDisks(Database):
    def find_folder(self, host: Host) -> Path:
        """Only the host has mounted its disk."""
        return Path(f"/proc/{host.pid}/root{host.folder}")


@pytest.fixture(scope="module")
def cluster(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[DiskCluster]:
    folder = tmp_path_factory.mktemp("upgrade")
    released = released_command(PREVIOUS_RELEASE, folder)
    build_images("blog")
    made = DiskCluster(lab, [*build_images("kiosk"), "mariadb:10.11", "redis:7", "postgres:15"], folder, released)
    yield made
    print_logs(made.hosts)
    lab.close()


@pytest.fixture(scope="module")
def kiosk(cluster: DiskCluster) -> CopiedSite:
    site = CopiedSite(cluster, "kiosk", round_s=0.5)
    site.deploy(COPIES)
    site.run("exec", "kiosk_app", "--", "touch", "/uploads/unchanged")
    return site


@pytest.fixture(scope="module")
def database(cluster: DiskCluster) -> Database:
    made = DatabaseOnDisks(cluster)
    made.open()
    made.wait_for_standbys()
    return made


def list_arrivals(target: Host) -> set[str]:
    """Return when the unchanged file was written into the snapshots there. Only a complete copy writes it again."""
    files = f"{target.folder}/docker/raftyard-pools/*/kiosk/mount/snapshots/*/tree/volumes/kiosk_uploads/data/unchanged"
    listed = subprocess.run(target.inside("sh", "-c", f"stat -c %z {files}"), capture_output=True, check=False)
    return set(listed.stdout.decode().splitlines())


def upgrade(kiosk: CopiedSite, database: Database, host: Host) -> None:
    def describe() -> object:
        started = database.sql("select pg_postmaster_start_time()")
        return kiosk.find_source(), list_arrivals(heir), database.members(), started

    heir = kiosk.wait_for_heir()
    database.wait_for_standbys()
    before = describe()
    with undisturbed(kiosk, f"upgrading {host.address}"):
        kiosk.cluster.upgrade(host)
    database.wait_for_writes()
    assert list_arrivals(heir) and describe() == before
    assert not database.lost_rows()


def cut_off_source(
    kiosk: CopiedSite, database: Database, fault: Callable[[Host], AbstractContextManager[None]]
) -> None:
    with kiosk.visited() as customers:
        heir = kiosk.wait_for_heir()
        takeover = cause_takeover(kiosk, customers, fault)
        assert kiosk.find_source() is heir and kiosk.wait_for_heir() is takeover.source
    gap_s, lost = measure_gap_s(kiosk, customers, takeover), kiosk.find_lost_orders(customers)
    print(f"cutting off {takeover.source.address}: {gap_s:.1f} s between the sources")
    assert gap_s > 0
    assert {order.key for order in lost} <= kiosk.list_kept_files(takeover.source, "kiosk_uploads")
    kiosk.remove_kept_volumes()
    database.wait_for_writes()
    assert not database.lost_rows()


def test_the_source_is_upgraded_without_a_takeover_or_a_complete_copy(kiosk: CopiedSite, database: Database) -> None:
    upgrade(kiosk, database, kiosk.find_source())


def test_a_new_source_stops_for_an_old_heir_even_without_its_server(kiosk: CopiedSite, database: Database) -> None:
    cut_off_source(kiosk, database, kiosk.cluster.partitioned_without_server)


def test_an_old_source_stops_for_a_new_heir(kiosk: CopiedSite, database: Database) -> None:
    cut_off_source(kiosk, database, kiosk.cluster.partitioned)


def test_the_other_hosts_are_upgraded_without_a_takeover_or_a_complete_copy(
    kiosk: CopiedSite, database: Database
) -> None:
    source = kiosk.find_source()
    for host in database.others(source):
        upgrade(kiosk, database, host)
    kiosk.wait_until_well()


def test_the_upgraded_cluster_hands_the_stack_over_at_a_shutdown(kiosk: CopiedSite) -> None:
    with losing_nothing(kiosk, "shutting down") as customers:
        cause_takeover(kiosk, customers, kiosk.cluster.shut_down)
    assert not kiosk.list_kept_volumes()
