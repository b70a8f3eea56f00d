"""A group whose data was restored from a backup goes on, and programs can tell new changes from those they know."""

import os
import random
from itertools import count
from pathlib import Path
from shutil import copytree, rmtree

import pytest

from raftyard.actors import Change, Replicated, SharedDict, SharedState, Virtual
from raftyard.cli.backups.files import backup, restore

pytestmark = pytest.mark.slow


def run(folder: Path, handled: dict[str, int], *keys: str, leaders: int = 1) -> list[str]:
    """Sets these keys in a program that handles each change once, by its index. Returns what it has handled."""
    news: list[str] = []

    def on_change(change: Change) -> None:
        if change.index > handled["index"]:
            handled["index"] = change.index
            if change.snapshot is None:
                news.append(change.command[2])

    with Virtual(seed=1) as system, Replicated(system, "app", SharedState, data=folder, on_change=on_change) as group:
        for key in keys:
            SharedDict(group, "d")[key] = 1
            if leaders > 1:
                group.crash(group.leader())
        assert set(keys) <= set(SharedDict(group, "d"))
    return news


@pytest.mark.parametrize("how", ["copied folder", "backup"])
def test_new_changes_after_a_restore_are_not_taken_for_old_ones(tmp_path: Path, how: str) -> None:
    handled, folder = {"index": 0}, tmp_path / "data"
    assert run(folder, handled, "a", "b") == ["a", "b"]
    if how == "backup":
        backup(folder, tmp_path / "copy")
    else:
        copytree(folder, tmp_path / "copy")
    assert run(folder, handled, *"cdefgh", leaders=6) == list("cdefgh")
    rmtree(folder)
    (tmp_path / "app@home").unlink(missing_ok=True)
    if how == "backup":
        assert "open it in your program with the name app and data=" in restore(tmp_path / "copy", folder)
    else:
        copytree(tmp_path / "copy", folder)
    assert run(folder, handled, *"CD", leaders=2) == ["C", "D"]
    assert run(folder, handled) == []


def story(folder: Path, seed: int, steps: int) -> None:
    """Programs run one after the other. In between, the folder is copied, or an earlier copy is put back."""
    chance, words = random.Random(f"copies/{seed}"), map(str, count())
    handled, copies, detail = {"index": 0}, 0, f"RAFTYARD_SEED={seed}"
    data = folder / "data"
    for _ in range(steps):
        keys = [next(words) for _ in range(chance.randint(0, 4))]
        assert run(data, handled, *keys, leaders=chance.randint(1, 2)) == keys, detail
        if chance.random() < 0.5:
            copytree(data, folder / f"copy {copies}")
            copies += 1
        if copies and chance.random() < 0.5:
            rmtree(data)
            copytree(folder / f"copy {chance.randrange(copies)}", data)


def test_programs_hear_of_each_change_once_whatever_copies_are_put_back(tmp_path: Path) -> None:
    story(tmp_path, int(os.environ.get("RAFTYARD_SEED", "0")), steps=6)


@pytest.mark.campaign
@pytest.mark.timeout(3_600)
def test_the_same_with_many_seeds(tmp_path: Path) -> None:
    base = int(os.environ.get("RAFTYARD_SEED", "0"))
    for seed in range(base, base + (200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 3)):
        story(tmp_path / str(seed), seed, steps=12)
