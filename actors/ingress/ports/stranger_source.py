"""Decides which replicas the proxy reaches from the address for strangers, and keeps that address working.

An installed server gets the address from its unit, before it starts. Otherwise, and if the address disappears, a
container engine that runs as root on this machine provides it. `programs/proxy/strangers.py` says what it is for.
"""

from collections.abc import Collection, Sequence
from typing import Protocol

from ...programs.proxy.agreed import STRANGER
from ...programs.proxy.strangers import has_stranger_address
from .proxy_interface import StrangerFaults


class EngineRoutes(Protocol):
    """The routes between the address for strangers and the containers of one engine."""

    fault: str
    """Why the last attempt to provide them has failed, or an empty string."""

    @property
    def is_local(self) -> bool:
        """Whether the engine shares this machine's network, as far as that is known."""
        ...

    @property
    def is_remote(self) -> bool: ...

    @property
    def publishes_at(self) -> str:
        """The address at which a remote or rootless engine passes connections on to its containers."""
        ...

    def provide(self, *, has_address: bool) -> None:
        """Begin to add the missing routes, without waiting for them."""
        ...


class StrangerSource:
    """The address for strangers on a machine with these container engines."""

    def __init__(self, engines: Sequence[EngineRoutes] = ()) -> None:
        self._engines = engines
        self._was_provided = has_stranger_address()

    def is_used_for(self, host: str) -> bool:
        """Check whether strangers reach the replicas at this address from the address for strangers. If so, they are
        refused while it is missing."""
        if ":" in host or any(engine.is_remote and engine.publishes_at == host for engine in self._engines):
            return False
        return self._was_provided or any(engine.is_local for engine in self._engines)

    def maintain(self, hosts: Collection[str]) -> StrangerFaults:
        """Restore what is missing, and return the current faults. `hosts` are the addresses of the replicas that
        strangers can visit."""
        has_address = has_stranger_address()
        local = [engine for engine in self._engines if engine.is_local]
        for engine in local:
            engine.provide(has_address=has_address)
        unreachable = next((engine.fault for engine in local if engine.fault), "")
        if not (unreachable or has_address) and any(map(self.is_used_for, hosts)):
            unreachable = f"this machine lacks the address {STRANGER}"
        return StrangerFaults(unreachable=unreachable, hidden=self._explain_hidden(hosts))

    def _explain_hidden(self, hosts: Collection[str]) -> str:
        """Say why some of these replicas take strangers for neighbours. Empty if none does."""
        for engine in self._engines:
            if engine.publishes_at in hosts:
                return f"a {'remote' if engine.is_remote else 'rootless'} engine cannot have the address {STRANGER}"
        if any(":" in host for host in hosts):
            return f"processes that only listen on IPv6 cannot be reached from {STRANGER}"
        if not all(map(self.is_used_for, hosts)):
            return f"this machine lacked the address {STRANGER} when the server started"
        return ""
