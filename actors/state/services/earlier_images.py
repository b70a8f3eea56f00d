"""The images of a service's earlier versions, so that a rollback gets the image that its version had."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING

from ..rules import Rules
from ..specs.service import ServiceSpec
from ..tables.services import Service

if TYPE_CHECKING:
    from ..tables.cluster_tables import ClusterTables


def remember_image(service: Service, rules: int) -> None:
    """Record the image of the current version. Must be called before the next version begins."""
    if rules >= Rules.VERSIONS_KEEP_IMAGES and (image := dict(service.images).get(service.next_template)):
        earlier = dict(service.earlier)
        kept = [known for known in service.earlier_images if known[0] in earlier]
        service.earlier_images = (*kept, (service.version, image))


def list_rollback_builds(tables: ClusterTables, known_local: Collection[str]) -> list[str]:
    """List the images that a rollback of a service or a stack can need, and that no registry may have."""
    targets = _rollback_targets(tables)
    return [image for image, spec in targets if image in known_local or may_be_local_image(image, spec)]


def may_be_local_image(pinned: str, spec: ServiceSpec) -> bool:
    """Check whether no registry may have a pinned image. Builds can have a digest, but always set `force_update`."""
    return bool(pinned) and (pinned.startswith("sha256:") or bool(spec.force_update) or spec.pull_policy == "never")


def _rollback_targets(tables: ClusterTables) -> Iterator[tuple[str, ServiceSpec]]:
    for service in tables.services:
        if service.earlier_images:
            images = dict(service.earlier_images)
            yield from ((images.get(version, ""), spec) for version, spec in service.earlier)
        if service.previous is not None:
            yield dict(service.images).get(service.previous[0], ""), service.previous[1]
    for deployment in tables.previous_deployments.values():
        yield from ((definition.image, definition.spec) for definition in deployment.definitions)
