"""What the replicas of all engines have in common: the names of volumes and networks, and the contents of files."""

import base64
import re
from collections.abc import Iterable
from hashlib import sha256

from ..state.specs.containers import Mount, MountedFile, Network, is_exact, name_in_stack
from ..state.specs.volumes import anonymous_in_slot, of_slot
from .interface import DesiredReplica, EngineRefused, NamedVolume, SlotData

_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]*")


def volume_name(wanted: DesiredReplica, mount: Mount) -> str:
    """Return the engine's name of a volume. Raises EngineRefused."""
    [name] = of_slot((mount.source,), wanted.slot)
    return check_name("volume", _full_name(wanted, mount, name))


def network_name(wanted: DesiredReplica, name: str, network: Network) -> str:
    """Return the engine's name of a network. Raises EngineRefused."""
    return check_name("network", _full_name(wanted, network, name))


def slot_volume_name(wanted: DesiredReplica, path: str) -> str:
    """Return the name of the volume at this path, which is the same for every replica in the slot."""
    cluster = wanted.key.cluster
    number = str(wanted.number)
    slot = str(wanted.slot)
    return name_of_slot_volume((wanted.key.home, cluster, number, wanted.service, slot, path))


def name_of_slot_volume(owner: tuple[str, str, str, str, str, str]) -> str:
    """Return the name of an anonymous volume. `owner` is its home, cluster, service number, service, slot and path."""
    _, _, _, service, slot, _ = owner
    return slot_prefix(service, slot) + sha256("\0".join(owner).encode()).hexdigest()[:12]


def slot_prefix(service: str, slot: str) -> str:
    """Return what the names of all anonymous volumes of a slot begin with."""
    return re.sub(r"[^a-zA-Z0-9_.-]", "-", f"{service}.{slot}.")


def sum_by_slot(volumes: Iterable[tuple[SlotData, NamedVolume]]) -> tuple[NamedVolume, ...]:
    """Combine the anonymous volumes of each slot, under a name that `names_in_cluster` understands."""
    by_name: dict[str, list[NamedVolume]] = {}
    for slot, volume in volumes:
        by_name.setdefault(name_on_engine(anonymous_in_slot(slot.service, slot.slot), slot.cluster), []).append(volume)
    return tuple(
        [
            NamedVolume(
                name=name,
                created_s=parts[0].created_s,
                size_mib=None if parts[0].size_mib is None else sum(part.size_mib or 0 for part in parts),
                users=tuple(dict.fromkeys([user for part in parts for user in part.users])),
            )
            for name, parts in sorted(by_name.items())
        ]
    )


def names_in_cluster(names: Iterable[str], cluster: str) -> tuple[str, ...]:
    """List the volumes of an engine that a cluster may use, with the names that its log has for them. Exact names of
    clusters other than 0 are unknown here."""
    cluster = re.split("[:@]", cluster)[0]
    if cluster == "0":
        return tuple(names)
    mark = f"_{cluster}"
    return tuple([name.removesuffix(mark) for name in names if name.endswith(mark)])


def name_on_engine(name: str, cluster: str) -> str:
    """Convert a cluster's name for a volume to the engine's name. This does not apply to exact names."""
    cluster = re.split("[:@]", cluster)[0]
    return name if cluster == "0" else f"{name}_{cluster}"


def check_cluster(kind: str, name: str, wanted: DesiredReplica, cluster: str, stack: str) -> None:
    """Check that an existing volume or network, which has the name that a replica needs, was created for this stack of
    this cluster. Raises EngineRefused if the names are only equal by accident: `shop_data_prod` can be `data` of `shop`
    in the cluster `prod`, or `data_prod` of `shop` in cluster 0."""
    is_derived = stack and name.startswith(f"{stack}_") and name.endswith(name_on_engine("", cluster))
    if wanted.stack and is_derived and name_on_engine("", cluster) != name_on_engine("", wanted.key.cluster):
        raise EngineRefused(
            f"the {kind} {name} belongs to a stack of another cluster: rename it, or declare it as external to share it"
        )


def check_name(kind: str, name: str) -> str:
    """Return the name if engines accept it. Raises EngineRefused."""
    if not _NAME.fullmatch(name):
        raise EngineRefused(f"{name!r} is not a {kind} name: use letters, digits, _, . and -")
    return name


def _full_name(wanted: DesiredReplica, part: Mount | Network, name: str) -> str:
    """Return the engine's name of a volume or network. Clusters other than 0 add their ID, because two clusters may
    have stacks with the same name."""
    stacked = name_in_stack(part, name, wanted.stack)
    return stacked if is_exact(part) else name_on_engine(stacked, wanted.key.cluster)


def content_of(file: MountedFile) -> bytes:
    return base64.b64decode(file.content) if file.is_base64 else file.content.encode()


def public_name(wanted: DesiredReplica) -> str:
    """Return the name by which users address a replica's container. Empty if its unique name will do."""
    if wanted.kind != "container":
        return ""
    return wanted.spec.container_name or compose_name(wanted)


def compose_name(wanted: DesiredReplica) -> str:
    """Return the name that Compose would give the container: `shop-db-1`. Empty unless it is like Compose's, which only
    cluster 0 can be, because the volumes of others have other names."""
    if wanted.like_compose is None or name_on_engine("", wanted.key.cluster):
        return ""
    return f"{wanted.stack}-{wanted.service.removeprefix(f'{wanted.stack}_')}-{compose_number(wanted)}"


def compose_number(wanted: DesiredReplica) -> int:
    """Return the number of a container among the containers of its service. A database with standbys counts as a single
    replica, because each host has only one of its members."""
    if wanted.like_compose is None:
        return wanted.slot
    return wanted.like_compose.number_container(wanted.slot)
