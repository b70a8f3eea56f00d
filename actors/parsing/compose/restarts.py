"""The restart policy of services whose document has none.

Compose restarts none of them. That is right for a service that only prepares something, but a crashed server would
stay down until somebody notices.
"""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ...state.specs.databases.files import is_database_server
from ...state.specs.service import ServiceSpec
from .extensions import OURS


def restart_servers(specs: Mapping[str, ServiceSpec], given: Mapping[str, Mapping[str, Any]]) -> dict[str, ServiceSpec]:
    """Give services without a restart policy `on-failure` if they expect clients, or if other services in the document
    need them.

    `given` has their keys in the document. A service with `deploy` is restarted too, as in Swarm.
    """
    needed = {name for spec in specs.values() for name, until in spec.depends_on.items() if until != "completed"}
    completed = dict(specs)
    for name, spec in specs.items():
        if not _has_policy(given[name]) and (serves(spec) or name in needed or given[name].get("deploy")):
            completed[name] = replace(spec, restart=replace(spec.restart, condition="on-failure"))
    return completed


def list_unrepeatable(specs: Mapping[str, ServiceSpec], given: Mapping[str, Mapping[str, Any]]) -> tuple[str, ...]:
    """List the one-off tasks that ask for no restart. If a reboot interrupts one, a second run could repeat half of its
    work. Everything else that was running starts again."""
    needed = {name for spec in specs.values() for name in spec.depends_on}
    names = []
    for name, spec in specs.items():
        is_server = serves(spec) or name in needed or is_database_server(spec)
        if _has_policy(given[name]) and spec.restart.condition == "none" and not is_server:
            names.append(name)
    return tuple(names)


def is_only_needed(spec: ServiceSpec, given: Mapping[str, Any]) -> bool:
    """Check whether an inferred restart policy has no other reason than that other services need this one."""
    return not (serves(spec) or given.get("deploy") or is_database_server(spec))


def serves(spec: ServiceSpec) -> bool:
    """Check whether a finished spec expects clients, whichever keys of the document it came from."""
    labels = spec.container_labels
    has_route = labels.get("traefik.enable") != "false" and any(name.startswith("traefik.") for name in labels)
    return bool(spec.ports or spec.domains or spec.expose or spec.healthcheck or has_route)


def _has_policy(service: Mapping[str, Any]) -> bool:
    in_deploy = (service.get("deploy") or {}).get("restart_policy")
    in_ours = (service.get(OURS) or {}).get("restart") or {}
    return service.get("restart") is not None or in_deploy is not None or "condition" in in_ours
