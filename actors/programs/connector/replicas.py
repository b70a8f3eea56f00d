"""What connectors know about replicas, and which of them get traffic.

A replica is a mapping:
    at         by the number of each of its networks: its address, its hardware address, and the names of its service
    own        the names that only this replica has
    direct     whether the names of its service lead to the addresses of replicas, and not to one of the service
    healthy    whether it should get traffic. None: only if there is no other, because no check has passed yet
    silent     whether it is paused, or it or its host has stopped answering
    cut_off    whether its host cannot reach a service in one of its networks, while a third host can
    rank       higher for a later primary, or for later data. Empty for a standby, and missing in other services whose
               data was never replaced. Raftyard only writes that of a member, or None if it does not know
    ranks      only on the connector itself: the ranks of services that its host knows, by network and name
    id         of its container, if it is a member
    links      names that mean another one for this replica
    dns        its own DNS servers
    internal   whether all its networks are internal, so that its requests must not leave them

Only its own host knows the last four. Older versions omit `own`, `direct`, `silent`, `cut_off` and ranks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

Replica = dict[str, Any]


class Service(NamedTuple):
    """A service in the network with this number."""

    network: str
    name: str


class Member(NamedTuple):
    """A replica in one of its networks. `names` are in lower case."""

    service: Service
    address: str
    names: list[str]
    is_here: bool
    replica: Replica

    @property
    def is_direct(self) -> bool:
        return bool(self.replica.get("direct"))

    @property
    def rank(self) -> str | None:
        """None in a service without standbys, unless its data was replaced."""
        return self.replica.get("rank")

    @property
    def is_standby(self) -> bool:
        """This includes former primaries."""
        return self.rank == ""


def with_rank(replica: Replica, rank: str) -> Replica:
    """A standby counts as unhealthy, so that connectors of older versions avoid it, too."""
    return replica | {"rank": rank, "healthy": replica["healthy"] if rank else False}


def members(here: Iterable[Replica], elsewhere: Iterable[Replica]) -> list[Member]:
    """Of all networks. Only the highest rank of a service serves, whatever the others report: former primaries count as
    standbys, and replicas on replaced data are left out, even while they have no successor."""
    here, elsewhere = list(here), list(elsewhere)
    known = dict(sorted(pair for one in (*here, *elsewhere) if "ranks" in one for pair in _known_ranks(one)))
    reported = _reported(here, elsewhere)
    found = [one for one in reported if one.is_standby or (one.rank or "") >= known.get(one.service, "")]
    highest = dict(sorted((one.service, one.rank) for one in found if one.rank))
    return [
        one._replace(replica=with_rank(one.replica, "")) if one.rank != highest.get(one.service, one.rank) else one
        for one in found
    ]


def _known_ranks(connector: Replica) -> Iterator[tuple[Service, str]]:
    for network, ranks in connector["ranks"].items():
        yield from ((Service(network, name), rank) for name, rank in ranks.items())


def list_services(replica: Replica) -> list[Service]:
    """List the service of a replica once for each of its networks."""
    return [one.service for one in _reported([replica], ())]


def _reported(here: Iterable[Replica], elsewhere: Iterable[Replica]) -> Iterator[Member]:
    """Connectors report themselves like replicas without names, and are left out."""
    for is_here, replicas in ((True, here), (False, elsewhere)):
        for one in replicas:
            for network, (address, _, *given) in one["at"].items():
                if names := [name.lower() for name in given]:
                    yield Member(Service(network, _full_name(names)), address, names, is_here, one)


def _full_name(names: list[str]) -> str:
    """The names of a service in a stack begin with `web` and `shop_web`."""
    return names[1] if len(names) > 1 and names[1].endswith(f"_{names[0]}") else names[0]


def usable(found: Iterable[Member]) -> list[Member]:
    """All that are neither unhealthy nor about to end. Silent ones only count if there is no other."""
    wanted = [one for one in found if one.replica["healthy"] is not False]
    return [one for one in wanted if not one.replica.get("silent")] or wanted


def fittest(found: Iterable[Member]) -> list[Member]:
    """The usable ones that are healthy, or else those that are starting."""
    candidates = usable(found)
    return [one for one in candidates if one.replica["healthy"]] or candidates


def nearest(found: Iterable[Member]) -> list[Member]:
    """The healthiest replicas on this host, or else on other hosts. Unreachable replicas are the last resort."""
    candidates = fittest(found)
    candidates = [one for one in candidates if not one.replica.get("cut_off")] or candidates
    return [one for one in candidates if one.is_here] or candidates


def find_cut_off_networks(here: list[Replica], elsewhere: list[Replica], out_of_reach: list[Replica]) -> list[str]:
    """Return the numbers of the networks with a service whose usable replicas are all out of reach."""
    found = members(here, [*elsewhere, *(one | {"silent": True, "out_of_reach": True} for one in out_of_reach)])
    wanted = [one for one in found if one.replica["healthy"] is not False]
    reached = {one.service for one in wanted if not one.replica.get("silent")}
    missed = {one.service for one in wanted if one.replica.get("out_of_reach")}
    return sorted({service.network for service in missed - reached})
