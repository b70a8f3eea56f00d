"""Merges Compose files by the rules of Docker Compose.

Mappings are merged, lists are appended, and other values are replaced. `_RULES` has the exceptions. Invalid values
replace earlier ones, and are refused when the result is read.
"""

import posixpath
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

Path = tuple[str | int, ...]
Rule = Callable[[Any, Any, Path], Any]
"""Merges an earlier and a later value at a path."""


def merge_files(earlier: Any, later: Any, replaced: Sequence[Path] = ()) -> Any:
    """Merge two files without modifying either. `replaced` are the paths at which the later file has `!reset` or
    `!override`."""
    return _merge_values(_without_paths(earlier, replaced), later, ())


def _without_paths(value: Any, paths: Sequence[Path]) -> Any:
    if not isinstance(value, dict) or not paths:
        return value
    below: dict[str | int, list[Path]] = {}
    for path in filter(None, paths):
        below.setdefault(path[0], []).append(path[1:])
    kept = [key for key in value if () not in below.get(key, ())]
    return {key: _without_paths(value[key], below.get(key, ())) for key in kept}


def _merge_values(earlier: Any, later: Any, path: Path) -> Any:
    # The second part of a path is the name of a service, network or volume.
    keys = (*path[:1], *path[2:])
    rule = _RULES.get(keys) or _RULES.get((*keys[:2], "*", *keys[3:]) if len(keys) > 2 else ())
    if rule is _replace_value or earlier is None:
        return later
    return earlier if later is None else (rule or _merge_plainly)(earlier, later, path)


def _merge_plainly(earlier: Any, later: Any, path: Path) -> Any:
    if isinstance(earlier, dict) and isinstance(later, dict):
        return earlier | {key: _merge_values(earlier.get(key), item, (*path, key)) for key, item in later.items()}
    return earlier + later if isinstance(earlier, list) and isinstance(later, list) else later


def _replace_value(earlier: Any, later: Any, path: Path) -> Any:
    return later


def _merge_pairs(earlier: Any, later: Any, path: Path) -> Any:
    earlier, later = as_mapping(earlier), as_mapping(later)
    return earlier | later if isinstance(earlier, dict) and isinstance(later, dict) else later


def as_mapping(pairs: Any) -> Any:
    """Convert a list of `NAME=value` to a mapping, in which a name without a value has None."""
    if not isinstance(pairs, list) or not all(isinstance(pair, str) and pair.partition("=")[0] for pair in pairs):
        return pairs
    return {name: value if equals else None for name, equals, value in (pair.partition("=") for pair in pairs)}


def _merge_names(default: Any, earlier: Any, later: Any, path: Path) -> Any:
    """Merge mappings that may also be lists of their keys."""
    both = [dict.fromkeys(map(str, names), default) if isinstance(names, list) else names for names in (earlier, later)]
    return _merge_plainly(both[0], both[1], path)


def _merge_build(earlier: Any, later: Any, path: Path) -> Any:
    both = [{"context": build} if isinstance(build, str) else build for build in (earlier, later)]
    return _merge_plainly(both[0], both[1], path)


def _merge_logging(earlier: Any, later: Any, path: Path) -> Any:
    match earlier, later:
        case {"driver": old}, {"driver": new} if old != new:
            return later
    return _merge_plainly(earlier, later, path)


def _merge_hosts(earlier: Any, later: Any, path: Path) -> Any:
    return _merge_unique(str, _list_hosts(earlier), _list_hosts(later), path)


def _list_hosts(hosts: Any) -> Any:
    if not isinstance(hosts, dict):
        return hosts
    return [f"{name}={address}" for name, given in hosts.items() for address in _as_list(given)]


def _merge_subnets(earlier: Any, later: Any, path: Path) -> Any:
    """Keep only the later subnets, with their earlier settings."""
    if not all(isinstance(pool, dict) for pool in (*_as_list(earlier), *_as_list(later))):
        return later
    known = {str(pool.get("subnet")): pool for pool in _as_list(earlier)}
    return [_merge_plainly(known.get(str(pool.get("subnet"))), pool, path) for pool in _as_list(later)]


def _merge_unique(identify: Callable[[Any], Hashable], earlier: Any, later: Any, path: Path) -> Any:
    """Append the later list to the earlier one. A later entry replaces an earlier one for which `identify` returns the
    same key."""
    if isinstance(later, dict):
        return later
    return list({identify(entry): entry for entry in (*_as_list(earlier), *_as_list(later))}.values())


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _identify_mount(entry: Any) -> str:
    if isinstance(entry, dict):
        return posixpath.normpath(str(entry.get("target") or entry.get("source")))
    parts = str(entry).split(":")
    return posixpath.normpath(next((part for part in parts[1:] if part.startswith("/")), parts[0]))


def _identify_file(folder: str, entry: Any) -> str:
    name = (entry.get("target") or entry.get("source")) if isinstance(entry, dict) else entry
    return posixpath.join(folder, str(name))


def _identify_port(entry: Any) -> tuple[str, ...]:
    if isinstance(entry, dict):
        address, published, target, protocol = map(entry.get, ("host_ip", "published", "target", "protocol"))
    else:
        numbers, _, protocol = str(entry).partition("/")
        address, published, target = ["", "", *numbers.rsplit(":", 2)][-3:]
    return str(address or "0.0.0.0").strip("[]"), str(published or ""), str(target), str(protocol or "tcp")


_OF_SERVICES: dict[str, Rule] = {
    **dict.fromkeys(("command", "entrypoint", "healthcheck.test", "ulimits.*"), _replace_value),
    **dict.fromkeys(("environment", "labels", "annotations", "sysctls", "deploy.labels"), _merge_pairs),
    **dict.fromkeys(("build.args", "build.labels", "build.additional_contexts"), _merge_pairs),
    **dict.fromkeys(("extra_hosts", "build.extra_hosts"), _merge_hosts),
    **dict.fromkeys(("volumes", "devices"), partial(_merge_unique, _identify_mount)),
    **dict.fromkeys(
        "cap_add cap_drop dns dns_opt dns_search expose links networks.*.aliases profiles tmpfs".split(),
        partial(_merge_unique, str),
    ),
    "build": _merge_build,
    "configs": partial(_merge_unique, partial(_identify_file, "/")),
    "depends_on": partial(_merge_names, {"condition": "service_started", "required": True}),
    "logging": _merge_logging,
    "networks": partial(_merge_names, None),
    "ports": partial(_merge_unique, _identify_port),
    "secrets": partial(_merge_unique, partial(_identify_file, "/run/secrets")),
}
_RULES: dict[Path, Rule] = {
    **{("services", *key.split(".")): rule for key, rule in _OF_SERVICES.items()},
    ("networks", "ipam", "config"): _merge_subnets,
    ("networks", "labels"): _merge_pairs,
    ("volumes", "labels"): _merge_pairs,
}
