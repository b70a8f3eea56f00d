"""Backups overlap with each other, and with releases, restores, changed settings, a killed server, a full disk and lost
files. The server and restic are real. `backup_promises.py` says what has to hold.

RAFTYARD_SEED is the first seed of the longer runs. With RAFTYARD_CAMPAIGN=full, they have 200 seeds.
"""

import os
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from backed_up_shop import BackedUpShop
from backup_histories import draw_history
from backup_player import BackupPlayer
from campaign_slices import IS_FULL
from engine_case import engine_socket
from restic_case import RESTIC

pytestmark = [
    pytest.mark.engines,
    pytest.mark.skipif(RESTIC is None, reason="apt-get install restic"),
    pytest.mark.timeout(1200),
]

FIRST = int(os.environ.get("RAFTYARD_SEED", "1"))
IN_CI = [("processes", 1544), ("docker", 920)]
"""The first has a killed server, and a loss that the backup of the cluster finds. The second has two repositories,
whose backups pause the same container. In neither does a job have to wait for a lock."""
WITH_PROCESSES = [("processes", FIRST + number) for number in range(170 if IS_FULL else 20)]
WITH_DOCKER = [("docker", FIRST + 170 + number) for number in range(30 if IS_FULL else 6)]
LONGER = [pytest.param(*case, marks=pytest.mark.release("backups")) for case in (*WITH_PROCESSES, *WITH_DOCKER)]


@pytest.mark.parametrize(("kind", "seed"), [*[pytest.param(*case, id=f"{case[0]}-ci") for case in IN_CI], *LONGER])
def test_every_success_of_a_backup_is_true(kind: str, seed: int) -> None:
    docker = engine_socket("docker")  # Its namespaces also hold the disks that this mounts.
    history = draw_history(seed)
    print(history._replace(rounds=()))
    with (
        # The engines of .ci/newest-engines only see new mounts in their own folder.
        TemporaryDirectory(dir=os.environ["RAFTYARD_ENGINES"]) as folder,
        BackedUpShop(Path(folder), history, docker if kind == "docker" else "") as shop,
    ):
        BackupPlayer(shop).play()
