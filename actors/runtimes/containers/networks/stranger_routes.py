"""Gives this machine the address for strangers, and gives containers a route back to it.

The server may not change routes, but a helper container may. A local route, unlike a network of the engine, survives a
prune and a restart of the engine.
"""

import socket
import sys
import time
from collections.abc import Callable, Sequence

from ....portable.files import read_or_empty
from ....portable.ip_addresses import source_address
from ....programs.proxy.agreed import PROVIDE_STRANGER, STRANGER
from ...interface import EngineAway, EngineRefused
from ..client.api import EngineApi, refusing
from ..client.detached_call import DetachedCall
from ..client.inspection import inspect_state
from ..helper_containers import HelperContainers, machine_program
from ..labels import LABEL
from ..stale_rows import Row

RETRY_S = 10.0
_HELPER_LABEL = "raftyard.stranger-routes"
_KEEP_SOURCE = f"""
    table ip raftyard_strangers
    delete table ip raftyard_strangers
    table ip raftyard_strangers {{
        chain leaving {{
            type nat hook postrouting priority 90;
            ip saddr {STRANGER} snat to {STRANGER}
        }}
    }}
"""
"""With `userland-proxy: false`, Docker replaces each of the machine's own addresses with the network's gateway. Only
the first translation of a connection counts, so this one, which changes nothing, prevents that."""


class StrangerRoutes:
    """See `EngineRoutes` in `ingress/ports/stranger_source.py`. `list_rows` returns the last list of containers, and
    `address_of` the address at which the proxy reaches one."""

    def __init__(
        self, api: EngineApi, home: str, list_rows: Callable[[], Sequence[Row]], address_of: Callable[[Row], str]
    ) -> None:
        self.fault = ""
        self._api = api
        self._list_rows = list_rows
        self._address_of = address_of
        self._helpers = HelperContainers(api, _HELPER_LABEL, home)
        self._call = DetachedCall("stranger-routes", patience_s=0.0)
        self._retry_at_s = 0.0
        self._prepared_in = 0
        """The connection to the engine during which the machine was prepared. Whoever reloads a firewall has to restart
        Docker, so each new connection may follow the loss of our rule."""
        self._routed_rows: Sequence[Row] = ()
        self._routed: set[tuple[str, ...]] = set()
        """The runs of containers that have a route."""

    @property
    def is_local(self) -> bool:
        return sys.platform == "linux" and not (self._api.is_remote or self._api.publishes_at)

    @property
    def is_remote(self) -> bool:
        return self._api.is_remote

    @property
    def publishes_at(self) -> str:
        return self._api.locate_machine() if self._api.is_remote else self._api.publishes_at

    def provide(self, *, has_address: bool) -> None:
        if not self._api.responds or time.monotonic() < self._retry_at_s:
            return
        is_prepared = has_address and self._prepared_in == self._api.connections
        if not is_prepared or self._list_rows() is not self._routed_rows:
            self._call.run(lambda: self._add_routes(is_prepared=is_prepared))

    def remove_helpers(self) -> None:
        """Remove the helpers, even if they run, because Podman keeps a container while another shares its network."""
        with refusing(self._api):
            self._helpers.clear(even_in_use=True)

    def _add_routes(self, *, is_prepared: bool) -> None:
        try:
            if not is_prepared:
                self._prepare_machine()
            # Containers that start in the meantime must not wait for the next call.
            while (rows := self._list_rows()) is not self._routed_rows:
                self._route_containers(rows)
        except EngineAway:
            pass  # The status reports that, and the next connection tries again.
        except EngineRefused as error:
            self.fault = f"the routes for {STRANGER} cannot be added: {error}"
            self._retry_at_s = time.monotonic() + RETRY_S
        else:
            self.fault = ""

    def _prepare_machine(self) -> None:
        connection = self._api.connections
        with refusing(self._api):
            self._helpers.clear()
        # A machine without nftables still gets the address, because most engines do not need the rule.
        self._run_helper(["sh", "-c", f'nft "$0"; {PROVIDE_STRANGER}', _KEEP_SOURCE], network="host")
        self._prepared_in = connection

    def _route_containers(self, rows: Sequence[Row]) -> None:
        """Add a route to the containers whose answers would not find the proxy. Internal networks have no default
        route, and a container in several networks may have it in another one. Raises the first refusal at the end."""
        routed = set()
        refusals = []
        for row in rows:
            if row["State"] != "running" or not row["Labels"].get(f"{LABEL}ports"):
                continue
            run = _identify_run(row)
            try:
                if run not in self._routed:
                    self._route_container(row)
                routed.add(run)
            except EngineRefused as error:
                state = inspect_state(self._api, row["Id"])
                if state is not None and state["Running"]:
                    refusals.append(error)
        self._routed = routed
        if refusals:
            raise refusals[0]
        self._routed_rows = rows

    def _route_container(self, row: Row) -> None:
        with refusing(self._api):
            address = self._address_of(row)
        gateway = source_address(address) if address and not address.startswith("127.") else ""
        state = inspect_state(self._api, row["Id"]) if gateway else None
        if state is not None and needs_route(read_or_empty(f"/proc/{state['Pid']}/net/route"), gateway):
            self._run_helper(["ip", "route", "replace", STRANGER, "via", gateway], network=f"container:{row['Id']}")

    def _run_helper(self, command: list[str], *, network: str) -> None:
        with refusing(self._api):
            ended = self._helpers.run(machine_program(command, capabilities=("NET_ADMIN",), network=network))
        if ended.code:
            raise EngineRefused(ended.output.strip()[-300:])


def needs_route(routes: str, gateway: str) -> bool:
    """Check whether a container may send packets for the strangers' address anywhere but to this gateway. `routes` is
    the content of its `/proc/net/route`, and is empty if that cannot be read."""
    if len(routes.splitlines()) == 1:
        return False  # It only has the heading, because gVisor has a network stack of its own.
    stranger = int.from_bytes(socket.inet_aton(STRANGER), sys.byteorder)
    by_length: dict[int, set[str]] = {}
    for line in routes.splitlines()[1:]:
        _, target, router, _, _, _, _, mask, *_ = line.split()
        if stranger & int(mask, 16) == int(target, 16):
            address = socket.inet_ntoa(int(router, 16).to_bytes(4, sys.byteorder))
            by_length.setdefault(int(mask, 16).bit_count(), set()).add(address)
    return not by_length or by_length[max(by_length)] != {gateway}


def _identify_run(row: Row) -> tuple[str, ...]:
    """Return a value that changes when a container starts again, because it then loses its routes. Docker gives it new
    endpoints, and Podman new hardware addresses."""
    networks = row["NetworkSettings"]["Networks"].values()
    return row["Id"], *[f"{network.get('EndpointID')} {network.get('MacAddress')}" for network in networks]
