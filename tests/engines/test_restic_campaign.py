"""Backups overlap with each other, and with releases, restores, changed settings, a killed server, a full disk and lost
files. The server, restic and SQLite are real. `backup_promises.py` says what has to hold.

RAFTYARD_SEED is the first seed of the longer runs. With RAFTYARD_CAMPAIGN=full, 200 of them have a database.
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
IN_CI = pytest.param("processes", 1544, id="processes-ci")
"""It has a killed server, a loss that the backup of the cluster finds, and a shared database."""
TWO_REPOSITORIES = pytest.param("docker", 920, id="two-repositories", marks=pytest.mark.release("backups"))
"""Their backups pause the same container, which has a nested database."""
COUNTS = {"processes": 150, "docker": 50, "no-room": 30} if IS_FULL else {"processes": 14, "docker": 6, "no-room": 6}
KINDS = [kind for kind, count in COUNTS.items() for _ in range(count)]
LONGER = [pytest.param(kind, seed, marks=pytest.mark.release("backups")) for seed, kind in enumerate(KINDS, FIRST)]


@pytest.mark.parametrize(("kind", "seed"), [IN_CI, TWO_REPOSITORIES, *LONGER])
def test_every_success_of_a_backup_is_true(kind: str, seed: int) -> None:
    docker = engine_socket("docker")  # Its namespaces also hold the disks that this mounts.
    history = draw_history(seed, kind)
    print(history._replace(rounds=()))
    with (
        # The engines of .ci/newest-engines only see new mounts in their own folder.
        TemporaryDirectory(dir=os.environ["RAFTYARD_ENGINES"]) as folder,
        BackedUpShop(Path(folder), history, docker if kind == "docker" else "") as shop,
    ):
        BackupPlayer(shop).play()
