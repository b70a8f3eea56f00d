"""Gives restored services the permissions and host ties that they had on their former hosts, now for the new host."""

import os
from collections.abc import Iterator
from pathlib import Path

from msgspec.structs import replace

from raftyard.actors.projects.needs import Need, find_needs
from raftyard.actors.projects.server_host import ServerHost
from raftyard.actors.runtimes.containers.access.mount_rules import SOCKETS
from raftyard.actors.runtimes.permissions import Permission, Policy
from raftyard.actors.state import ClusterState
from raftyard.actors.state.recovery import rewrite_specs
from raftyard.actors.state.specs import constraints
from raftyard.actors.state.specs.directories import contains
from raftyard.actors.state.specs.guarded_ports import with_guarded
from raftyard.actors.state.specs.service import ServiceSpec, on_nodes
from raftyard.actors.state.specs.taken_over import with_taken_over
from raftyard.actors.state.specs.ties import tie_of, with_tie
from raftyard.actors.state.tables import exit_history
from raftyard.actors.state.tables.services import Service
from raftyard.actors.state.values.task_states import TaskState
from raftyard.server.settings import load

_IDENTITIES = ("node.name", "node.id", "node.hostname", "node.ip")


def tie_to_new_host(state: ClusterState) -> None:
    """Point ties, takeovers, guarded ports, and constraints that select particular machines at the nodes that remain
    after the restore."""
    names = tuple([node.name for node in state.nodes()])
    stacks = state.networking_table()
    for stack, networking in stacks.items():
        stacks[stack] = replace(networking, nodes=names)

    def move_here(spec: ServiceSpec) -> ServiceSpec:
        if tie_of(spec):
            spec = with_tie(spec, names, as_label=spec.placement.tied_to is None)
        if spec.placement.taken_over:
            spec = with_taken_over(spec, replace(spec.placement.taken_over, nodes=names))
        if spec.placement.guarded:
            spec = with_guarded(spec, replace(spec.placement.guarded, nodes=names))
        rules = [on_nodes(names) if _selects_machine(rule) else rule for rule in spec.placement.constraints]
        return replace(spec, placement=replace(spec.placement, constraints=tuple(rules)))

    rewrite_specs(state, move_here)


def _selects_machine(rule: str) -> bool:
    constraint = constraints.parse(rule)
    return constraint.attribute in _IDENTITIES and constraint.operator in ("==", "in")


def find_former_permissions(
    cluster_key: str, original: ClusterState, restored: ClusterState, settings: dict[str, str]
) -> Iterator[Need]:
    """Yield the permissions that the restored stacks get back. Each former host had its own file of permissions, so the
    only proof that a service had its permissions is that it has run. A service that was refused gets none."""
    allowed = load(Path(os.devnull), settings)
    policy = Policy(
        mounts=allowed.allow_mounts, privileged=allowed.allow_privileged, engine_socket=allowed.allow_engine_socket
    )
    host = ServerHost(cluster=cluster_key, policy=policy)
    proven = {service.name for service in original.service_table() if _has_run(original, service)}
    services = [service for service in restored.service_table() if service.stack and service.name in proven]
    for stack in dict.fromkeys([service.stack for service in services]):
        specs = {service.name: service.spec for service in services if service.stack == stack}
        yield from [need for need in find_needs(host, stack, specs, {}) if _means_the_same(need.permission, restored)]


def _has_run(state: ClusterState, service: Service) -> bool:
    ended = exit_history.newest(service.history, exit_history.KEPT)
    has_completed = any((task.version, task.state) == (service.next_template, TaskState.COMPLETE) for task in ended)
    return has_completed or bool(state.desired_tasks(service.name).of_version(service.next_template).running())


def _means_the_same(permission: Permission, state: ClusterState) -> bool:
    """Check whether a permission grants the same access on this machine. A symbolic link here may point anywhere, and
    in place of a missing file the engine would create an empty directory."""
    if permission.kind == "privilege" or permission.name.removeprefix("/var") in SOCKETS:
        return True
    is_awaited = any(contains(name, permission.name) for name in state.volume_table().places)
    return permission.path == permission.name and (is_awaited or os.path.exists(permission.path))
