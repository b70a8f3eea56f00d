"""Draws the histories of the campaign of backups. A history only depends on its seed and on this file."""

from __future__ import annotations

from random import Random
from typing import NamedTuple

CLUSTER = "raftyard:cluster"
ROUNDS = 2
BEGINNINGS = ("backups", "backups", "backups", "release", "restore")
INTERRUPTIONS = ("", "", "kill", "kill", "cancel", "restart", "release", "restore", "cluster", "password", "keep")
MISHAPS = ("", "", "", "", "full disk", "lost pack", "lost pack", "lost index")


class DrawnVolume(NamedTuple):
    """A volume of the writer. `keep_last` is 0 if all backups are kept."""

    name: str
    repository: int
    pause: bool
    keep_last: int
    has_before: bool


class BackupRound(NamedTuple):
    """After a `mishap` in the repository of `volume`, something begins, and is interrupted at a certain `moment`.
    Steps that concern a single volume use `volume`, and `choice` selects a file or a backup."""

    mishap: str
    beginning: str
    with_cluster: bool
    moment: str
    interruption: str
    volume: DrawnVolume
    choice: int


class BackupHistory(NamedTuple):
    """`is_mistyped`: the first deployment has a wrong password. `has_room`: the disk has room for local copies."""

    volumes: tuple[DrawnVolume, ...]
    cluster_repository: int | None
    is_mistyped: bool
    has_room: bool
    rounds: tuple[BackupRound, ...]


def draw_history(seed: int) -> BackupHistory:
    random = Random(seed)
    volumes = tuple(_draw_volume(random, f"shop_{letter}") for letter in "abc"[: random.choice((1, 2, 2, 3))])
    return BackupHistory(
        volumes=volumes,
        cluster_repository=random.choice((None, 0, volumes[0].repository, volumes[-1].repository)),
        is_mistyped=random.random() < 0.2,
        has_room=random.random() < 0.7,
        rounds=tuple(_draw_round(random, volumes) for _ in range(ROUNDS)),
    )


def _draw_volume(random: Random, name: str) -> DrawnVolume:
    return DrawnVolume(
        name=name,
        repository=random.randrange(2),
        pause=random.random() < 0.8,
        keep_last=random.choice((0, 0, 2, 3)),
        has_before=random.random() < 0.2,
    )


def _draw_round(random: Random, volumes: tuple[DrawnVolume, ...]) -> BackupRound:
    return BackupRound(
        mishap=random.choice(MISHAPS),
        beginning=random.choice(BEGINNINGS),
        with_cluster=random.random() < 0.3,
        moment=random.choice(("at once", "first snapshot", "first snapshot", "pause")),
        interruption=random.choice(INTERRUPTIONS),
        volume=random.choice(volumes),
        choice=random.randrange(1_000),
    )
