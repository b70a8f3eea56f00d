"""The settings of a service for people: what was specified, one line for each."""

import shlex
from collections.abc import Iterator, Mapping
from typing import Any

from .printing import Answer


def settings_of(spec: Answer) -> list[str]:
    """Write settings as lines such as `command: sleep 1000`. Settings that have their default are omitted."""
    found = [(name, line) for name, lines in _lines(spec) for line in lines]
    width = max((len(name) for name, _ in found), default=0) + 1
    names = [name if i == 0 or found[i - 1][0] != name else "" for i, (name, _) in enumerate(found)]
    return [f"{f'{name}:' if name else '':<{width}}  {line}" for name, (_, line) in zip(names, found, strict=True)]


def _lines(spec: Answer) -> Iterator[tuple[str, list[str]]]:
    place = spec.get("placement") or {}
    yield "entrypoint", [shlex.join(spec["entrypoint"])] if spec.get("entrypoint") else []
    yield "command", [shlex.join(spec["command"])] if spec.get("command") else []
    yield "schedule", [spec["schedule"]] if spec.get("schedule") else []
    yield "variables", _pairs(spec.get("env"))
    yield "volumes", [_mount(mount) for mount in spec.get("volumes") or ()]
    yield "networks", [", ".join(spec["networks"])] if spec.get("networks") else []
    yield "depends on", [f"{name} ({state})" for name, state in (spec.get("depends_on") or {}).items()]
    yield "constraints", list(place.get("constraints") or ())
    yield "tied to", [", ".join(place["tied_to"])] if place.get("tied_to") else []
    yield "reserves", _amounts(spec.get("reservations"), {"slots": 1, "gpu_milli": 1000})
    yield "limits", _amounts(spec.get("limits"), {})
    yield "labels", _pairs(spec.get("labels"))


def _pairs(given: Mapping[str, Any] | None) -> list[str]:
    return [f"{name}={value}" for name, value in (given or {}).items()]


def _mount(mount: Answer) -> str:
    """Write a mount as in a Compose file: `data:/data:ro`."""
    access = "ro" if mount.get("read_only") else ""
    return ":".join(filter(None, (mount.get("source", ""), mount["target"], access)))


def _amounts(given: Mapping[str, Any] | None, usual: Mapping[str, int]) -> list[str]:
    """Write amounts, such as `cpu_milli 500, memory_mib 64`."""
    amounts = {**(given or {}), **((given or {}).get("custom") or {})}
    parts = [
        f"{name} {value}"
        for name, value in amounts.items()
        if isinstance(value, int) and value and value != usual.get(name)
    ]
    return [", ".join(parts)] if parts else []
