"""Measures which writes to the volumes of simulated hosts are lost. Replicas write continuously, so a loss is measured
as a duration."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile

from ...runtimes.simulated.database_network import DatabaseNetwork
from ...runtimes.simulated.repositories import SimulatedRepositories
from ...runtimes.simulated.volumes import SimulatedVolume, VolumeUse
from ...units import NS_PER_S
from .machine import SimulatedHost

_Uses = list[tuple[SimulatedHost, VolumeUse]]


class LostData:
    """Measures lost writes. A write is lost if replicas have continued without it, or if it only exists on hosts that
    are gone. Data on a host that will return does not count as lost."""

    def __init__(
        self, hosts: Sequence[SimulatedHost], databases: DatabaseNetwork, remote: SimulatedRepositories
    ) -> None:
        self._hosts = hosts
        self._databases = databases
        self._remote = remote
        self._commits_ns: defaultdict[str, list[int]] = defaultdict(list)
        """For each database with standbys, when each of its acknowledged records was written."""

    def write_to_databases(self, now_ns: int) -> None:
        """Let clients commit to all databases with standbys."""
        for volume, ledger in list(self._databases.ledgers.items()):
            times_ns = self._commits_ns[volume]
            times_ns += [now_ns] * (len(ledger.told) - len(times_ns))
            for host in self._hosts:
                host.engine.databases.write(volume)

    def measure_losses(self, global_services: Collection[str]) -> dict[str, float]:
        """Return the seconds of lost writes for each volume, and for each service with one."""
        copies: defaultdict[tuple[str, str], _Uses] = defaultdict(list)
        for host in self._hosts:
            for use in host.engine.volumes.uses:
                # Each replica of a global service has data of its own.
                copies[use.name, host.id if use.wanted.service in global_services else ""].append((host, use))
        losses: dict[str, float] = {}
        for (volume, _), uses in copies.items():
            lost_s = self._measure_loss_ns(volume, uses) / NS_PER_S
            for name in (volume, *[use.wanted.service for _, use in uses]):
                losses[name] = max(lost_s, losses.get(name, 0.0))
        return losses

    def _measure_loss_ns(self, volume: str, uses: _Uses) -> int:
        host, newest = max(uses, key=lambda pair: pair[1].started_ns)
        remaining = [*self._find_copies(volume, uses), SimulatedVolume()]
        if newest.wanted.spec.standbys:
            return min(self._count_missing_commits_ns(volume, copy) for copy in self._find_primary(volume) or remaining)
        return min(_count_missing_writes_ns(uses, copy) for copy in (remaining if host.is_gone else [newest.volume]))

    def _find_copies(self, volume: str, uses: _Uses) -> Iterator[SimulatedVolume]:
        """Yield the copies and backups of a volume that are not gone."""
        yield from (use.volume for host, use in uses if not host.is_gone)
        yield from (copy for host in self._hosts if not host.is_gone for copy in host.engine.pools.list_copies(volume))
        local = [host.engine.volumes.local_repositories for host in self._hosts if not host.is_gone]
        for repositories in (self._remote, *filter(None, local)):
            yield from repositories.list_backups(volume)

    def _find_primary(self, volume: str) -> list[SimulatedVolume]:
        """Return the data of the newest primary that serves, if there is one."""
        serving = [data for host in self._hosts if (data := host.engine.databases.find_served_data(volume)) is not None]
        return sorted(serving, key=lambda data: data.database.epoch)[-1:]

    def _count_missing_commits_ns(self, volume: str, copy: SimulatedVolume) -> int:
        times_ns = self._commits_ns[volume]
        told = self._databases.ledgers[volume].told[: len(times_ns)]
        pairs = zip(told, copy.database.records, strict=False)
        kept = sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], pairs))
        return 0 if kept == len(told) else max(times_ns[-1] - times_ns[max(kept - 1, 0)], 1)


def _count_missing_writes_ns(uses: _Uses, copy: SimulatedVolume) -> int:
    """Measure the time during which any replica wrote something that this copy lacks."""
    spans = sorted((copy.written_ns.get(use.wanted.key, use.started_ns), use.until_ns) for _, use in uses)
    total_ns = counted_ns = 0
    for start_ns, end_ns in spans:
        if end_ns > start_ns:
            total_ns += max(0, end_ns - max(start_ns, counted_ns))
            counted_ns = max(counted_ns, end_ns)
    return total_ns
