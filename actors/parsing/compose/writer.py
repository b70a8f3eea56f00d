"""Writes the Compose file of services that are deployed without one, so that it can be changed.

Common settings get their Compose keys. The result is then read again, and whatever the reader understands differently
is written as a field of the spec, below `x-raftyard`. So deploying the file changes nothing, whatever a spec contains.
"""

import shlex
from collections.abc import Mapping
from copy import deepcopy
from typing import Any

import msgspec

from ...state.specs.domains import list_own_ports
from ...state.specs.service import HostPort, ServiceSpec
from ..errors import InvalidCall
from ..yaml_document import dump
from .document import read_stack
from .extensions import OURS
from .pre_start import NOT_IN_STEPS
from .relations import CONDITIONS
from .written_resources import WrittenResources

MOST_SERVICES = 100
"""The maximum number of services for which a file is written. Writing that many takes a tenth of a second, during which
the cluster does nothing else."""
_HEAD = "# Written by Raftyard from the settings of the services.\n"
_SAME = (
    *("image", "entrypoint", "user", "working_dir", "hostname", "container_name", "stop_signal"),
    *("init", "read_only", "tty", "stdin_open", "privileged", "pull_policy"),
    *("cap_add", "cap_drop", "group_add", "security_opt", "sysctls", "dns", "expose", "devices", "ulimits"),
)
"""Fields with the same name and value in Compose."""
_CONDITIONS = {ours: theirs for theirs, ours in CONDITIONS.items()}
_RESTARTS = {"any": "always", "none": "no", "on-failure": "on-failure"}


def compose_file(stack: str, specs: Mapping[str, ServiceSpec]) -> str:
    """Write the file for the services of a stack, which are given by their full names. The result is empty if no file
    would mean the same."""
    if len(specs) > MOST_SERVICES:
        return ""
    copies = max([spec.copies for spec in specs.values()], default=1)
    head = _HEAD + (dump({OURS: {"copies": copies}}) if copies > 1 else "")
    specs = {name: msgspec.structs.replace(spec, copies=1) for name, spec in specs.items()}
    resources = WrittenResources()
    services = {name.removeprefix(f"{stack}_"): _service(stack, name, specs, resources) for name in specs}
    with_steps = _move_steps_inside(stack, services, specs)
    for written in (with_steps, services) if with_steps else (services,):
        if text := _write_exactly(stack, {"services": written} | resources.top, specs):
            return head + text
    return ""


def _write_exactly(stack: str, document: Mapping[str, Any], specs: Mapping[str, ServiceSpec]) -> str:
    """Add `x-raftyard` fields for whatever Compose's keys cannot express, and return the text. The result is empty if
    reading it would give different specs."""
    names = {name.removeprefix(f"{stack}_"): name for name in specs}
    for _ in range(2):
        text = dump(_with_dollars(document))
        try:
            found = dict(read_stack(stack, text).services)
        except InvalidCall:
            return ""
        if found == dict(specs):
            return text
        for short, service in document["services"].items():
            missing = _missing(_settings(specs[names[short]]), _settings(found[names[short]]))
            if missing:
                service[OURS] = missing
    return ""


def _move_steps_inside(stack: str, services: dict[str, Any], specs: Mapping[str, ServiceSpec]) -> dict[str, Any]:
    """Return the services with each `pre_start` job moved into the service that it belongs to, as a step. Empty if
    there are no such jobs."""
    steps = [name for name, spec in specs.items() if spec.pre_start_of]
    owners = {specs[name].pre_start_of for name in steps}
    if not steps or not owners <= specs.keys() - steps:
        return {}
    services = deepcopy(services)
    for name in sorted(steps, key=lambda name: (len(name), name)):
        short = name.removeprefix(f"{stack}_")
        service = services[specs[name].pre_start_of.removeprefix(f"{stack}_")]
        own = {key: value for key, value in services.pop(short).items() if key not in NOT_IN_STEPS}
        service.setdefault("pre_start", []).append({key: own[key] for key in own if own[key] != service.get(key)})
        others = {other: how for other, how in service.pop("depends_on", {}).items() if other != short}
        if others:
            service["depends_on"] = others
    return services


def _service(stack: str, service: str, specs: Mapping[str, ServiceSpec], resources: WrittenResources) -> dict[str, Any]:
    """Express a service's common settings with the keys of Compose."""
    spec = specs[service]
    # The reader makes a job of a service that another one waits for, and gives it an end for simulations.
    is_awaited = any(other.depends_on.get(service) == "completed" for other in specs.values())
    is_implied_job = is_awaited and spec.mode == "replicated-job" and spec.simulate.run_s is not None
    said = msgspec.to_builtins(spec)  # without default values
    others = {other: how for other, how in spec.depends_on.items() if other in specs}
    keys = {
        **{name: said[name] for name in _SAME if name in said},
        "command": _command(spec.command),
        "environment": spec.env,
        "labels": spec.container_labels,
        "ports": [_port(port) for port in list_own_ports(spec)],
        **resources.write_keys(spec),
        "network_mode": spec.network_mode.replace(f"service:{stack}_", "service:"),
        "depends_on": {
            other.removeprefix(f"{stack}_"): {"condition": _CONDITIONS[how]}
            | ({"restart": True} if other in spec.restarts_with else {})
            for other, how in others.items()
        },
        "healthcheck": _timed(said.get("healthcheck", {})) if spec.healthcheck and spec.healthcheck.test else {},
        "restart": "" if spec.is_job and not is_implied_job else _restart(spec),
        **_timed({name: said[name] for name in ("stop_grace_period_s",) if name in said}),
        "shm_size": f"{spec.shm_size_mib}m" if "shm_size_mib" in said else "",
        "logging": {name: value for name, value in said.get("logging", {}).items() if name in ("driver", "options")},
        "deploy": _deploy(spec, said, is_implied_job=is_implied_job),
    }
    return {key: value for key, value in keys.items() if value or key == "entrypoint"}


def _restart(spec: ServiceSpec) -> str:
    return "unless-stopped" if spec.restart.unless_stopped else _RESTARTS[spec.restart.condition]


def _command(words: tuple[str, ...]) -> str | list[str]:
    """Write a command as a shell would take it, or as a list if it has several lines."""
    return list(words) if "\n" in "".join(words) else shlex.join(words)


def _deploy(spec: ServiceSpec, said: Mapping[str, Any], *, is_implied_job: bool) -> dict[str, Any]:
    placement = {key: said["placement"][key] for key in ("constraints",) if key in said.get("placement", {})}
    keys = {
        "mode": "" if is_implied_job or spec.mode in ("replicated", "cron") else spec.mode,
        "replicas": None if spec.is_global or spec.replicas == 1 else spec.replicas,
        "labels": spec.labels,
        "resources": {
            kind: amounts
            for kind, resources in (("limits", spec.limits), ("reservations", spec.reservations))
            if (amounts := _amounts(resources.cpu_milli, resources.memory_mib))
        },
        "placement": placement,
        "update_config": _timed(said.get("update", {})),
        "rollback_config": _timed(said.get("rollback", {})),
    }
    return {key: value for key, value in keys.items() if value or value == 0}


def _amounts(cpu_milli: int, memory_mib: int) -> dict[str, str]:
    cpus = {"cpus": f"{cpu_milli / 1000:g}"} if cpu_milli else {}
    return cpus | ({"memory": f"{memory_mib}M"} if memory_mib else {})


def _timed(said: Mapping[str, Any]) -> dict[str, Any]:
    """Convert fields such as `{"delay_s": 10.0}` to `{"delay": "10s"}`."""
    return {
        key.removesuffix("_s"): f"{value:.9f}".rstrip("0").rstrip(".") + "s" if key.endswith("_s") else value
        for key, value in said.items()
    }


def _port(port: HostPort) -> str | dict[str, Any]:
    published = str(port.published) if port.published else ""
    target = port.target or port.published
    udp = "/udp" if port.protocol == "udp" else ""
    if port.mode == "host":
        long_form = {"target": target, "published": published, "protocol": port.protocol, "mode": "host"}
        return long_form | {"host_ip": port.host_ip} if port.host_ip else long_form
    if port.host_ip:
        address = f"[{port.host_ip}]" if ":" in port.host_ip else port.host_ip
        return f"{address}:{published}:{target}{udp}"
    return f"{published}:{target}{udp}" if published else f"{target}{udp}"


def _settings(value: Any) -> Any:
    """Convert a value to JSON, including the fields that have their default values."""
    if isinstance(value, HostPort):
        return msgspec.to_builtins(value) | {"mode": value.mode}
    if isinstance(value, tuple):
        return [_settings(item) if isinstance(item, HostPort) else msgspec.to_builtins(item) for item in value]
    if isinstance(value, msgspec.Struct):
        return {name: _settings(getattr(value, name)) for name in value.__struct_fields__}
    if isinstance(value, dict):
        return {name: _settings(item) for name, item in value.items()}
    return msgspec.to_builtins(value)


def _missing(wanted: Mapping[str, Any], found: Mapping[str, Any]) -> dict[str, Any]:
    """Return what has to be added to `found` to get the wanted settings."""
    missing = {}
    for name, value in wanted.items():
        known = found.get(name)
        if value != known:
            missing[name] = _missing(value, known) if isinstance(value, dict) and isinstance(known, dict) else value
    return missing


def _with_dollars(value: Any) -> Any:
    """Double each dollar sign, because the reader replaces variables."""
    if isinstance(value, dict):
        return {key: _with_dollars(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_with_dollars(item) for item in value]
    return value.replace("$", "$$") if isinstance(value, str) else value
