"""Keeps the image of a service unchanged until the user supplies a new one.

A tag can refer to different images on different hosts, and a rollback does not move it. An edited service therefore
keeps its image, unless the deployment's lookup (`image_lookups.py`) finds a new one. A host still pins the kept image,
because it also reports which of the image's volumes the new spec leaves anonymous.

A build is kept in the same way, starting with its deployment, because a cron job or a waiting service may not start
until the tag refers to a later build.
"""

from ..rules import Rules
from ..specs.service import ServiceSpec
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..tables.versions import list_earlier_images, pinned_image
from ..values.changes import Change
from ..values.commands import PutService, PutStack

MAX_BROUGHT = 10


def names_other_image(before: ServiceSpec, spec: ServiceSpec, *, is_deployment: bool) -> bool:
    """Check for another name, platform or build. Deployments mark a build with `force_update`."""
    if (spec.image, spec.engine_options.platform) != (before.image, before.engine_options.platform):
        return True
    return is_deployment and spec.force_update not in (0, before.force_update)


def choose_kept_image(tables: ClusterTables, service: Service, command: PutService) -> str:
    """Return the image that a service keeps with this change. Empty if a host has to find out what its name means."""
    spec = command.spec
    asks_registry = command.looks_up and (command.pulls or spec.pull_policy == "always")
    if tables.rules < Rules.EDITS_KEEP_IMAGES or asks_registry or "sha256:" in spec.image:
        return ""
    before, image, removed = service.spec, service.next_image, tables.removed.get(service.name)
    if not service.version and command.looks_up and removed is not None and removed.brought_images:
        before, image = removed.definition.spec, removed.definition.image  # As after `down`.
    return "" if names_other_image(before, spec, is_deployment=command.looks_up) else image


def keep_build(tables: ClusterTables, change: Change, service: Service, command: PutStack) -> None:
    """Give a deployed service the build that its deployment names, unless it has its image already."""
    spec = service.spec
    image = command.builds.get(spec.image)
    asks_registry = service.name in command.pulls or spec.pull_policy == "always"
    if not image or asks_registry or service.next_image:
        return
    service.kept_image = service.next_template, image
    record_brought(service, spec.image, image, tables.rules)
    change.touch(tables.replicas_of(service).node_numbers())


def find_unused_build(service: Service) -> str:
    """Return the build of a service's next replicas, if no host has needed it yet."""
    template, image = service.kept_image
    if template != service.next_template or pinned_image(service):
        return ""
    return image if image.startswith("sha256:") else ""


def record_brought(service: Service, name: str, image: str, rules: int) -> None:
    """Record that the user has supplied an image under this name."""
    if rules >= Rules.EDITS_KEEP_IMAGES and "sha256:" not in name:
        others = [known for known in service.brought_images if known != (name, image)]
        service.brought_images = (*others, (name, image))[-MAX_BROUGHT:]


def list_brought(service: Service) -> tuple[str, ...]:
    """List the images that the service's current image name has referred to, oldest first."""
    return tuple([image for name, image in service.brought_images if name == service.spec.image])


def list_rejected(service: Service) -> tuple[str, ...]:
    """List the images that were supplied after the current one, and that a rollback must therefore have undone."""
    brought, current = list_brought(service), service.next_image
    if current in brought:
        return brought[brought.index(current) + 1 :]
    return brought if current else ()


def adopt_earlier_images(tables: ClusterTables) -> None:
    """Record the images that users had supplied before the rules tracked them. If an image appears twice, it came back
    with a rollback, so only its first appearance counts."""
    for service in tables.services:
        earlier = [(spec.image, image) for image, spec in list_earlier_images(service)]
        for name, image in dict.fromkeys([*earlier, (service.spec.image, service.next_image)]):
            if image:
                record_brought(service, name, image, tables.rules)
