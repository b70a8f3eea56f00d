"""Draws the histories of the campaign of backups. A history only depends on its seed, its kind and this file."""

from random import Random
from typing import NamedTuple

CLUSTER = "raftyard:cluster"
DATABASE = "shop_db"
ROUNDS = 2
BEGINNINGS = ("backups", "backups", "backups", "release", "restore")
INTERRUPTIONS = ("", "", "kill", "kill", "cancel", "restart", "release", "restore", "cluster", "password", "keep")
MISHAPS = ("", "", "", "", "full disk", "lost pack", "lost pack", "lost index")
LAYOUTS = {"processes": ("alone", "alone", "shared"), "docker": ("alone", "shared", "nested", "nested")}


class DrawnVolume(NamedTuple):
    """A volume with backups. `pause` is None if the file does not mention it. `keep_last` is 0 if all are kept."""

    name: str
    repository: int
    pause: bool | None
    keep_last: int
    has_before: bool


class DrawnDatabase(NamedTuple):
    """SQLite in the volume DATABASE, which has the default pause. In the layout `shared`, two services write to it. In
    the layout `nested`, it is in an anonymous volume that the image declares below the mount."""

    journal: str
    layout: str

    @property
    def writers(self) -> tuple[str, ...]:
        return ("till", "kiosk") if self.layout == "shared" else ("till",)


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
    database: DrawnDatabase | None
    rounds: tuple[BackupRound, ...]


def draw_history(seed: int, kind: str) -> BackupHistory:
    """Draw a history for `processes`, for `docker`, or for processes with `no-room` for local copies. The last kind has
    no database, because a volume is then only paused on request."""
    random = Random(seed)
    volumes = tuple(_draw_volume(random, f"shop_{letter}") for letter in "abc"[: random.choice((1, 2, 2, 3))])
    cluster_repository = random.choice((None, 0, volumes[0].repository, volumes[-1].repository))
    is_mistyped = random.random() < 0.2
    journal = "wal" if random.random() < 0.5 else "delete"
    rounds = tuple(_draw_round(random, volumes) for _ in range(ROUNDS))
    if kind == "no-room":
        return BackupHistory(volumes, cluster_repository, is_mistyped, has_room=False, database=None, rounds=rounds)

    volume = _draw_volume(random, DATABASE)._replace(pause=None, has_before=False)
    rounds = tuple(round._replace(volume=volume) if random.random() < 0.5 else round for round in rounds)
    volumes = (*volumes, volume)
    database = DrawnDatabase(journal=journal, layout=random.choice(LAYOUTS[kind]))
    return BackupHistory(volumes, cluster_repository, is_mistyped, has_room=True, database=database, rounds=rounds)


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
