"""What connectors know about replicas, and which of them get traffic.

A replica is a mapping:
    at         by the number of each of its networks: its address, its hardware address, and the names of its service
    own        the names that only this replica has
    direct     whether the names of its service resolve to the addresses of replicas, not to a service address
    healthy    whether it should get traffic. None: only if there is no other, because no check has passed yet
    silent     whether it is paused, or it or its host has stopped answering
    cut_off    whether its host cannot reach a service in one of its networks, while a third host can
    rank       higher for a later primary, or for later data. Empty for a standby, and missing in other services whose
               data was never replaced. Raftyard only writes a member's rank, or None if it does not know
    ranks      only on the connector itself: the ranks of services that its host knows, by network and name
    id         of its container, if it is a member
    links      names that are aliases of other names, for this replica only
    dns        its own DNS servers
    internal   whether all its networks are internal, so that its requests must not leave them

Only its own host knows the last four.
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
        """The replica's rank. None in a service without standbys, unless its data was replaced."""
        return self.replica.get("rank")

    @property
    def is_standby(self) -> bool:
        """Whether it is a standby. Former primaries count as standbys."""
        return self.rank == ""


def with_rank(replica: Replica, rank: str) -> Replica:
    """Return the replica with this rank. A standby counts as unhealthy, so that it gets no traffic."""
    return replica | {"rank": rank, "healthy": replica["healthy"] if rank else False}


def members(here: Iterable[Replica], elsewhere: Iterable[Replica]) -> list[Member]:
    """List the members of all networks. Only the highest rank of a service serves, whatever the others report: former
    primaries count as standbys, and replicas on replaced data are left out, even while they have no successor."""
    here = list(here)
    elsewhere = list(elsewhere)
    known = dict(
        sorted(pair for replica in (*here, *elsewhere) if "ranks" in replica for pair in _known_ranks(replica))
    )
    reported = _reported(here, elsewhere)
    found = [member for member in reported if member.is_standby or (member.rank or "") >= known.get(member.service, "")]
    highest = dict(sorted((member.service, member.rank) for member in found if member.rank))
    return [
        member._replace(replica=with_rank(member.replica, ""))
        if member.rank != highest.get(member.service, member.rank)
        else member
        for member in found
    ]


def _known_ranks(connector: Replica) -> Iterator[tuple[Service, str]]:
    for network, ranks in connector["ranks"].items():
        yield from ((Service(network, name), rank) for name, rank in ranks.items())


def list_services(replica: Replica) -> list[Service]:
    """List the service of a replica once for each of its networks."""
    return [member.service for member in _reported([replica], ())]


def _reported(here: Iterable[Replica], elsewhere: Iterable[Replica]) -> Iterator[Member]:
    """Yield each reported replica once for each of its networks. Connectors, which report themselves as replicas
    without names, are left out."""
    for is_here, replicas in ((True, here), (False, elsewhere)):
        for replica in replicas:
            for network, (address, _, *given) in replica["at"].items():
                if names := [name.lower() for name in given]:
                    yield Member(Service(network, _full_name(names)), address, names, is_here, replica)


def _full_name(names: list[str]) -> str:
    """Return the name of a service that includes its stack. In a stack, the list of names begins with `web` and
    `shop_web`."""
    return names[1] if len(names) > 1 and names[1].endswith(f"_{names[0]}") else names[0]


def usable(found: Iterable[Member]) -> list[Member]:
    """Select the replicas that are neither unhealthy nor about to end. Silent ones only count if there is no other."""
    wanted = [member for member in found if member.replica["healthy"] is not False]
    return [member for member in wanted if not member.replica.get("silent")] or wanted


def fittest(found: Iterable[Member]) -> list[Member]:
    """Select the usable replicas that are healthy or, if there are none, the ones that are still starting."""
    candidates = usable(found)
    return [member for member in candidates if member.replica["healthy"]] or candidates


def nearest(found: Iterable[Member]) -> list[Member]:
    """Select the healthiest replicas on this host, or else on other hosts. Unreachable replicas are the last resort."""
    candidates = fittest(found)
    candidates = [member for member in candidates if not member.replica.get("cut_off")] or candidates
    return [member for member in candidates if member.is_here] or candidates


def find_cut_off_networks(here: list[Replica], elsewhere: list[Replica], out_of_reach: list[Replica]) -> list[str]:
    """Return the numbers of the networks with a service whose usable replicas are all out of reach."""
    found = members(here, [*elsewhere, *(replica | {"silent": True, "out_of_reach": True} for replica in out_of_reach)])
    wanted = [member for member in found if member.replica["healthy"] is not False]
    reached = {member.service for member in wanted if not member.replica.get("silent")}
    missed = {member.service for member in wanted if member.replica.get("out_of_reach")}
    return sorted({service.network for service in missed - reached})
