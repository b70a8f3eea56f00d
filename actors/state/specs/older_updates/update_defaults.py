"""How services were replaced before `Rules.REPLACEMENTS_ARE_RECORDED`, when `apply` derived that from their specs.

These predicates give old log entries their meaning, so they must never change. They also hold in clusters with older
hosts, and for an update that was in progress during the upgrade. Today's rules are in `scheduling/replacement.py`.
"""

from typing import Protocol

from msgspec.structs import replace

from ..replacements import CAUTIOUS, Order, Replacement
from ..service import ServiceSpec, UpdatePolicy, has_docker_networks, tidied
from ..volumes import (
    Owner,
    has_anonymous_volumes,
    is_exclusive,
    is_written_alone,
    volumes_of,
    written_mounts,
)


class Updated(Protocol):
    """A service of the state."""

    @property
    def spec(self) -> ServiceSpec: ...
    @property
    def owner(self) -> Owner: ...
    @property
    def like_compose(self) -> bool: ...
    @property
    def is_joined(self) -> bool: ...


def derive_replacement(service: Updated) -> Replacement:
    """Express the older rules as the value that newer entries carry."""
    spec, why = service.spec, _why_no_canary(service)
    has_canary = service.like_compose and not why
    is_reversible = has_canary or _is_undone_without_canary(service)
    order = _derive_order(service, spec.update, has_canary=has_canary)
    return Replacement(
        order=order,
        rollback_order=_derive_order(service, spec.rollback, has_canary=has_canary),
        on_failure=spec.update.failure_action or ("rollback" if is_reversible else "pause"),
        has_canary=has_canary,
        is_reversible=is_reversible,
        why_stops_first=(why or CAUTIOUS.why_stops_first) if order == "stop-first" else "",
        runs_once=bool(why_runs_once(spec, service.owner)),
        hands_over_data=order == "stop-first" and _has_data(service),
    )


def _derive_order(service: Updated, policy: UpdatePolicy, *, has_canary: bool) -> Order:
    spec, owner = service.spec, service.owner
    is_wanted = spec.starts_first(policy) or (has_canary and not policy.order)
    return "start-first" if is_wanted and not is_exclusive(spec, owner, volumes_of(spec, owner)) else "stop-first"


def _why_no_canary(service: Updated) -> str:
    """Say why a service of such a stack does not start its new replicas first by default. Empty if it does."""
    spec = service.spec
    if why := why_runs_once(spec, service.owner):
        return why
    if service.is_joined:
        return "another service runs in its network or namespace"
    if spec.update.order == "stop-first":
        return "its update_config says stop-first"
    if has_docker_networks(spec) and not spec.update.order:
        return "it was taken over from Docker Compose, and its update_config does not say start-first"
    return "" if spec.update.order or spec.ports else "it has no domain or published port"


def _is_undone_without_canary(service: Updated) -> bool:
    """Check whether a service without a canary still returns to its previous version if the new one fails."""
    spec = service.spec
    if not service.like_compose:
        return False
    # An old program may damage what a new one has migrated. Whoever asks for stop-first may have the same reason.
    return not (spec.is_job or _has_data(service) or spec.update.order == "stop-first")


def _has_data(service: Updated) -> bool:
    spec = service.spec
    return bool(spec.standbys or spec.cluster or written_mounts(spec) or has_anonymous_volumes(spec, service.owner))


def why_runs_once(spec: ServiceSpec, owner: Owner) -> str:
    """Say why a replica cannot run beside the one that it replaces. Empty if it can."""
    if spec.mode != "replicated" or spec.cluster is not None:
        return "it has one replica on each node" if spec.is_global else "its replicas are counted"
    if is_exclusive(spec, owner, volumes_of(spec, owner)):
        mount = next((mount for mount in spec.volumes if is_written_alone(mount)), None)
        if mount is None:
            return "it writes to a volume that its image declares"
        return f"it writes to the {'directory' if mount.type == 'bind' else 'volume'} {mount.source or mount.target}"
    if spec.network_mode not in ("", "none", "bridge"):
        return f"it uses the network of {'its host' if spec.network_mode == 'host' else 'another container'}"
    if port := next((port for port in spec.ports if port.mode == "host" and port.published), None):
        return f"it has port {port.published} of its host"
    if any(network.ipv4_address or network.ipv6_address for network in spec.networks.values()):
        return "it has a fixed address"
    if spec.container_name or (spec.hostname and spec.replicas == 1 and "{{" not in spec.hostname):
        return f"it has the fixed name {spec.container_name or spec.hostname}"
    if spec.devices and spec.replicas == 1:
        return f"it uses the device {spec.devices[0].partition(':')[0]}"
    return ""


def without_stated_defaults(spec: ServiceSpec) -> ServiceSpec:
    """Return a spec as older rules read it. For them, it makes no difference whether it states their defaults."""
    update, rollback = _without_defaults(spec.update), _without_defaults(spec.rollback)
    is_same = (update, rollback) == (spec.update, spec.rollback)
    return spec if is_same else tidied(replace(spec, update=update, rollback=rollback))


def _without_defaults(policy: UpdatePolicy) -> UpdatePolicy:
    policy = replace(policy, order="") if policy.order == "stop-first" else policy
    return replace(policy, failure_action="") if policy.failure_action == "pause" else policy
