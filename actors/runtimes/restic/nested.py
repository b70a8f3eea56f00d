"""Where a backup has the anonymous volumes below its volume, and which replica gets them in a restore.

They are beside the volume's own directory, because several replicas can have one at the same path, and because the
volume can have files of its own there.
"""

from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import quote, unquote

from ...state.values.volume_backups import ReplicaMount

NESTED = "/nested"
"""restic sorts the paths of a snapshot, and the volume's own directory has to come first."""


class NestedVolume(NamedTuple):
    """The anonymous volume that a replica has at a path."""

    service: str
    slot: int
    path: str

    @property
    def directory(self) -> str:
        """Its path in a backup, such as `/nested/shop_db/1/var+lib+postgresql+data`."""
        name = quote(self.path.removeprefix("/")).replace("/", "+")
        return f"{NESTED}/{quote(self.service, safe='')}/{self.slot}/{name}"


def read_directories(paths: Sequence[str]) -> list[NestedVolume]:
    """List the anonymous volumes of a snapshot with these paths."""
    parts = [path.split("/")[2:] for path in paths[1:] if path.startswith(f"{NESTED}/")]
    return [
        NestedVolume(unquote(service), int(slot), unquote("/" + name.replace("+", "/")))
        for service, slot, name in parts
    ]


def choose_heirs(stored: Sequence[NestedVolume], mounts: Sequence[ReplicaMount]) -> dict[NestedVolume, NestedVolume]:
    """Choose where the anonymous volumes of a backup are restored. Each returns to its own replica. If that is gone,
    as after a service was renamed, it goes to another one that mounts the volume around the same path."""
    places = [(volume, mount) for volume in stored for mount in mounts if mount.encloses(volume.path)]
    places.sort(key=lambda place: (place[0].service != place[1].service, place[0].slot != place[1].slot))
    heirs: dict[NestedVolume, NestedVolume] = {}
    for volume, mount in places:
        heir = NestedVolume(mount.service, mount.slot, volume.path)
        if heir not in heirs.values():
            heirs.setdefault(volume, heir)
    return heirs
