"""Guesses about the data of services. A rehearsal either names a guess in its result, or guesses on the safe side."""

from pathlib import PurePosixPath

from ..scheduling.replacement import can_run_twice
from ..state.specs.containers import Mount
from ..state.specs.service import list_joined
from ..state.specs.service_data import describe_data
from ..state.specs.volumes import Owner, is_written_alone
from .known_images import (
    find_declared_volume,
    is_proxy,
    looks_like_store,
    looks_single,
    looks_stateful,
)
from .project import Project

_WEB_PORTS = frozenset({80, 443, 3000, 4000, 5000, 8000, 8080, 8443})


def list_unread_services(project: Project) -> list[str]:
    """List the services that are assumed to have no data outside of their mounts, because their image is unknown."""
    surroundings = project.surroundings
    return [
        name
        for name, spec in project.specs.items()
        if project.is_lasting(name)
        if name not in surroundings.read_volumes and name not in surroundings.with_image_volumes
        if not find_declared_volume(spec.image) and not is_proxy(spec.image)
    ]


def list_stores_without_volume(project: Project) -> list[str]:
    """List the services that seem to keep data in their container, where it is lost when the container is replaced."""
    return [
        name
        for name, spec in project.specs.items()
        if project.is_lasting(name) and _is_store(project, name) and name not in project.image_volumes
        if all(mount.read_only or mount.source in project.surroundings.settings for mount in spec.volumes)
    ]


def is_rebuilt(mount: Mount) -> bool:
    """Check for a volume with installed packages, which the image has, too."""
    return PurePosixPath(mount.target).name in ("node_modules", ".venv", "venv", "vendor", "__pycache__")


def may_run_twice(project: Project, name: str) -> bool:
    """Check whether two replicas of a service can run, and something suggests that they would be interchangeable."""
    spec, others = project.specs[name], [spec for other, spec in project.specs.items() if other != name]
    if not can_run_twice(spec, Owner(name, project.stack)) or any(name in list_joined(other) for other in others):
        return False
    if spec.standbys or name in project.image_volumes or any(map(is_written_alone, spec.volumes)):
        return False
    stays_ended = project.document["services"][project.shorten(name)].get("restart") in ("no", False)
    if stays_ended or _is_store(project, name) or looks_single(project.shorten(name), _find_image(project, name)):
        return False
    is_own_code = name in project.built or any(other.image == spec.image for other in others)
    is_web = bool(spec.domains) or is_proxy(spec.image) or not _WEB_PORTS.isdisjoint(_list_ports(project, name))
    return is_own_code or is_web or bool(spec.depends_on)


def has_data(project: Project, name: str) -> bool:
    """Check whether a service writes to a volume or a directory, or seems to keep data elsewhere."""
    spec = project.specs[name]
    places = describe_data(spec, Owner(name, project.stack)).places
    writes = any(place.is_written and place.source not in project.surroundings.settings for place in places)
    is_stateful = _is_store(project, name) or looks_stateful(project.shorten(name), _find_image(project, name))
    return writes or name in project.image_volumes or is_stateful


def may_migrate(project: Project, name: str) -> bool:
    """Check whether a service has data, or depends on one that has, directly or not."""
    reached = [name]
    for service in reached:
        reached += [other for other in project.specs[service].depends_on if other not in reached]
    return any(has_data(project, service) for service in reached)


def _is_store(project: Project, name: str) -> bool:
    return looks_like_store(project.shorten(name), _find_image(project, name), _list_ports(project, name))


def _find_image(project: Project, name: str) -> str:
    """Return the image of a service, or an empty string if it is built. The name of a built image contains the stack's
    name, which says nothing about the service."""
    return "" if name in project.built else project.specs[name].image


def _list_ports(project: Project, name: str) -> list[int]:
    return [port.target or port.published for port in project.specs[name].ports]
