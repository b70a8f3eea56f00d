"""Ties services to the host whose files or permissions they use. The server keeps ties in later deployments."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..state.specs.service import ServiceSpec
from .needs import Need


def spans_hosts(service: Any) -> bool:
    """Check whether a service of a Compose document has replicas on several hosts in any case."""
    match service:
        case {"deploy": {"mode": "global" | "global-job"}}:
            return True
        case {"x-raftyard": {"standbys": count}}:
            return bool(count)
    return False


def tie_service(service: dict[str, Any], nodes: Sequence[str]) -> None:
    """Tie a valid service of a Compose document to these nodes, or end its tie if there are none."""
    add_fields(service, {}, tied_to=[*nodes])


def constrain_service(service: dict[str, Any], nodes: Sequence[str]) -> None:
    """Restrict a valid service of a Compose document to these nodes, for this deployment only."""
    ours, theirs = ((service.get(key) or {}).get("placement") or {} for key in ("x-raftyard", "deploy"))
    constraints = ours.get("constraints", theirs.get("constraints")) or ()
    add_fields(service, {}, constraints=[*constraints, f"node.name in ({','.join(nodes)})"])


def add_fields(service: dict[str, Any], fields: Mapping[str, Any], **placement: Any) -> None:
    """Set fields of the spec and of its placement below `x-raftyard`. A key `deploy` would change the default restart
    policy. YAML's anchors may share the parts of a service with others, so these are copied."""
    ours = service["x-raftyard"] = {**(service.get("x-raftyard") or {}), **fields}
    if placement:
        ours["placement"] = (ours.get("placement") or {}) | placement


def find_tied_services(specs: Mapping[str, ServiceSpec], needs: list[Need], relative: Mapping[str, str]) -> list[str]:
    """List the services that have to stay on the host where they were deployed."""
    permitted = {name for need in needs for name in need.services}
    return [name for name, spec in specs.items() if _must_stay(spec, relative, needs_permission=name in permitted)]


def _must_stay(spec: ServiceSpec, relative: Mapping[str, str], *, needs_permission: bool) -> bool:
    """Check whether a service needs a tie. Writable directories that the settings allow keep their replicas anyway, and
    can move. Where the user has chosen the nodes, absolute paths mean theirs."""
    if spec.is_global or spec.standbys or spec.placement.tied_to is not None:
        return False
    mounts = [mount for mount in spec.volumes if mount.source in relative and not mount.anywhere]
    if needs_permission:
        return bool(mounts) or not spec.placement.constraints
    return any(mount.read_only for mount in mounts)
