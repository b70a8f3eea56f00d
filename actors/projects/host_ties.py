"""Ties services to the host whose files or permissions they use. The server keeps ties in later deployments."""

from collections.abc import Mapping, Sequence
from typing import Any

from ..state.specs.service import ServiceSpec
from .needs import Need


def spans_hosts(service: Any) -> bool:
    """Check whether a service of a Compose document is meant to run on several hosts: it is global, or has standbys."""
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
    """Set fields of the spec and of its placement under `x-raftyard`.

    They do not go under `deploy`, because adding that key would change the default restart policy. The mappings are
    copied, because YAML anchors may share them with other services."""
    ours = service["x-raftyard"] = {**(service.get("x-raftyard") or {}), **fields}
    if placement:
        ours["placement"] = (ours.get("placement") or {}) | placement


def find_tied_services(specs: Mapping[str, ServiceSpec], needs: list[Need], relative: Mapping[str, str]) -> list[str]:
    """List the services that have to stay on the host where they were deployed."""
    permitted = {name for need in needs for name in need.services}
    return [name for name, spec in specs.items() if _must_stay(spec, relative, needs_permission=name in permitted)]


def _must_stay(spec: ServiceSpec, relative: Mapping[str, str], *, needs_permission: bool) -> bool:
    """Check whether a service has to be tied to this host.

    A writable directory that the settings allow needs no tie: it already holds its replicas in place, and can be moved.
    If the user has chosen the nodes, absolute paths refer to those nodes."""
    if spec.is_global or spec.standbys or spec.placement.tied_to is not None:
        return False
    mounts = [mount for mount in spec.volumes if mount.source in relative and not mount.anywhere]
    if needs_permission:
        return bool(mounts) or not spec.placement.constraints
    return any(mount.read_only for mount in mounts)
