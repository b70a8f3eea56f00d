"""Random stories of two databases with backups in one repository: one in a volume, the other in a directory.

Machines lose their disks, and users move, restore and cancel at any time. What engines and repositories really have is
checked after every tenth of a second. RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells 500.
"""

import os

import pytest
from backup_story import BackupStory
from volume_story import seeds


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("seed", seeds(1))
def test_no_data_is_lost_that_a_backup_could_have_kept(seed: int) -> None:
    BackupStory(seed).tell(steps=15)


@pytest.mark.campaign
def test_no_data_is_lost_that_a_backup_could_have_kept_in_many_stories() -> None:
    for seed in seeds(500 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 4):
        print(f"seed {seed}")
        BackupStory(seed + 1).tell(steps=20)
