"""Where the data of named volumes is.

On a single machine, a named volume is one thing, however often the replicas that use it are replaced. Each container
engine has its own volumes, so with several of them the log records which one has the data, which is the first replica's
engine. From then on, all replicas that mount the volume run there and nowhere else, and wait if they cannot
(`state/tables/volume_places.py`).

A writable directory of a host counts as a volume, too (`directories.py`).

Every node has its own volumes for global services. Volumes in a network are the same everywhere.
"""

from collections.abc import Sequence

import msgspec

from .containers import Mount, name_in_stack
from .directories import contains, is_data, is_directory, normalized
from .placeholders import SLOT as SLOT
from .service import Placement, ServiceSpec, has_fixed_address

LOST = "lost"
"""A placeholder for the engine of a volume whose data only exists as a backup. If the volume is also `is_chosen`, an
existing volume of the same name may be of any age, and only a user can decide to continue with it."""
_IN_MEMORY_OR_NETWORK = ("tmpfs", "nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "9p")


class Volume(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A volume, with the name that it has on its engine.

    engines: where its data is. Several only if older rules have started replicas on each of them, so that their data
    differs. is_used: whether a replica may have written to it. Until then, the engine may still turn out to be
    unsuitable, for example because it does not have the image. is_chosen: a user has decided for this engine, so that
    copies on others do not matter.

    Invariants:
    - `engines` is never empty, and `LOST` is never one of several.
    - `has_data` implies `is_used`.
    - Only anonymous volumes can be `is_spare`.
    """

    name: str
    engines: tuple[str, ...]
    is_used: bool = False
    is_chosen: bool = False
    is_spare: bool = False
    """Whether the volume is anonymous, and only kept in case its slot returns (`state/services/removals.py`)."""
    has_data: bool = False
    """A container or process has run with it, so it must exist (`state/volumes/known_data.py`)."""


class Located(Placement, frozen=True, kw_only=True):
    """The placement of replicas that have to run where these volumes are. Never part of a spec."""

    volumes: tuple[str, ...]


class Owner(msgspec.Struct, frozen=True):
    """What the names of a service's volumes depend on, besides its spec.

    has_volumes: the service's image declares volumes. with_directories: the rules in effect treat a host's directories
    as volumes.
    """

    service: str
    stack: str = ""
    has_volumes: bool = False
    with_directories: bool = True


def anonymous(service: str) -> str:
    """Return a single name that stands for all anonymous volumes of a slot. No volume on an engine can have such a
    name."""
    return f"{service}.{SLOT}:anonymous"


def anonymous_in_slot(service: str, slot: int) -> str:
    """Name the anonymous volumes of one slot."""
    return of_slot((anonymous(service),), slot)[0]


def has_anonymous_volumes(spec: ServiceSpec, owner: Owner) -> bool:
    """Check whether the replicas of a service have anonymous volumes that outlive them."""
    return not (spec.is_cron or spec.standbys) and (owner.has_volumes or any(map(has_no_name, spec.volumes)))


def slot_with(volume: str) -> tuple[str, int]:
    """The service and the slot to which anonymous volumes with this name belong."""
    service, _, slot = volume.removesuffix(":anonymous").rpartition(".")
    return service, int(slot)


def is_anonymous(volume: str) -> bool:
    return volume.endswith(":anonymous") and not is_directory(volume)


def volumes_of(spec: ServiceSpec, owner: Owner) -> tuple[str, ...]:
    """The volumes that replicas have to stay with."""
    if not (spec.volumes or owner.has_volumes) or spec.is_global:
        return ()
    names = [name_of(mount, owner.stack) for mount in staying_mounts(_counted(spec, owner))]
    if has_anonymous_volumes(spec, owner):
        names.append(anonymous(owner.service))
    return tuple(dict.fromkeys(names))


def staying_mounts(mounts: Sequence[Mount]) -> list[Mount]:
    """Select the mounts whose data is on one engine. A directory within another one counts as part of it."""
    staying = [mount for mount in mounts if is_on_one_engine(mount)]
    paths = [normalized(mount.source) for mount in staying if mount.type == "bind"]
    return [mount for mount in staying if mount.type != "bind" or not _is_within(normalized(mount.source), paths)]


def _is_within(path: str, others: list[str]) -> bool:
    return any(other != path and contains(other, path) for other in others)


def name_of(mount: Mount, stack: str) -> str:
    """The name that the cluster has for the volume or directory of a mount."""
    return normalized(mount.source) if mount.type == "bind" else name_in_stack(mount, mount.source, stack)


def _counted(spec: ServiceSpec, owner: Owner) -> Sequence[Mount]:
    return spec.volumes if owner.with_directories else [mount for mount in spec.volumes if mount.type != "bind"]


def has_no_name(mount: Mount) -> bool:
    """Check whether a mount is an anonymous volume."""
    return mount.type == "volume" and not mount.source


def is_exclusive(spec: ServiceSpec, owner: Owner, volumes: tuple[str, ...]) -> bool:
    """Whether each replica has data for itself, so that no other may stand in for it, not even on another host."""
    if spec.standbys or any(SLOT in name for name in volumes):
        return True
    return spec.replicas == 1 and any(map(is_written_alone, _counted(spec, owner)))


def is_written_alone(mount: Mount) -> bool:
    """Whether only one replica at a time may write to it."""
    return (mount.type == "volume" or is_data(mount)) and not (mount.shared or mount.read_only or _is_in_memory(mount))


def is_mounted(spec: ServiceSpec, path: str) -> bool:
    """Check whether a spec mounts anything at this path, or at a parent."""
    return any(contains(normalized(mount.target), normalized(path)) for mount in spec.volumes)


def written_mounts(spec: ServiceSpec) -> list[Mount]:
    """Select the mounts through which replicas write to named volumes and data directories."""
    return [
        mount
        for mount in spec.volumes
        if is_data(mount)
        or (mount.type == "volume" and mount.source and not mount.read_only and not _is_in_memory(mount))
    ]


def allows_outsiders(mount: Mount) -> bool:
    """Check whether the user has declared that containers outside of the stack may write to the same data."""
    return mount.external or mount.shared or not is_on_one_engine(mount)


def _is_in_memory(mount: Mount) -> bool:
    return mount.driver_opts.get("type") == "tmpfs"


def may_overlap(located: ServiceSpec) -> bool:
    """Check whether a replica may run beside its successor on another host. This requires that it is not bound to data,
    a node or an address, and that its runs are not counted."""
    is_bound = isinstance(located.placement, Located) or has_fixed_address(located)
    return located.mode == "replicated" and located.cluster is None and not is_bound


def of_slot(volumes: tuple[str, ...], slot: int) -> tuple[str, ...]:
    """The names that these volumes have for the replica in this slot."""
    return tuple([name.replace(SLOT, str(slot)) for name in volumes])


def is_among(name: str, volumes: tuple[str, ...]) -> bool:
    """Whether `name` is among the volumes, for any slot."""
    for volume in volumes:
        first, slot, last = volume.partition(SLOT)
        if name == volume or (slot and name.startswith(first) and name.endswith(last)):
            return True
    return False


def is_on_one_engine(mount: Mount) -> bool:
    if mount.type == "bind":
        return is_data(mount) and not mount.anywhere
    if mount.type != "volume" or not mount.source or mount.anywhere or mount.driver not in ("", "local"):
        return False
    return mount.driver_opts.get("type", "") not in _IN_MEMORY_OR_NETWORK


def is_in_network(mount: Mount) -> bool:
    """Check whether the driver of a volume may keep its data on another machine."""
    if mount.type != "volume" or not mount.source or _is_in_memory(mount):
        return False
    return not is_on_one_engine(msgspec.structs.replace(mount, anywhere=False))  # That also marks a cache on each host.


def located(spec: ServiceSpec, owner: Owner) -> ServiceSpec:
    """The spec by which replicas are placed: the user's spec, plus where the data is."""
    names = volumes_of(spec, owner)
    if not names and not is_exclusive(spec, owner, names):
        return spec
    place = Located(volumes=names, **msgspec.structs.asdict(spec.placement))
    return msgspec.structs.replace(spec, placement=place)


def volumes_in(placement: Placement) -> tuple[str, ...]:
    return placement.volumes if isinstance(placement, Located) else ()
