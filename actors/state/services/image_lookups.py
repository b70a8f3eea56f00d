"""Looks for newer images with the same name. A deployment asks nodes which image the name refers to now, and a
different image than before starts an update.

Only the first answer with a different image counts, so that all replicas of a version run the same one. A registry
gives all nodes the same answer. If only the machines' local images are checked, any one of them may have received a
newer image.
"""

from collections.abc import Iterable

import msgspec

from ..rules import Rules
from ..specs.service import ServiceSpec, runtime_of
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..tables.versions import pinned_image, remember_image
from ..values.changes import Change
from ..values.commands import Pin
from ..values.records import ImageLookup, Lookup, Template
from . import updates
from .kept_images import list_brought, list_rejected, record_brought
from .like_compose import tell_hosts
from .pre_start import renew_together

MOST_ASKED = 3
"""How many nodes are asked if the service runs on none, for example because it is a job that has finished."""


def is_local_image(pinned: str, spec: ServiceSpec) -> bool:
    """Check whether no registry supplies a service's image. An image without a digest is pinned by its ID."""
    return pinned.startswith("sha256:") or spec.pull_policy == "never"


def begin(tables: ClusterTables, change: Change, service: Service, *, pulls: bool) -> bool:
    """Start looking for a newer image of a deployed service. With `pulls`, ask the registry regardless of the service's
    `pull_policy`. Returns whether there is anything to do."""
    service.lookup, service.pulls = None, 0
    spec, since_ms = service.spec, service.deployed_ms
    if tables.rules >= Rules.EDITS_KEEP_IMAGES:
        service.deployed_ms = change.at_ms
    if tables.rules < Rules.IMAGES_ARE_LOOKED_UP or not spec.image or "sha256:" in spec.image:
        return False
    if not service.next_image:
        # The first node that needs the image looks for it anyway.
        if pulls:
            service.pulls = service.next_template
            change.touch(tables.replicas_of(service).node_numbers())
        return pulls
    nodes = _nodes(tables, service)
    if not nodes:
        return False
    service.lookup = Lookup(index=change.index, nodes=nodes, pulls=pulls, since_ms=since_ms)
    change.touch(list(nodes))
    return True


def _nodes(tables: ClusterTables, service: Service) -> tuple[int, ...]:
    """The nodes to ask: those on which it runs, or a few on which it could."""
    ready = tables.nodes.among(tables.nodes.ready & ~tables.nodes.with_health("broken"))
    fit = [node.number for node in ready if runtime_of(service.spec, node.runtimes) == "container"]
    here = tables.replicas_of(service).node_numbers()
    return tuple([number for number in fit if number in here] or fit[:MOST_ASKED])


def take_answer(tables: ClusterTables, change: Change, node: int, answer: Pin) -> bool:
    """Record which image a node has found for the name. Returns whether the answer was still awaited."""
    service = tables.services.all.get(answer.number)
    lookup = None if service is None else service.lookup
    if service is None or lookup is None or lookup.index != answer.lookup or node not in lookup.nodes:
        return False
    _wake_waiting_hosts(tables, change, service)
    if answer.image and answer.image != service.next_image:
        service.lookup = None
        record_brought(service, service.spec.image, answer.image, tables.rules)
        is_exact = tables.rules >= Rules.BUILDS_ARE_EXACT
        # A version from an earlier deployment keeps its image, even if it has never run.
        if _is_awaited(service) and (service.updated_index >= lookup.index or not is_exact):
            service.kept_image = service.next_template, answer.image
            if is_exact and not tables.replicas_of(service).of_version(service.next_template):
                # No host is about to pin it, but its release has to know it.
                change.emit("image-pinned", service=service.name, version=service.version, image=answer.image)
            return True
        change.touch(list(lookup.nodes))
        replace_image(tables, change, service, answer.image)
        return True
    asks_registry = lookup.pulls or service.spec.pull_policy == "always"
    if answer.image and asks_registry:
        service.lookup = None
        change.touch(list(lookup.nodes))
    else:
        _without(service, change, node, answer.problem)
    return True


def _is_awaited(service: Service) -> bool:
    """Check whether the replicas of an edited service wait for its lookup, so that they are only replaced once."""
    return service.kept_image[0] == service.next_template and not pinned_image(service)


def _wake_waiting_hosts(tables: ClusterTables, change: Change, service: Service) -> None:
    if _is_awaited(service):
        tell_hosts(tables, change)


def replace_image(tables: ClusterTables, change: Change, service: Service, image: str) -> None:
    """Update a service to another image with the same name."""
    if service.spec.is_cron:
        remember_image(service, tables.rules)
        service.renew(change.index, image)
    else:
        updates.renew(service, change, tables, image)
    change.emit("image-pinned", service=service.name, version=service.version, image=image)
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)
    renew_together(tables, change, [service])


def _without(service: Service, change: Change, node: int, problem: str) -> None:
    """Stop waiting for a node's answer. After the last node, only a problem is remembered."""
    assert service.lookup is not None
    nodes = tuple([number for number in service.lookup.nodes if number != node])
    problem = problem or service.lookup.problem
    change.touch([node])
    if nodes or problem:
        service.lookup = msgspec.structs.replace(service.lookup, nodes=nodes, problem=problem)
    else:
        service.lookup = None


def forget_node(tables: ClusterTables, change: Change, node: int) -> None:
    """Stop waiting for the answers of a node that is down, broken or removed."""
    for service in tables.services:
        if service.lookup is not None and node in service.lookup.nodes:
            _without(service, change, node, "")
            _wake_waiting_hosts(tables, change, service)


def lookups_of(services: dict[int, Service], node: int) -> tuple[ImageLookup, ...]:
    """List the image lookups that this node should carry out."""
    return tuple(
        [
            _question(service, service.lookup, services.values())
            for service in services.values()
            if service.lookup is not None and node in service.lookup.nodes
        ]
    )


def _is_retry(service: Service, lookup: Lookup, services: Iterable[Service]) -> bool:
    """Check whether a deployment that was rolled back automatically is repeated without any edit."""
    update = service.update
    if update is None or not update.is_rollback or update.restored_version is not None:
        return False
    is_edited = any(other.updated_index == lookup.index for other in services)
    return not is_edited and not service.spec.force_update  # A build is tried again by building it.


def _question(service: Service, lookup: Lookup, services: Iterable[Service]) -> ImageLookup:
    spec, pinned = service.spec, service.next_image
    # A machine that lacks the name would pull it, although no registry has a build.
    is_build = bool(spec.force_update) and pinned.startswith("sha256:") and spec.pull_policy == "missing"
    pull_policy = spec.pull_policy
    if lookup.pulls:
        pull_policy = "always"
    elif is_build:
        pull_policy = "never"
    asked = ServiceSpec(image=spec.image, pull_policy=pull_policy, engine_options=spec.engine_options)
    template = Template(
        service=service.name,
        number=service.number,
        version=service.template,
        spec=asked,
        image=pinned,
    )
    rejected = () if _is_retry(service, lookup, services) else list_rejected(service)
    return ImageLookup(
        index=lookup.index,
        template=template,
        brought=list_brought(service),
        rejected=rejected,
        since_ms=lookup.since_ms,
    )
