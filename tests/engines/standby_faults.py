"""Faults of hosts, disks and PostgreSQL, for databases with standbys that share three hosts."""

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from random import Random

from host_disks import Disk
from shared_cluster import MTU, PATIENCE_S
from standbys import PSQL, Database
from waiting import until

from benchmarks._hosts import Host

SAVEPOINTS = """do $$ begin
    for i in 1..100 loop begin insert into rows default values; exception when unique_violation then end; end loop;
    perform pg_sleep(900);
end $$"""
SLEEPER = "select pid from pg_stat_activity where wait_event = 'PgSleep' and usename = 'postgres'"
LOAD = """drop table if exists load;
    create table load as select n, repeat('x', 1000) from generate_series(1, {}) n; create index on load (n)"""
KILL = 'kill -KILL "$(psql -XAtU postgres -c "$0")"'


class Faults:
    """Each fault is a context manager, and yields the hosts that should be able to write meanwhile."""

    def __init__(self, databases: list[Database], chance: Random) -> None:
        self.cluster, self.hosts = databases[0].cluster, databases[0].cluster.hosts
        self._databases, self._others, self._chance = databases, databases[0].others, chance
        self.refused_s: dict[Database, float] = {}
        """For how long the statements of a fault itself have failed."""
        for host in self.hosts:
            host.end()
        places = {f"volume-{one.stack}": f"docker/volumes/{one.stack}_data/_data" for one in databases}
        self._disks = {host: Disk(host, places, "4G") for host in self.hosts}
        for host in self.hosts:
            self._power_on(host)

    def _power_on(self, host: Host, *, loses_volume: bool = False) -> None:
        host.restart()
        host.run(*MTU)
        self._disks[host].mount(loses_volume=loses_volume)
        self.cluster.serve(host, "serve")

    @contextmanager
    def _off(self, victims: list[Host], *, loses_cache: bool, loses_volume: bool = False) -> Iterator[list[Host]]:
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
        others = self._chance.sample(self._others(victim), self._chance.choice((1, 2)))
        with self._off([victim, *others], loses_cache=True) as writing:
            yield writing

    @contextmanager
    def lost_disk(self, victim: Host) -> Iterator[list[Host]]:
        with self._off([victim], loses_cache=False, loses_volume=True) as writing:
            yield writing

    @contextmanager
    def partition(self, victim: Host) -> Iterator[list[Host]]:
        with self.cluster.cut_off(victim):
            cut_s = time.time()
            yield self._others(victim)
            late = [id for one in self._databases for id, at_s in one.acknowledged(victim) if at_s > cut_s]
            assert not late, "rows were acknowledged behind the cut"

    @contextmanager
    def broken_link(self, victim: Host) -> Iterator[list[Host]]:
        """Both hosts still reach the third one."""
        other = self._chance.choice(self._others(victim))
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

    @contextmanager
    def hung_disk(self, victim: Host) -> Iterator[list[Host]]:
        with self._disks[victim].frozen():
            yield self._others(victim)

    @contextmanager
    def full_disk(self, victim: Host) -> Iterator[list[Host]]:
        """Small rows still fit into existing pages, so a table has to grow, too."""
        disk, began_s, client = self._disks[victim], time.time(), self._others(victim)[0]

        def grows(database: Database) -> bool:
            disk.fill()  # Again, because Raftyard gives up its reserve.
            return database.sql(LOAD.format(3_000), client) is not None

        for database in self._databases:
            with suppress(AssertionError):
                until(lambda database=database: grows(database), 60)
            self.refused_s[database] = time.time() - began_s
        yield self._others(victim)
        disk.free()

    @contextmanager
    def killed_backend(self, victim: Host) -> Iterator[list[Host]]:
        """Or any other process of the server, as when memory runs out."""
        query = "select pid from pg_stat_activity where pid <> pg_backend_pid() order by random() limit 1"
        for database in self._databases:
            database.run_in(victim, "db", KILL, query)
        yield self.hosts

    @contextmanager
    def crash_with_savepoints(self, victim: Host) -> Iterator[list[Host]]:
        """The primaries crash during an import that a client on this host has begun before the last checkpoint."""
        for database in self._databases:
            database.run_in(victim, "writer", f'{PSQL} -c "$0" >/dev/null 2>&1 &', SAVEPOINTS)
            until(lambda database=database: database.sql(SLEEPER), PATIENCE_S)
            assert database.sql("checkpoint") is not None
            assert database.run_in(database.primary(), "db", KILL, SLEEPER) is not None
        yield self.hosts

    @contextmanager
    def bulk_load(self, victim: Host) -> Iterator[list[Host]]:
        """A client on this host writes 100 MB in one transaction."""
        for database in self._databases:
            if database.sql(f"{LOAD.format(100_000)}; commit; drop table load", victim) is None:
                self.refused_s[database] = float("inf")
        yield self.hosts
