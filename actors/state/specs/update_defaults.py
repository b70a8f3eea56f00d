"""How the services of stacks that `raftyard up` deploys are updated if their files do not say.

A service that gets requests and can run twice has a canary: its first new replica runs beside the old ones, and is
removed if it fails. The others stop first, and are rolled back unless they have data. These functions decide what log
entries mean, so a change needs new rules (`state/rules.py`).
"""

from __future__ import annotations

from typing import Protocol

from msgspec.structs import replace

from .service import ServiceSpec, UpdatePolicy, has_docker_networks, tidied
from .volumes import Owner, has_anonymous_volumes, is_exclusive, is_written_alone, volumes_of, written_mounts


class Updated(Protocol):
    """A service of the state, or its record."""

    @property
    def spec(self) -> ServiceSpec: ...
    @property
    def owner(self) -> Owner: ...
    @property
    def like_compose(self) -> bool: ...
    @property
    def is_joined(self) -> bool: ...


def has_canary(service: Updated) -> bool:
    """Check whether a service gets the defaults of this file."""
    return service.like_compose and not why_no_canary(service)


def why_no_canary(service: Updated) -> str:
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


def is_undone_without_canary(service: Updated) -> bool:
    """Check whether a service stops first, and still returns to its previous version if the new one fails."""
    spec = service.spec
    if not service.like_compose or has_canary(service):
        return False
    # An old program may damage what a new one has migrated. Whoever asks for stop-first may have the same reason.
    has_data = spec.standbys or spec.cluster or written_mounts(spec) or has_anonymous_volumes(spec, service.owner)
    return not (spec.is_job or has_data or spec.update.order == "stop-first")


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


def list_joined(spec: ServiceSpec) -> list[str]:
    """List the services in whose network or other namespaces the replicas run."""
    modes = spec.network_mode, spec.engine_options.ipc_of, spec.engine_options.pid_of
    return [mode.removeprefix("service:") for mode in modes if mode.startswith("service:")]


def update_policy(service: Updated, *, previous_ran: bool = True) -> UpdatePolicy:
    """Return the policy for updates, with these defaults. It is no use to return to a version that was not running."""
    policy = service.spec.update
    if not has_canary(service):
        return policy
    action = policy.failure_action or ("rollback" if previous_ran else "pause")
    return replace(policy, order="start-first", failure_action=action)


def rollback_policy(service: Updated) -> UpdatePolicy:
    """Return the policy for rollbacks, with these defaults."""
    policy = service.spec.rollback
    return replace(policy, order="start-first") if not policy.order and has_canary(service) else policy


def without_stated_defaults(spec: ServiceSpec) -> ServiceSpec:
    """Return a spec as older hosts read it. For them, it makes no difference whether it states their defaults."""
    update, rollback = _without_defaults(spec.update), _without_defaults(spec.rollback)
    is_same = (update, rollback) == (spec.update, spec.rollback)
    return spec if is_same else tidied(replace(spec, update=update, rollback=rollback))


def _without_defaults(policy: UpdatePolicy) -> UpdatePolicy:
    policy = replace(policy, order="") if policy.order == "stop-first" else policy
    return replace(policy, failure_action="") if policy.failure_action == "pause" else policy
