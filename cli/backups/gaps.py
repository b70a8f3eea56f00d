"""Lists what services need but no backup contains."""

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from raftyard.actors.errors import command_line
from raftyard.actors.state import ClusterState
from raftyard.actors.state.services.image_lookups import is_local_image
from raftyard.actors.state.specs.directories import contains, is_directory
from raftyard.actors.state.specs.volumes import has_anonymous_volumes, is_among, name_of
from raftyard.actors.state.tables.services import Service
from raftyard.actors.state.tables.versions import pinned_image

_BUILD = "build or load it, and run `raftyard up`"
_OF_EVERY_MACHINE = ("/dev", "/proc", "/sys", "/run", "/var/run", "/etc/localtime", "/etc/timezone")


class Gap(NamedTuple):
    """Something that no backup contains. `remedy` says what happens, or what to do, on a new server."""

    what: str
    remedy: str


def list_gaps(states: Mapping[str, ClusterState], local_images: Collection[str]) -> list[Gap]:
    """List each image, volume and directory that no backup contains, without duplicates. `local_images` are images that
    may be in no registry, even if they have a digest."""
    gaps = []
    for cluster, state in states.items():
        enclosed = state.volumes.enclosed_services()
        for service in state.service_table():
            image, pinned = service.spec.image, pinned_image(service)
            if image and is_local_image(pinned, service.spec):
                gaps.append(Gap(f"the image {image}, which no registry has", _BUILD))
            elif pinned in local_images:
                gaps.append(Gap(f"the image {image}, if you have not pushed it", f"if it cannot be pulled, {_BUILD}"))
            if has_anonymous_volumes(service.spec, service.owner) and service.name not in enclosed:
                gaps.append(Gap(f"the anonymous volumes of {service.name}", "they start empty"))
            gaps += _find_data_gaps(cluster, state, service)
    return list(dict.fromkeys(gaps))


def start_without_backup(cluster: str, state: ClusterState, volume: str) -> str:
    """Tell the user how to start the services that wait for a volume that has no backup."""
    command = command_line("volume", "use", volume, state.nodes()[0].name, "--accept-loss", cluster=cluster)
    return f"put its data back if you have a copy; then, or to start empty, run: {command}"


def _find_data_gaps(cluster: str, state: ClusterState, service: Service) -> Iterator[Gap]:
    spec, backed_up = service.spec, [volume.volume for volume in state.volumes.backed_up()]
    for mount in spec.volumes:
        if mount.type not in ("bind", "volume") or not mount.source or mount.driver_opts.get("type") == "tmpfs":
            continue
        pattern = name_of(mount, service.stack)
        placed = [name for name in state.volume_table().places if is_among(name, (pattern,))]
        for name in placed or [pattern]:
            if any(is_among(other, (name,)) or contains(other, name) for other in (*backed_up, *_OF_EVERY_MACHINE)):
                continue
            if placed:
                kind = "directory" if is_directory(name) else "volume"
                yield Gap(f"the {kind} {name}", start_without_backup(cluster, state, name))
            elif is_directory(name):
                grant = command_line("permission", "grant", service.stack, cluster=cluster)
                then = f", and run: {grant}" if service.stack else ""
                yield Gap(f"the host path {name}", f"copy or mount it on this server{then}")
            else:
                yield Gap(f"the volume {name}", "it starts empty, unless it is on a network drive")
