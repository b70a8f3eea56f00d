"""Keeps the table of `rules.py` up to date on the machine of an engine. The server may not change a firewall, but a
helper container may.

The table follows from the engine's list of containers, so nothing else is stored. It is written before a container that
needs it starts, which also covers reboots, because engines never restart replicas by themselves.
"""

import math
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from threading import Lock

from msgspec.structs import replace

from ...interface import EngineAway, EngineRefused
from ..client.api import EngineApi, refusing
from ..client.detached_call import DetachedCall
from ..helper_containers import HelperContainers, machine_program
from ..labels import CONFINED, LABEL
from ..networks.bridges import list_bridges
from ..stale_rows import Row
from .private_ports import PortSelector, list_own_addresses, list_private_ports
from .rules import Protection, write_table
from .trials import refuse_open_network

_LABEL = f"{LABEL}firewall"
_FRESH_S = 5.0
"""For this time, a table is assumed to be still there. No machine reboots faster."""
_REPEAT_S = 60.0
"""The interval at which it is written again, in case somebody has flushed the firewall."""


class ReplicaFirewall:
    """The firewall rules for the replicas of one engine. With `allow_insecure`, remote ports stay open."""

    def __init__(self, api: EngineApi, home: str, *, allow_insecure: bool = False) -> None:
        self._api = api
        self._home = home
        self._allow_insecure = allow_insecure
        self._selector = PortSelector(api)
        self._helpers = HelperContainers(api, _LABEL, home)
        self._lock = Lock()
        self._written: Protection | None = None
        self._written_s = -math.inf
        self._following = DetachedCall("firewall", 0.0)
        self._followed: list[tuple[str, str]] = []
        """The IDs and states of the containers for which `follow` has last updated the table."""
        self._again_s = math.inf

    def _protects_ports(self) -> bool:
        if not self._api.is_remote or self._allow_insecure:
            return False
        return not ip_address(self._api.publishes_at).is_loopback

    def select_ports(self, count: int) -> tuple[int, ...]:
        """Select the private ports of a new container. Empty if they need no protection."""
        return self._selector.select_ports(count) if count and self._protects_ports() else ()

    def protect(self, id: str, labels: Mapping[str, str]) -> None:
        """Write the rules that a container needs before it starts. Raises EngineRefused."""
        if CONFINED in labels:
            self._check_networks(id)
            purpose = "a trial needs nftables to keep its containers from reaching the outside"
        elif labels.get(f"{LABEL}ports") and self._protects_ports():
            purpose = (
                f"{self._api.machine} needs nftables and an engine that runs as root, so that only this host reaches "
                "the ports of replicas; to leave them open instead, set ALLOW_INSECURE_ENGINES=1"
            )
        else:
            return
        try:
            self.update()
        except EngineRefused as error:
            raise EngineRefused(f"the firewall cannot be changed ({error}): {purpose}") from error

    def _check_networks(self, id: str) -> None:
        with refusing(self._api) as client:
            networks = client.inspect_container(id)["NetworkSettings"].get("Networks") or {}
            bridges = list_bridges(self._api)
        for name in networks:
            if name not in bridges and name != "none":
                raise refuse_open_network(f"the driver of the network {name}")

    def follow(self, rows: Sequence[Row]) -> None:
        """Update the table in the background if the containers that concern it have changed, or if that is due."""
        followed = [(row["Id"], row["State"]) for row in select_protected(self._api, rows)]
        if followed != self._followed or time.monotonic() >= self._again_s:
            self._following.run(lambda: self._catch_up(followed))

    def _catch_up(self, followed: list[tuple[str, str]]) -> None:
        self._followed, self._again_s = followed, time.monotonic() + _REPEAT_S
        with suppress(EngineAway, EngineRefused):  # It is repeated, and the next start reports the reason.
            if self.update().is_empty:
                self._again_s = math.inf

    def update(self) -> Protection:
        """Write the table for the present containers, and return what it protects. Raises EngineRefused."""
        with self._lock, refusing(self._api) as client:
            rows = client.containers(all=True, filters={"label": [f"{LABEL}home={self._home}"]})
            protection = replace(self._find_ports(rows), bridges=self._find_bridges(rows))
            if protection != self._written or time.monotonic() >= self._written_s + _FRESH_S:
                self._write(protection)
                self._written, self._written_s = protection, time.monotonic()
            return protection

    def _find_ports(self, rows: Sequence[Row]) -> Protection:
        if not self._protects_ports():
            return Protection()
        ports, replicas = set[int](), set[str]()
        for row in rows:
            if private := list_private_ports(self._api, row):
                ports.update(private)
                replicas.update([joined["IPAddress"] for joined in row["NetworkSettings"]["Networks"].values()])
        if not ports:
            return Protection()
        return Protection(
            published_at=self._api.publishes_at,
            ports=tuple(sorted(ports)),
            clients=list_own_addresses(self._api),
            replicas=tuple(sorted(replicas - {""})),
        )

    def _find_bridges(self, rows: Sequence[Row]) -> tuple[str, ...]:
        networks = {name for row in rows if CONFINED in row["Labels"] for name in row["NetworkSettings"]["Networks"]}
        if not networks:
            return ()
        return tuple(sorted([bridge for name, bridge in list_bridges(self._api).items() if name in networks]))

    def _write(self, protection: Protection) -> None:
        if protection.ports and self._api.is_rootless:
            raise EngineRefused("the engine is rootless")  # Its containers only see a firewall of their own.
        if self._written is None:
            self._helpers.clear()
        # A machine may run both kinds of engine.
        owner = f"{self._home}_podman" if self._api.is_podman else self._home
        command = ["nft", write_table(owner, protection)]
        ended = self._helpers.run(machine_program(command, capabilities=("NET_ADMIN",), network="host"))
        if ended.code:
            raise EngineRefused(f"nft has failed: {ended.output.strip()[:300]}")


def select_protected(api: EngineApi, rows: Sequence[Row]) -> list[Row]:
    """Select the replicas that a table may have rules for."""
    if api.is_remote:
        return [row for row in rows if CONFINED in row["Labels"] or row["Labels"].get(f"{LABEL}ports")]
    return [row for row in rows if CONFINED in row["Labels"]]
