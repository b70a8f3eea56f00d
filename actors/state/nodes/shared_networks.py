"""The addresses of networks that span all hosts.

Each network and each host has a number, from which all addresses follow. So engines can assign addresses to containers
without asking other hosts.
"""

from ipaddress import IPv4Network

import msgspec
from msgspec.structs import replace

from ..values import commands as c
from ..values.records import Refused

NETWORK_BITS = 15
"""The number of address bits in one network, which allows 62 hosts with 256 containers each."""
HOST_BITS = 9
MAX_HOSTS = 2 ** (NETWORK_BITS - HOST_BITS) - 2


def count_networks(range: str) -> int:
    """Return how many networks fit into a range of addresses."""
    return IPv4Network(range).num_addresses >> NETWORK_BITS


class HostShare(msgspec.Struct, frozen=True, kw_only=True):
    """A host's share of the addresses, which follows from its number. Each engine that the host controls on another
    machine has a share of its own. `host` is empty if the cluster runs in a single process."""

    host: str
    number: int
    key: str = ""
    """See `ClaimAddresses`."""
    networks: tuple[str, ...] = ()
    """The networks that exist on this host."""
    engine: str = ""
    address: str = ""
    """`ClaimAddresses` explains this field and the previous one."""


class SharedNetworks(msgspec.Struct, frozen=True, kw_only=True):
    """All networks that span the hosts. The number of a network is its position in `names`; an empty name is free."""

    range: str = ""
    names: tuple[str, ...] = ()
    shares: tuple[HostShare, ...] = ()

    def share_of(self, host: str, engine: str = "") -> HostShare | None:
        return next((share for share in self.shares if (share.host, share.engine) == (host, engine)), None)

    def claim(self, command: c.ClaimAddresses) -> SharedNetworks:
        """Give the network and the host a number, unless they have one. Raises Refused."""
        range = self.range if any(self.names) else command.range
        names, most = self.names, count_networks(range)
        if command.network not in names:
            free = names.index("") if "" in names else len(names)
            if free >= most:
                raise Refused("no-addresses", f"all {most} networks of {range} are in use")
            names = (*names[:free], command.network, *names[free + 1 :])
        share = self.share_of(command.host, command.engine) or HostShare(
            host=command.host, engine=command.engine, number=self._free_number()
        )
        networks = tuple(sorted({*share.networks, command.network}))
        share = replace(share, key=command.key, address=command.address, networks=networks)
        return replace(self, range=range, names=names, shares=self._with(share))

    def release(self, host: str, network: str, engine: str = "") -> SharedNetworks:
        """Record that the network no longer exists on this host. Its number becomes free once no host has the
        network."""
        share = self.share_of(host, engine)
        if share is None or network not in share.networks:
            return self
        rest = tuple([name for name in share.networks if name != network])
        return replace(self, shares=self._with(replace(share, networks=rest)))._without_unused()

    def without_host(self, host: str) -> SharedNetworks:
        shares = tuple([share for share in self.shares if share.host != host])
        return replace(self, shares=shares)._without_unused()

    def founded_by(self, host: str) -> SharedNetworks:
        """Transfer the shares of a single-process cluster to the host that this process has become."""
        return replace(self, shares=tuple([replace(share, host=host) for share in self.shares]))

    def _free_number(self) -> int:
        taken = [share.number for share in self.shares]
        free = next(number for number in range(1, MAX_HOSTS + 2) if number not in taken)
        if free > MAX_HOSTS:
            raise Refused("no-addresses", f"networks of stacks can span at most {MAX_HOSTS} hosts")
        return free

    def _with(self, share: HostShare) -> tuple[HostShare, ...]:
        """Return the shares with this one added or replaced. Hosts keep their number until they leave. Engines never
        announce that they leave, so an engine only keeps its number while it has networks."""
        others = [other for other in self.shares if other.number != share.number]
        kept = [share] if share.networks or not share.engine else []
        return tuple(sorted([*others, *kept], key=lambda kept_share: kept_share.number))

    def _without_unused(self) -> SharedNetworks:
        used = [name for share in self.shares for name in share.networks]
        return replace(self, names=tuple([name if name in used else "" for name in self.names]))
