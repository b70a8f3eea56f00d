"""Random faults on three hosts, while clients write to a PostgreSQL database with standbys.

RAFTYARD_SEED repeats the faults, not what the machine makes of them. RAFTYARD_FAULTS is their number for each image.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random

import pytest
from campaign_slices import only_in_full
from driver_members import DEBIAN, NEWEST, Image
from engine_case import until
from power_cuts import IS_POSSIBLE, is_attached, lose_unsynced_data
from shared_cluster import MTU, PATIENCE_S, Lab, SharedCluster, print_logs
from standbys import Database
from yard_process import ROOT

from benchmarks._hosts import Host

FAULTS = int(os.environ.get("RAFTYARD_FAULTS", "200"))
pytestmark = [
    pytest.mark.engines,
    pytest.mark.campaign,
    only_in_full,
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(600 + 120 * FAULTS),
]


class Disk:
    """An ext4 file system in a file, which only its host mounts. It has the database's volume and Raftyard's data."""

    def __init__(self, host: Host) -> None:
        """Takes over what the host, which is off, has stored so far."""
        self._host, self._image = host, host.folder / f"disk-{host.address}.ext4"
        self._mounted = host.folder / "disk"
        self._places = {"volume": "docker/volumes/shop_data/_data", "raftyard": "data-8000"}
        self._mounted.mkdir()
        for name, place in self._places.items():
            (host.folder / place).rename(self._mounted / name)
            (host.folder / place).mkdir()
        subprocess.run(["mke2fs", "-qt", "ext4", "-d", self._mounted, self._image, "4G"], check=True)
        for name in self._places:
            shutil.rmtree(self._mounted / name)

    def mount(self, *, loses_volume: bool) -> None:
        # Two mounts of one image would destroy it.
        until(lambda: not is_attached(self._image), PATIENCE_S)
        # No commit of the journal comes to the rescue.
        steps = [f"mount -o loop,commit=300 {self._image} disk"]
        steps += ["find disk/volume -mindepth 1 -delete && sync -f disk"] if loses_volume else []
        steps += [f"mount --bind disk/{name} {place}" for name, place in self._places.items()]
        subprocess.run(
            self._host.inside("sh", "-ec", "\n".join([f"cd {self._host.folder}", *steps])), check=True
        )

    def lose_page_cache(self) -> None:
        lose_unsynced_data(Path(f"/proc/{self._host.pid}/root{self._mounted}"), self._image)


class Trial:
    """Each fault is a context manager, and yields the hosts that should be able to write meanwhile."""

    def __init__(self, database: Database, chance: Random) -> None:
        self.database, self.cluster, self.hosts = database, database.cluster, database.cluster.hosts
        self._chance = chance
        for host in self.hosts:
            host.end()
        self._disks = {host: Disk(host) for host in self.hosts}
        for host in self.hosts:
            self._power_on(host)

    def _power_on(self, host: Host, *, loses_volume: bool = False) -> None:
        host.restart()
        host.run(*MTU)
        self._disks[host].mount(loses_volume=loses_volume)
        self.cluster.serve(host, "serve")

    @contextmanager
    def _off(
        self, victims: list[Host], *, loses_cache: bool, loses_volume: bool = False
    ) -> Iterator[list[Host]]:
        for host in victims:
            if loses_cache:
                self._disks[host].lose_page_cache()
            host.end()
        yield [host for host in self.hosts if host not in victims and len(victims) == 1]
        for host in victims:
            self._power_on(host, loses_volume=loses_volume)

    @contextmanager
    def power_cut(self, victim: Host) -> Iterator[list[Host]]:
        with self._off([victim], loses_cache=False) as writing:
            yield writing

    @contextmanager
    def lost_page_cache(self, victim: Host) -> Iterator[list[Host]]:
        with self._off([victim], loses_cache=True) as writing:
            yield writing

    @contextmanager
    def several_lost_page_caches(self, victim: Host) -> Iterator[list[Host]]:
        others = self._chance.sample(self.database.others(victim), self._chance.choice((1, 2)))
        with self._off([victim, *others], loses_cache=True) as writing:
            yield writing

    @contextmanager
    def lost_disk(self, victim: Host) -> Iterator[list[Host]]:
        """One at a time: the others have all data, and no client is waiting for a confirmation from this one."""
        self.recover()
        with self._off([victim], loses_cache=False, loses_volume=True) as writing:
            yield writing
        self.recover()

    @contextmanager
    def partition(self, victim: Host) -> Iterator[list[Host]]:
        with self.cluster.cut_off(victim):
            cut_s = time.time()
            yield self.database.others(victim)
            late = [id for id, at_s in self.database.acknowledged(victim) if at_s > cut_s]
            assert not late, "rows were acknowledged behind the cut"

    @contextmanager
    def broken_link(self, victim: Host) -> Iterator[list[Host]]:
        """Both hosts still reach the third one."""
        other = self._chance.choice(self.database.others(victim))
        with ExitStack() as rules:
            for chain, side in (("INPUT", "-s"), ("OUTPUT", "-d")):
                rule = f"iptables -I {chain} {side} {other.address} -j DROP"
                rules.enter_context(self.cluster.firewall_rule(victim, rule))
            yield [host for host in self.hosts if host not in (victim, other)]

    @contextmanager
    def restart_of_raftyard(self, victim: Host) -> Iterator[list[Host]]:
        victims = self._chance.choice(([victim], self.hosts))
        for host in victims:
            until(lambda host=host: self.cluster.is_complete(host), PATIENCE_S)  # It may still be starting.
        for host in victims:
            self.cluster.kill(host)
        yield self.hosts
        for host in victims:
            self.cluster.serve(host, "serve")

    def recover(self) -> None:
        """Rows are only counted once all clients write again. Until then, one may still read from a former primary."""
        self.database.wait_for_standbys()
        self.database.wait_for_writes()
        assert not self.database.lost_rows()

    def run(self, fault: Callable, *, is_whole: bool) -> None:
        """is_whole: nothing is left of earlier faults, so the database has to continue during this one."""
        chance, database = self._chance, self.database
        victim, hits_primary, lasts_s = chance.choice(self.hosts), chance.random() < 0.6, chance.uniform(0, 6)
        if is_whole:
            self.recover()
            victim = database.primary() if hits_primary else victim
        began_s = time.time()
        print(f"{time.strftime('%T')} {fault.__name__} at {victim.address}", end="", flush=True)
        with fault(self, victim) as writing:
            if is_whole and writing:
                database.wait_for_writes(writing)
                print(f": {database.longest_pause_s(began_s, writing):.1f} s without writes", end="")
            else:
                time.sleep(lasts_s)  # It ends at any step of an election, a promotion or a copy.
        print(flush=True)

    def check_members(self) -> None:
        """All of them have the same rows up to a last one."""
        self.database.sql("create table last as table rows")
        query = "select count(*), md5(string_agg(id::text, '' order by id)) from rows join last using (id)"

        def answer(host: Host) -> str:
            [member] = self.database.containers(host, "db")
            return host.docker("exec", member, "sh", "-c", 'psql -XAtU postgres -c "$0" || :', query)

        assert len({until(lambda host=host: answer(host), PATIENCE_S) for host in self.hosts}) == 1


KINDS = (
    *[Trial.power_cut, Trial.lost_page_cache, Trial.lost_page_cache, Trial.several_lost_page_caches],
    *[Trial.partition, Trial.partition, Trial.broken_link, Trial.restart_of_raftyard, Trial.lost_disk],
)


@pytest.fixture(params=[DEBIAN, NEWEST], ids=lambda image: image.name)
def database(lab: Lab, request: pytest.FixtureRequest) -> Iterator[Database]:
    image: Image = request.param
    subprocess.run(
        [ROOT / ".ci/engines", "import", os.environ["RAFTYARD_TEST_DOCKER"], image.name], check=True
    )
    hosts = lab.new_hosts(image.tag)
    # Where the kernel has no WireGuard, each full copy would take minutes.
    made = Database(SharedCluster(hosts, STACK_NETWORK="unencrypted"), image.tag, image.volume)
    yield made
    print_logs(hosts)
    made.print_logs()
    lab.close()


def test_no_acknowledged_row_is_lost(database: Database) -> None:
    """If two histories had taken writes, the rows of one of them would be missing."""
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance = Random(seed)
    database.open()
    database.wait_for_standbys()
    trial = Trial(database, chance)
    faults = [fault for _ in range(0, FAULTS, len(KINDS)) for fault in chance.sample(KINDS, len(KINDS))]
    for number, fault in enumerate(faults[:FAULTS]):
        is_whole = number == 0 or chance.random() < 0.5
        print(f"{number + 1}. ", end="")
        trial.run(fault, is_whole=is_whole)
    trial.recover()
    trial.check_members()
    print(f"{sum(len(database.acknowledged(host)) for host in trial.hosts)} acknowledged rows are there")
