"""Random faults on three hosts, while clients write to two databases with standbys: PostgreSQL 15 and the newest.

RAFTYARD_SEED repeats the faults, not what the machine makes of them. RAFTYARD_FAULTS is their number.
"""

import os
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from random import Random

import pytest
from campaign_slices import IS_FULL
from driver_members import DEBIAN, NEWEST
from power_cuts import IS_POSSIBLE
from shared_cluster import PATIENCE_S, Lab, SharedCluster, print_logs
from standby_faults import Faults
from standbys import Database
from waiting import until
from yard_process import ROOT

from benchmarks._hosts import Host, share_processors

FAULTS = int(os.environ.get("RAFTYARD_FAULTS", 100 if IS_FULL else 15))
pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("standby-trial"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(600 + 120 * FAULTS),
]
MAX_PAUSE_S = 30.0
MAX_RECOVERY_S = 120.0
NEED_WHOLE = (Faults.lost_disk, Faults.full_disk, Faults.hung_disk, Faults.crash_with_savepoints, Faults.bulk_load)
"""These wait until nothing is left of earlier faults."""
KINDS = (
    *[Faults.power_cut, Faults.lost_page_cache, Faults.several_lost_page_caches, Faults.restart_of_raftyard],
    *[Faults.partition, Faults.partition, Faults.broken_link, Faults.killed_backend, Faults.killed_backend],
    *NEED_WHOLE,
)


class Trial:
    """It gives Raftyard no command. A lost row ends it, and so does a database that never recovers."""

    def __init__(self, databases: list[Database], chance: Random) -> None:
        self._databases, self._chance, self._faults = databases, chance, Faults(databases, chance)
        self._is_whole = False
        self.pauses_s: dict[tuple[str, str], list[float]] = {}
        """By fault and stack, for faults that began while all was well."""
        self.delays: list[str] = []
        """What has taken too long."""

    def recover(self, name: str) -> None:
        """Rows are only counted once all clients write again. Until then, one may still read from a former primary."""
        began_s, cluster = time.time(), self._faults.cluster
        until(lambda: all(map(cluster.is_complete, cluster.hosts)), PATIENCE_S)
        for database in self._databases:
            database.wait_for_standbys()
            database.wait_for_writes()
            assert not database.lost_rows()
        self._check(f"{name}: recovery", time.time() - began_s, MAX_RECOVERY_S)
        self._is_whole = True

    def run(self, number: int, fault: Callable, *, recovers: bool) -> None:
        """Unless the databases may recover from this fault, the next one hits them while they try."""
        chance, was_whole, self._is_whole = self._chance, self._is_whole, False
        victim, lasts_s = chance.choice(self._faults.hosts), chance.uniform(0, 6)
        if was_whole and chance.random() < 0.7:
            victim = chance.choice(self._databases).primary()
        name, began_s = f"{number}. {fault.__name__} at {victim.address}", time.time()
        print(time.strftime("%T"), name, flush=True)
        with fault(self._faults, victim) as writing:
            continuing = self._databases if was_whole and writing else []
            for database in continuing:
                with suppress(AssertionError):  # The pause is reported below.
                    database.wait_for_writes(writing)
            # It ends at any step of an election, a promotion or a copy.
            time.sleep(max(0, began_s + lasts_s - time.time()))
        if recovers:
            self.recover(name)
        for database in continuing:
            pause_s = max(database.longest_pause_s(began_s, writing), self._faults.refused_s.pop(database, 0.0))
            self.pauses_s.setdefault((fault.__name__, database.stack), []).append(pause_s)
            self._check(f"{name}: pause of {database.stack}", pause_s, MAX_PAUSE_S)

    def _check(self, name: str, took_s: float, limit_s: float) -> None:
        print(f"    {name} {took_s:.1f} s", flush=True)
        if took_s > limit_s:
            self.delays.append(f"{name} {took_s:.1f} s")
            print_all_logs(self._databases)


def print_all_logs(databases: list[Database]) -> None:
    print_logs(databases[0].cluster.hosts)
    for database in databases:
        database.print_logs()


def check_members(database: Database) -> None:
    """All of them have the same rows up to a last one."""
    database.sql("create table last as table rows")
    query = "select count(*), md5(string_agg(id::text, '' order by id)) from rows join last using (id)"

    def answer(host: Host) -> str:
        return until(lambda: database.run_in(host, "db", 'psql -XAtU postgres -c "$0"', query), PATIENCE_S)

    assert len(set(map(answer, database.alive))) == 1
    print(f"{database.stack} has all {sum(map(len, map(database.acknowledged, database.alive)))} acknowledged rows")


@pytest.fixture
def databases(lab: Lab) -> Iterator[list[Database]]:
    subprocess.run([ROOT / ".ci/engines", "import", os.environ["RAFTYARD_TEST_DOCKER"], NEWEST.name], check=True)
    # Where the kernel has no WireGuard, each full copy would take minutes.
    cluster = SharedCluster(lab.new_hosts(DEBIAN.tag, NEWEST.tag), STACK_NETWORK="unencrypted")
    made = [Database(cluster, DEBIAN, "debian"), Database(cluster, NEWEST, "newest")]
    yield made
    print_all_logs(made)
    lab.close()


def test_no_acknowledged_row_is_lost_and_writes_soon_continue(databases: list[Database]) -> None:
    """If two histories had taken writes, the rows of one of them would be missing."""
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance = Random(seed)
    for step in (Database.deploy, Database.open, Database.wait_for_standbys):
        for database in databases:
            step(database)
    share_processors(3 * len(databases))
    trial = Trial(databases, chance)
    trial.recover("start")
    faults = [fault for _ in range(0, FAULTS, len(KINDS)) for fault in chance.sample(KINDS, len(KINDS))][:FAULTS]
    for number, fault in enumerate(faults, 1):
        # A lost disk is only harmless while the others have all data.
        must_recover = number == FAULTS or faults[number] in NEED_WHOLE or fault is Faults.lost_disk
        trial.run(number, fault, recovers=must_recover or chance.random() < 0.4)
    for (fault, stack), pauses_s in sorted(trial.pauses_s.items()):
        median_s = statistics.median(pauses_s)
        print(f"{fault}, {stack}: {len(pauses_s)} pauses, median {median_s:.1f} s, longest {max(pauses_s):.1f} s")
    for database in databases:
        check_members(database)
    assert not trial.delays
