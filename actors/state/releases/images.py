"""Lists the images that hosts keep so that a rollback gets the exact image of its version, and the builds that
rollbacks have undone."""

from collections.abc import Collection, Iterator
from itertools import pairwise

from ..specs.service import ServiceSpec
from ..tables.releases import ReleaseHistory, subject_of
from ..tables.services import Service
from ..tables.versions import list_earlier_images, pinned_image
lazy from ..tables.cluster_tables import ClusterTables


def list_rollback_builds(tables: ClusterTables, known_local: Collection[str]) -> list[str]:
    """List the images that a rollback of a service or a stack can need, and that no registry may have."""
    targets = _rollback_targets(tables)
    return [image for image, spec in targets if image in known_local or may_be_local_image(image, spec)]


def may_be_local_image(pinned: str, spec: ServiceSpec) -> bool:
    """Check whether a pinned image might not be in any registry. A local build can have a digest, but always sets
    `force_update`."""
    return bool(pinned) and (pinned.startswith("sha256:") or bool(spec.force_update) or spec.pull_policy == "never")


def _rollback_targets(tables: ClusterTables) -> Iterator[tuple[str, ServiceSpec]]:
    for service in tables.services:
        if service.version > 1:
            yield from list_earlier_images(service)
        if service.previous is not None:
            yield pinned_image(service, service.previous[0]), service.previous[1]
    for history in tables.releases.histories.values():
        for versions in history.versions.values():
            yield from [(version.image, version.spec) for version in versions[:-1]]
    for deployment in tables.previous_deployments.values():
        yield from ((definition.image, definition.spec) for definition in deployment.definitions)
    yield from [
        (removed.definition.image, removed.definition.spec) for removed in tables.removed.values() if removed.stack
    ]


def list_next_rollback_images(tables: ClusterTables, service: Service) -> list[str]:
    """List the images to which a service would return next, so that this needs no registry."""
    images = [] if service.previous is None else [pinned_image(service, service.previous[0])]
    if deployment := tables.previous_deployments.get(service.stack):
        images += [definition.image for definition in deployment.definitions if definition.name == service.name]
    history = tables.releases.histories.get(subject_of(service.stack, service.name))
    if history is None or len(history.versions.get(service.name, ())) < 2:
        return images
    *earlier, current = history.versions[service.name]
    for version in reversed(earlier):
        if version.has_worked and version.image != current.image:
            images.append(version.image)
            # The stack skips this version if another service of its release has failed.
            release = history.find_release(version.release)
            if release is None or all(other.has_worked for other in history.changed_versions(release).values()):
                break
    return images


def list_undone_builds(history: ReleaseHistory, service: str) -> list[str]:
    """List the builds that the user has rolled back since last deploying another one. An upload is known by its ID, and
    any other build by its `force_update`."""
    undone: list[str] = []
    for before, after in pairwise(history.versions[service]):
        old, new = _identify_build(before.spec), _identify_build(after.spec)
        if old == new:
            continue
        release = history.find_release(after.release)
        is_rollback = release is not None and release.restores is not None and not after.is_fallback
        undone = [build for build in (*undone, old) if build not in ("", new)] if is_rollback else []
    return undone


def _identify_build(spec: ServiceSpec) -> str:
    return spec.image if spec.image.startswith("sha256:") else str(spec.force_update or "")
