"""Finds the node with an address, and selects the name and address of a new one."""

import re
from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from ...errors import Conflict, InvalidRequest, UnknownNode
from ...messages import NodeSpec
from ...parsing.nodes import check_words
from ...requests import AddNodeRequest
from ...state.values.commands import MAX_CAPACITY
from .directory import Directory
from .machine_names import hostnames_in, node_on

LONGEST_NAME = 63
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
LOCAL_HOSTS = ("localhost", "127.0.0.1", "0.0.0.0", "::1", "[::1]", "::", "[::]")
"""Addresses with any of these names refer to the same node."""
LOOPBACK = ("localhost", "127.0.0.1")


def resolve(directory: Directory, text: str) -> str:
    """The name of the node that `text` refers to: its name, its address with any name of the local machine, or any
    name of its machine.

    Raises UnknownNode, and InvalidRequest if that machine has several nodes.
    """
    if text in directory.nodes:
        return text
    for spec in directory.nodes.values():
        if text == spec.address or _is_same(text, spec.address):
            return spec.name
    if (node := node_on(directory, text)) is not None:
        return node
    named, first = hostnames_in(directory).of_node, tuple(directory.nodes.values())[:20]
    shown = ", ".join(spec.address if ":" in text else named(spec.name) for spec in first)
    raise UnknownNode(f"no node {text!r} in cluster {directory.spec.cluster}", hint=f"its nodes are {shown}")


def new_node(
    directory: Directory,
    request: AddNodeRequest,
    host: str,
    capacity: int,
    *,
    is_served: bool,
    adding: Mapping[str, NodeSpec],
) -> NodeSpec:
    """Complete the request for a node. Missing fields have the given values, or are derived from the other nodes.

    With `is_served`, its port will be opened, which is only possible on `host`. `adding` are the nodes of earlier
    requests that are not in the log yet, whose names and addresses are taken, too. Raises Conflict, InvalidRequest.
    """
    check_words(request.resources, dict(request.labels))
    check_name(request.name, "$.id")
    check_capacity(request.capacity, "$.capacity")
    nodes = {**directory.nodes, **adding}
    name = _new_name(directory.spec.cluster, nodes, request.name)
    if is_served:
        check_host(request.host, host, "$.host")
    port = request.port
    taken = [spec.port for spec in (*directory.here(), *adding.values()) if spec.port is not None]
    if port is None:
        port = max(taken) + 1 if taken else directory.hosts.first_port
    spec = NodeSpec(
        name=name,
        host=request.host or host,
        port=port,
        capacity=request.capacity or capacity,
        host_id=directory.hosts.host_id,
    )
    while (other := _with_address(nodes.values(), spec.address)) is not None:
        if request.port is not None or spec.port is None:
            raise Conflict(f"{other.address} is already the address of node {other.name!r}", hint="choose another port")
        spec = replace(spec, port=spec.port + 1)  # Several hosts can have the same name, on a single machine.
    return spec


def _with_address(nodes: Iterable[NodeSpec], address: str) -> NodeSpec | None:
    return next((spec for spec in nodes if _is_same(spec.address, address)), None)


def check_capacity(capacity: int | None, path: str) -> None:
    """Raises InvalidRequest for an invalid number of slots. None is accepted, because a default replaces it later."""
    if capacity is not None and not 1 <= capacity <= MAX_CAPACITY:
        raise InvalidRequest(f"capacity {capacity} is out of range", path=path, hint=f"use 1 to {MAX_CAPACITY}")


def check_name(name: str | None, path: str) -> None:
    """Raises InvalidRequest for an invalid name. None is accepted, because a name is generated later."""
    if name is None or (len(name) <= LONGEST_NAME and NAME.fullmatch(name)):
        return
    shown = name if len(name) <= LONGEST_NAME else f"{name[:LONGEST_NAME]}…"
    raise InvalidRequest(
        f"{shown!r} is not a valid node ID",
        path=path,
        hint=f"use 1 to {LONGEST_NAME} letters, digits, - . and _, starting with a letter or digit",
    )


def check_host(wanted: str | None, host: str, path: str) -> None:
    """Raises InvalidRequest if the node would listen on another address than this program. None is the address of
    this program."""
    # Other local addresses are not accepted, because 0.0.0.0 is meant to be reachable from other machines.
    if wanted and wanted != host and not (wanted.lower() in LOOPBACK and host in LOOPBACK):
        raise InvalidRequest(f"{wanted} is not this server's address", path=path, hint=f"use {host}")


def _new_name(cluster: str, taken: Collection[str], wanted: str | None) -> str:
    if wanted is None:
        number = 0
        while f"node_{number}" in taken:
            number += 1
        return f"node_{number}"
    if wanted in taken:
        raise Conflict(
            f"cluster {cluster} already has a node {wanted!r}",
            hint="choose another id, or omit it",
        )
    return wanted


def _is_same(address: str, other: str) -> bool:
    return _one_spelling(address) == _one_spelling(other)


def _one_spelling(address: str) -> str:
    host, separator, port = address.rpartition(":")
    host = host.lower()
    return f"{'localhost' if host in LOCAL_HOSTS else host}{separator}{port}"
