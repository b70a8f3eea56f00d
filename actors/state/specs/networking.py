"""Records which parts of Docker's networking a stack uses, after a takeover or `docker_networks: true`.

Other stacks have no such record. It outlasts the services, so that no port is newly exposed when the stack is deployed
again. These functions decide what log entries mean, so a change needs new rules (`state/rules.py`).
"""

from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from .port_publishers import StackDefaults
from .service import ServiceSpec, has_docker_networks
from .taken_over import find_network_nodes, find_nodes, leaves_docker_networks


class StackNetworking(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Docker publishes the stack's ports by default, on the host with these `nodes`. Its file is read as Compose reads
    it: with Docker's bridge and both addresses of a port, and without domains from Traefik labels."""

    nodes: tuple[str, ...]
    docker_networks: bool = False
    older_domains: tuple[str, ...] = ()
    """The domains from before there was a record, which may come from labels."""
    outside_bridge: tuple[str, ...] = ()
    """The services from that time that are not in Docker's bridge, although their file may ask for it."""


class KnownJob(msgspec.Struct, frozen=True, kw_only=True):
    """A service that runs to completion. `inputs` is `Service.inputs`."""

    inputs: str = ""
    is_completed: bool = False
    ended_ms: int | None = None
    """When its last run ended, in milliseconds since 1970. None while it runs, and 0 if it has never run."""
    deployed_ms: int = 0
    """When it was last deployed, likewise. 0 if that is unknown."""


class KnownStack(msgspec.Struct, frozen=True, kw_only=True):
    """All that a deployment depends on, beside its file. `removed` has the oldest first."""

    networking: StackNetworking | None = None
    services: dict[str, ServiceSpec] = {}
    removed: dict[str, ServiceSpec] = {}
    stores_networking: bool = True
    """False under rules 17, which only have the specs."""
    jobs: dict[str, KnownJob] = {}
    """Only the leader's answer has them, because only the leader knows the time of day."""

    def last_spec(self, name: str) -> ServiceSpec | None:
        return self.services.get(name) or self.removed.get(name)

    def before_deploying(self, specs: Mapping[str, ServiceSpec]) -> KnownStack:
        """Forget the removed services if these specs name their host, as the specs of a takeover or a rollback do."""
        return replace(self, removed={}) if find_nodes(specs.values()) else self


def decide_networking(known: KnownStack, specs: Mapping[str, ServiceSpec]) -> StackNetworking | None:
    """Return the record after a deployment. Only a stack without services can get Docker's networks."""
    requested = find_nodes(specs.values())
    if known.networking is None and not requested:
        return None
    stored = known.networking or StackNetworking(nodes=requested)
    has_networks = stored.docker_networks
    if requested and not known.services:
        has_networks = all(map(has_docker_networks, specs.values()))
    keeps_networks = has_networks and not leaves_docker_networks(specs)
    return replace(stored, nodes=requested or stored.nodes, docker_networks=keeps_networks)


def decide_defaults(known: KnownStack, specs: Mapping[str, ServiceSpec]) -> StackDefaults:
    """Return what the stack gives each service of a deployment."""
    if not known.stores_networking:
        return StackDefaults(network_nodes=find_network_nodes(specs, _list_newest(known)))
    networking = decide_networking(known, specs)
    if networking is None:
        return StackDefaults(network_nodes=())
    network_nodes = networking.nodes if networking.docker_networks else ()
    return StackDefaults(network_nodes=network_nodes, port_nodes=networking.nodes)


def derive_networking(known: KnownStack) -> StackNetworking | None:
    """Make the record of a stack that was taken over under rules 17."""
    nodes = find_nodes([*known.services.values(), *reversed(known.removed.values())])
    if not nodes:
        return None
    specs = known.removed | known.services
    return StackNetworking(
        nodes=nodes,
        docker_networks=all(map(has_docker_networks, _list_newest(known))),
        older_domains=tuple(sorted({domain.name for spec in specs.values() for domain in spec.domains})),
        outside_bridge=tuple(sorted([name for name, spec in specs.items() if not spec.network_mode])),
    )


def _list_newest(known: KnownStack) -> list[ServiceSpec]:
    """List the existing services, or else the removed ones. Removed services come second, because they may be from
    before the stack left Docker's networks."""
    return [*known.services.values()] or [*known.removed.values()][-1:]
