"""Protects Docker's own files of the volumes in pools from power cuts."""

import json
from contextlib import suppress
from pathlib import Path

from .system import Refused, list_names, sync_file, write_file

ORDINARY_DATA = "_data"
_OPTIONS = "opts.json"


def store_options(folder: Path, device: str) -> None:
    """Write the options of a volume that Docker is about to create. Docker does not sync them, so a power cut could
    leave an empty ordinary volume, or an empty file with which Docker 20.10 does not start."""
    if list_names(folder / ORDINARY_DATA):
        raise Refused(f"another program has just created the volume {folder.name}")
    folder.mkdir(0o701, exist_ok=True)
    write_file(folder / _OPTIONS, json.dumps({"MountType": "none", "MountOpts": "bind", "MountDevice": device}))
    (folder / ORDINARY_DATA).mkdir(exist_ok=True)
    sync_file(folder.parent)


def restore_mount_points(ordinary: Path, pools: Path) -> None:
    """Repair the volumes that were being created or removed. Docker can neither use nor remove them without `_data`."""
    for file in ordinary.glob(f"*/{_OPTIONS}"):
        with suppress(OSError, ValueError, KeyError, TypeError):
            if Path(json.loads(file.read_bytes())["MountDevice"]).is_relative_to(pools):
                file.with_name(ORDINARY_DATA).mkdir(exist_ok=True)
