"""What the tests of backups with the real restic share."""

import os
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from engine_case import wanted
from waiting import until

from raftyard.actors.runtimes.interface import BackupControl, BackupTask, Runtime
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.specs.containers import Mount

PASSWORD = "a secret"
RESTIC = shutil.which("restic")
DATA = Mount(source="data", target="/data")


def repository_in(folder: Path, archive: str = "recorded_repository.tar.gz") -> Path:
    """By default, one backup of shop_data with the file `orders`, as 9366b918 makes them with restic 0.14. Its key is
    cheap to derive, which saves half a second in each call of restic."""
    with tarfile.open(Path(__file__).with_name(archive)) as recorded:
        for entry in recorded:
            file = folder / "backups" / entry.name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.mkdir(exist_ok=True) if entry.isdir() else file.write_bytes(recorded.extractfile(entry).read())
    return folder / "backups"


def restic(repository: Path, *words: str) -> str:
    """Somebody else uses the repository."""
    variables = os.environ | {"RESTIC_PASSWORD": PASSWORD}
    command = [RESTIC, "--no-cache", "--repo", str(repository), *words]
    try:
        return subprocess.run(command, env=variables, capture_output=True, text=True, check=True).stdout
    except subprocess.CalledProcessError as error:
        error.add_note(error.stderr)
        raise


def start(runtime: Runtime, task: int, command: str, **more: Any) -> str:
    """A replica that runs this command in its volume."""
    image = "" if runtime.describe() == "" else "busybox:1"
    kind = "container" if image else "process"
    command = f'cd "${{RAFTYARD_ROOT:-}}/data" && {command}'
    id = runtime.create(wanted(task, "sh", "-c", command, kind=kind, image=image, volumes=(DATA,), **more))
    until(lambda: "shop_data" in [one.name for one in runtime.volumes.list_named()])
    return id


def task(kind: str, to: object, *, is_first: bool = True, snapshot: str = "", **settings: Any) -> BackupTask:
    of_task = "ssh_key", "creates_key", "accepts_loss", "anonymous", "cluster", "release", "kept_snapshots"
    of_task += "may_pause", "mounts"
    own = {name: settings.pop(name) for name in of_task if name in settings}
    control = settings.pop("control", None) or BackupControl()
    backup = VolumeBackup(**({"volume": "data", "to": str(to), "password": f"{PASSWORD}\n"} | settings))
    names = {"volume": "shop_data", "name": "shop_data", "node": "node_1", "service": "shop_web"}
    return BackupTask(kind=kind, settings=backup, is_first=is_first, snapshot=snapshot, control=control, **names, **own)
