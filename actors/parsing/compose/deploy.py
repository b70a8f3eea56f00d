"""The number of replicas of a Compose service, its resources and placement, restarts and updates.

These are the keys under `deploy`, and those on the service with the same meaning: `scale`, `restart`, `cpus`,
`mem_limit`, `memswap_limit`, `mem_reservation`, `pids_limit` and `gpus`.
"""

from typing import Any

from ..errors import InvalidCall
from .devices import read_requests
from .notes import Draft, Notes
from .values import items, kind_of, mib, milli, number, pairs, plain, seconds, text, whole

KEYS = ("deploy", "scale", "restart", "cpus", "mem_limit", "memswap_limit", "mem_reservation", "pids_limit", "gpus")
DEPLOY = tuple(
    "mode replicas labels resources placement update_config rollback_config restart_policy endpoint_mode".split()
)
_UPDATE = ("parallelism", "delay", "failure_action", "monitor", "max_failure_ratio", "order")
_RESTART = ("condition", "delay", "max_attempts", "window")
_CONDITIONS = {"always": "any", "unless-stopped": "any", "no": "none"}
"""Compose also accepts the values of `restart` in `restart_policy`."""
_AS_DOCKER = {"delay_s": 0.1, "max_delay_s": 60.0, "reset_s": 10.0}
"""Docker restarts a container after 0.1 s, and doubles the delay each time until the container has run for 10 s."""


def read_deploy(service: dict[str, Any], draft: Draft, notes: Notes) -> None:
    """Read all `KEYS` of a service. The keys under `deploy` take precedence."""
    path = draft.path
    _limits(service, draft)
    if service.get("scale") is not None:
        draft.put("replicas", "scale", whole(service["scale"], f"{path}.scale"))
    deploy = notes.keys(service.get("deploy"), f"{path}.deploy", DEPLOY)
    for key, value in deploy.items():
        at = f"{path}.deploy.{key}"
        match key:
            case _ if value is None:
                continue
            case "mode":
                draft.put("mode", "deploy.mode", text(value, at))
            case "replicas":
                draft.put("replicas", "deploy.replicas", whole(value, at))
            case "endpoint_mode":
                draft.put("engine_options.endpoint_mode", "deploy.endpoint_mode", text(value, at))
            case "labels":
                draft.put("labels", "deploy.labels", pairs(value, at, "label=value"))
            case "resources":
                _resources(value, at, draft, notes)
            case "placement":
                _placement(value, at, draft, notes)
            case "update_config" | "rollback_config":
                _update(key, value, at, draft, notes)
    if service.get("memswap_limit") is not None:
        _swap(service["memswap_limit"], draft)
    if service.get("gpus") is not None:
        read_requests(service["gpus"], "gpus", draft, notes)
    _restart(service.get("restart"), deploy.get("restart_policy"), draft, notes)


def _limits(service: dict[str, Any], draft: Draft) -> None:
    for key, field, read in (
        ("cpus", "limits.cpu_milli", milli),
        ("mem_limit", "limits.memory_mib", mib),
        ("mem_reservation", "reservations.memory_mib", mib),
        ("pids_limit", "limits.pids", _pids),
    ):
        if service.get(key) is not None:
            draft.put(field, key, read(service[key], f"{draft.path}.{key}"))


def _swap(value: object, draft: Draft) -> None:
    """Read `memswap_limit`, the limit for memory and swap together. The memory limit must have been read first. -1
    means no limit."""
    path = f"{draft.path}.memswap_limit"
    total = -1 if value in (-1, "-1") else mib(value, path)
    if total > 0 and not 0 < (draft.get("limits.memory_mib") or 0) <= total:
        raise InvalidCall(path, "this limit includes the memory", "set a mem_limit that is not larger")
    if total:
        draft.put("limits.memory_swap_mib", "memswap_limit", total)


def _pids(value: object, path: str) -> int:
    """Read a limit of processes, where -1 means no limit."""
    return 0 if value in (-1, "-1") else whole(value, path)


def _resources(given: object, path: str, draft: Draft, notes: Notes) -> None:
    for part, keys in notes.keys(given, path, ("limits", "reservations")).items():
        at = f"{path}.{part}"
        known = ("cpus", "memory", "pids") if part == "limits" else ("cpus", "memory", "devices", "generic_resources")
        where = f"deploy.resources.{part}"
        for key, value in notes.keys(keys, at, known).items():
            match key:
                case _ if value is None:
                    continue
                case "cpus":
                    draft.put(f"{part}.cpu_milli", f"{where}.cpus", milli(value, f"{at}.cpus"))
                case "memory":
                    draft.put(f"{part}.memory_mib", f"{where}.memory", mib(value, f"{at}.memory"))
                case "pids":
                    draft.put("limits.pids", f"{where}.pids", _pids(value, f"{at}.pids"))
                case "devices":
                    read_requests(value, f"{where}.devices", draft, notes)
                case _:
                    custom = _generic(value, f"{at}.generic_resources", notes)
                    draft.put("reservations.custom", f"{where}.generic_resources", custom)


def _generic(given: object, path: str, notes: Notes) -> dict[str, int]:
    """Read generic resources, such as `[{"discrete_resource_spec": {"kind": "ssd", "value": 2}}]`."""
    found: dict[str, int] = {}
    for i, resource in enumerate(items(given, path)):
        at = f"{path}[{i}]"
        spec = notes.keys(resource, at, ("discrete_resource_spec",)).get("discrete_resource_spec")
        at += ".discrete_resource_spec"
        wanted = notes.keys(spec, at, ("kind", "value"))
        found[text(wanted.get("kind"), f"{at}.kind")] = whole(wanted.get("value"), f"{at}.value")
    return found


def _placement(given: object, path: str, draft: Draft, notes: Notes) -> None:
    known = ("constraints", "preferences", "max_replicas_per_node")
    for key, value in notes.keys(given, path, known).items():
        at, where = f"{path}.{key}", f"deploy.placement.{key}"
        match key:
            case _ if value is None:
                continue
            case "constraints":
                rules = [text(rule, f"{at}[{i}]") for i, rule in enumerate(items(value, at))]
                draft.put("placement.constraints", where, rules)
            case "preferences":
                spreads = [
                    text(notes.keys(preference, f"{at}[{i}]", ("spread",)).get("spread"), f"{at}[{i}].spread")
                    for i, preference in enumerate(items(value, at))
                ]
                draft.put("placement.preferences", where, spreads)
            case _:
                draft.put("placement.max_replicas_per_node", where, whole(value, at))


def _update(which: str, given: object, path: str, draft: Draft, notes: Notes) -> None:
    field = which.removesuffix("_config")
    for key, value in notes.keys(given, path, _UPDATE).items():
        at, where = f"{path}.{key}", f"deploy.{which}.{key}"
        match key:
            case "delay" | "monitor":
                draft.put(f"{field}.{key}_s", where, seconds(value, at))
            case "parallelism":
                draft.put(f"{field}.{key}", where, whole(value, at))
            case "max_failure_ratio":
                draft.put(f"{field}.{key}", where, number(value, at))
            case _:
                draft.put(f"{field}.{key}", where, text(value, at))


def _restart(restart: object, policy: object, draft: Draft, notes: Notes) -> None:
    """Read `deploy.restart_policy`, or otherwise `restart`. Without either, replicas that end by themselves are not
    restarted, unless they are servers (`restarts.py`)."""
    if policy is None:
        fields = _short_restart(plain(restart, f"{draft.path}.restart"), f"{draft.path}.restart")
        where = "restart"
    else:
        where = "deploy.restart_policy"
        fields = _long_restart(policy, f"{draft.path}.{where}", notes)
    if fields.get("max_attempts"):
        # The limit counts all restarts, however long the service has run in between.
        fields = {"reset_s": None} | fields
    if "delay_s" in fields:
        # A delay that the user has specified does not increase.
        fields = {"max_delay_s": None} | fields
    for field, value in (_AS_DOCKER | fields).items():
        if value is not None:
            key = field.removesuffix("_s")
            draft.put(f"restart.{field}", f"{where}.{key}" if policy is not None else where, value)


def _long_restart(policy: object, path: str, notes: Notes) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    for key, value in notes.keys(policy, path, _RESTART).items():
        at = f"{path}.{key}"
        match key:
            case _ if value is None:
                continue
            case "delay" | "window":
                fields[f"{key}_s"] = seconds(value, at)
            case "max_attempts":
                fields[key] = whole(value, at)
            case _:
                condition = text(value, at)
                fields[key] = _CONDITIONS.get(condition, condition)
    return fields


def _short_restart(restart: str, path: str) -> dict[str, Any]:
    """Read `no`, `always`, `unless-stopped`, `on-failure` or `on-failure:3`."""
    condition, colon, attempts = restart.partition(":")
    match condition:
        case "on-failure":
            most = {"max_attempts": whole(attempts, path)} if colon else {}
            return {"condition": "on-failure"} | most
        case "always":
            return {"condition": "any"}
        case "unless-stopped":
            return {"condition": "any", "unless_stopped": True}
        case "" | "no" | "false":
            return {"condition": "none"}
    hint = "use no, always, unless-stopped, on-failure or on-failure:3"
    raise InvalidCall(path, f"{kind_of(restart)} is not a valid restart policy", hint)
