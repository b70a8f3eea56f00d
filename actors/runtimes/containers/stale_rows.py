"""Corrects the rows of Docker's list that contradict what it says about the container itself. Pure.

Docker only updates its list once it has saved a container's state. On a full disk, the list therefore keeps showing a
container as exited after its next start, or as running after its end, until its state changes again.
"""

from collections.abc import Container, Mapping
from typing import Any

Row = Mapping[str, Any]
"""A container, as the engine lists it."""


def may_be_stale(row: Row, ended: Container[str]) -> bool:
    """Check whether a container is worth inspecting, because the events do not confirm its row. `ended` lists the
    containers whose last event was their end."""
    state: str = row["State"]
    return state == ("running" if row["Id"] in ended else "exited")


def correct_row(row: Row, details: Mapping[str, Any]) -> Row:
    """Return a row with the state, addresses and ports in the `details` of its container, if its state differs."""
    state, network = details["State"], details["NetworkSettings"]
    if state["Running"] == (row["State"] == "running"):
        return row
    if not state["Running"]:
        return {**row, "State": "exited", "Status": f"Exited ({state['ExitCode']})"}
    health = (state.get("Health") or {}).get("Status", "")
    return {
        **row,
        "State": "running",
        "Status": "Up" + {"": "", "starting": " (health: starting)"}.get(health, f" ({health})"),
        "NetworkSettings": {"Networks": network["Networks"]},
        "Ports": _list_ports(network.get("Ports") or {}),
    }


def _list_ports(bindings: Mapping[str, Any]) -> list[dict[str, Any]]:
    ports = []
    for name, places in bindings.items():
        number, _, protocol = name.partition("/")
        port = {"PrivatePort": int(number), "Type": protocol}
        bound = [port | {"IP": place.get("HostIp", ""), "PublicPort": int(place["HostPort"])} for place in places or ()]
        ports += bound or [port]
    return ports
