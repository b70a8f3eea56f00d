"""Reads replicas from the engine's list of containers, and from the labels that `request_body.py` gave them."""

import re
from collections.abc import Container, Mapping, Sequence
from typing import Any, Literal, NamedTuple

import msgspec

from ...state.specs.containers import Healthcheck
from ..interface import ObservedReplica, ReplicaKey
from ..traefik_labels import find_traefik_ports
from .client.api import EngineApi
from .client.hanging_calls import CallHangs
from .client.inspection import inspect_state
from .commands.hooks import ContainerHooks, time_to_stop_s
from .container_list import list_exposed_ports
from .engine_stops import has_started, started_before
from .labels import LABEL
from .members import member_address
from .networks.local_replicas import MEMBER
from .networks.spanning_networks import SpanningNetworks
from .shown_health import SHOWS_HEALTH, read_engine_health
from .stack_resources import StackResources
from .stale_rows import Row


class Progress(NamedTuple):
    """How far a container has got, see `ObservedReplica`."""

    state: Literal["created", "running", "ended"]
    exit_code: int | None = None
    has_run: bool = True


class ReplicaObserver:
    """Converts rows of the list to replicas. `failed_starts` has the IDs of containers that could not be started."""

    def __init__(
        self,
        api: EngineApi,
        networks: SpanningNetworks,
        resources: StackResources,
        hooks: ContainerHooks,
        failed_starts: Container[str],
    ) -> None:
        self._api = api
        self._networks = networks
        self._resources = resources
        self._hooks = hooks
        self._failed_starts = failed_starts

    def read_replicas(self, rows: Sequence[Row]) -> tuple[ObservedReplica, ...]:
        """Return the replicas in the order of their keys, without containers that are being removed."""
        by_id = {row["Id"]: row for row in rows}
        replicas = [
            self._read_replica(row, progress, by_id)
            for row in rows
            if row["State"] != "removing" and (progress := self._find_progress(row))
        ]
        return tuple(sorted(replicas, key=lambda replica: (replica.key, replica.id)))

    def _find_progress(self, row: Row) -> Progress | None:
        """Return how far a container has got, or None if it has been removed since the list was read."""
        listed = _listed_progress(row)
        if listed.state != "created" or not _is_whole(row):
            return listed
        try:
            state = inspect_state(self._api, row["Id"], is_brief=True)
        except CallHangs:
            return listed
        if state is None:
            return None
        return progress_since_created(state, could_start=row["Id"] not in self._failed_starts)

    def _read_replica(self, row: Row, progress: Progress, by_id: Mapping[str, Row]) -> ObservedReplica:
        id = row["Id"]
        labels = {name.removeprefix(LABEL): value for name, value in row["Labels"].items() if name.startswith(LABEL)}
        mode, _, owner = (row.get("HostConfig") or {}).get("NetworkMode", "").partition(":")
        shares_network = mode == "container"
        network_row = by_id.get(owner, row) if shares_network else row
        address, ports = self._locate_ports(network_row, labels.get("ports", "").split())
        check = labels.get("healthcheck")
        shows_health = SHOWS_HEALTH in row["Labels"]
        return ObservedReplica(
            id=id,
            key=ReplicaKey(labels["home"], labels["cluster"], int(labels["task"])),
            kind="container",
            state=progress.state,
            digest=labels["digest"],
            whole=_is_whole(row),
            has_run=progress.has_run,
            exit_code=progress.exit_code,
            node=labels["node"],
            service=labels["service"],
            slot=int(labels["slot"]),
            stack=labels["stack"],
            address=address,
            ports=ports,
            bindings=_list_bindings(row),
            healthcheck=msgspec.json.decode(check, type=Healthcheck) if check else None,
            grace_s=time_to_stop_s(row["Labels"]),
            start_problem=self._hooks.problem(id),
            warnings=labels.get("warnings", ""),
            outdated_networks=tuple(labels.get("outdated-networks", "").split()),
            outdated_volumes=tuple(labels.get("outdated-volumes", "").split()),
            networks=self._networks.problems_of(row, labels["stack"]),
            no_addresses=self._networks.without_addresses(row),
            is_cut_off=self._networks.is_cut_off(row),
            is_member=MEMBER in row["Labels"],
            member_address=member_address(row) if MEMBER in row["Labels"] else "",
            version=int(labels.get("version", 0)),
            name=min(row["Names"] or [""], key=lambda name: name.count("/")).lstrip("/"),
            hostname=labels.get("hostname", id[:12]),
            engine_health=read_engine_health(row),
            shows_health=shows_health,
            traefik_ports=find_traefik_ports(row["Labels"], list_exposed_ports(row)) if shows_health else (),
            has_lost_network=shares_network and progress.state == "running" and self._has_lost_network(id, owner),
            first_task=row.get("FirstTask", 0),
            resumed_ns=row.get("ResumedNs", 0),
        )

    def _has_lost_network(self, id: str, owner: str) -> bool:
        """Check whether the container whose network this one shares has been removed or started again."""
        try:
            own, theirs = inspect_state(self._api, id, is_brief=True), inspect_state(self._api, owner, is_brief=True)
        except CallHangs:
            return False
        return own is not None and (theirs is None or started_before(own, theirs))

    def address_of(self, row: Row) -> str:
        """Return the address at which this machine reaches all ports of a container. Empty if there is none."""
        return "" if self._api.publishes_at else self._locate_ports(row, [])[0]

    def _locate_ports(self, row: Row, inside: list[str]) -> tuple[str, tuple[tuple[int, int], ...]]:
        """Return the address at which this machine reaches these ports of a container, and their numbers there."""
        publishes_at = self._api.publishes_at
        ports = tuple((int(port), int(port)) for port in inside)
        networks = row["NetworkSettings"]["Networks"]
        if "host" in networks or (row.get("HostConfig") or {}).get("NetworkMode") == "host":
            return publishes_at or "127.0.0.1", ports
        if publishes_at:
            published = {
                port["PrivatePort"]: port["PublicPort"] for port in row.get("Ports") or () if "PublicPort" in port
            }
            return publishes_at, tuple((port, published.get(port, 0)) for port, _ in ports)
        joined = [name for name, network in networks.items() if network["IPAddress"]]
        if len(joined) > 1:
            joined.sort(key=lambda name: self._resources.is_on_lan(networks, name))
        return networks[joined[0]]["IPAddress"] if joined else "", ports


def progress_since_created(state: Mapping[str, Any], *, could_start: bool) -> Progress:
    """Read the `State` of a container that the list shows as created. It may have started or completed since. A
    container that could not be started counts as ended, so that it is not retried forever."""
    if state["Running"]:
        return Progress("running")
    if has_started(state):
        return Progress("ended", state["ExitCode"])
    error = state.get("Error") or ""
    # Docker 26 abandons a start whose client has died, unlike 20.10. The program has not run by then.
    has_failed = bool(error) and "context canceled" not in error
    if has_failed or not could_start:
        return Progress("ended", state["ExitCode"] or 127)
    return Progress("created", has_run=False)


def _list_bindings(row: Row) -> tuple[tuple[str, int, int, str], ...]:
    """List the ports that the engine has bound. They are sorted, because the engine's order changes with each list."""
    bindings = [
        (port.get("IP") or "0.0.0.0", port["PublicPort"], port["PrivatePort"], port.get("Type", "tcp"))
        for port in row.get("Ports") or ()
        if port.get("PublicPort")
    ]
    return tuple(sorted(bindings))


def _listed_progress(row: Row) -> Progress:
    if row["State"] in ("created", "configured", "initialized"):
        return Progress("created", has_run=False)
    if row["State"] in ("running", "paused", "restarting", "stopping"):
        return Progress("running")
    code = re.match(r"Exited \((\d+)\)", row.get("Status", ""))
    return Progress("ended", int(code[1]) if code else None)


def _is_whole(row: Row) -> bool:
    return not any(name.startswith("/new-") for name in row["Names"])
