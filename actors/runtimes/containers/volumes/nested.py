"""Finds and creates the anonymous volumes below a volume, which are backed up and restored with it."""

import posixpath

from ...interface import BackupTask
from ...resource_names import name_of_slot_volume
from ...restic.nested import NestedVolume
from ..client.api import EngineApi
from ..compose_containers import ADOPTS
from .anonymous import SLOT_LABEL, SlotVolumes, label_slot_volume, slot_of


def find_nested_volumes(slots: SlotVolumes, task: BackupTask) -> dict[NestedVolume, str]:
    """Find the anonymous volumes below the volume of a task, with their names on the engine."""
    found = {}
    for volume in slots.list_own():
        slot, labels = slot_of(volume), volume["Labels"]
        path = posixpath.normpath(labels[SLOT_LABEL])
        owners = [
            (task.cluster, mount.service, mount.number, mount.slot) for mount in task.mounts if mount.encloses(path)
        ]
        if (slot.cluster, slot.service, slot.number, slot.slot) in owners:
            found[NestedVolume(slot.service, slot.slot, path)] = labels.get(ADOPTS, slot.name)
    return found


def create_nested_volume(api: EngineApi, home: str, task: BackupTask, volume: NestedVolume) -> None:
    """Create an anonymous volume before its replica has ever run on this engine."""
    number = next(mount.number for mount in task.mounts if mount.service == volume.service)
    owner = home, task.cluster, str(number), volume.service, str(volume.slot), volume.path
    with api.client() as client:
        client.create_volume(name_of_slot_volume(owner), labels=label_slot_volume(owner))
