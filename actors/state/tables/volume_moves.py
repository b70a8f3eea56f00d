"""Volumes on their way to another engine, and the copies that this leaves behind.

A move has phases, each of which is in the log, so that any leader can continue:

copying    The data is copied in rounds while replicas use it. Each round copies what has changed.
stopping   These replicas are being stopped, and none may start.
finishing  The last changes are copied. Then replicas start with the new copy.

Until then, the data is where it was, and a move that fails or is cancelled has changed nothing. If one of the hosts
restarts, the move returns to the first phase.
"""

from collections.abc import Iterator
from shlex import quote
from typing import Literal

import msgspec

from ..specs.volumes import is_anonymous
from ..values.records import Refused

Phase = Literal["copying", "stopping", "finishing"]


class VolumeMove(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Volumes that move together, because replicas use them together.

    id: the log entry that requested it. source, target: engines. node: the one that the user has named.

    Invariants:
    - `source` and `target` differ, and `first_round <= round`.
    - While the move is under way, the place of its volumes stays at `source`, and no other move has any of them.
      A volume that no replica has used has no place until it arrives.
    - A move with a `problem` has ended, and holds no replica back.
    """

    id: int
    volumes: tuple[str, ...]
    source: str
    target: str
    node: str
    phase: Phase = "copying"
    round: int = 1
    problem: str = ""
    """Why it has failed. It is kept so that users can read it."""
    first_round: int = 1
    """The round that copies everything. After an interruption, the move begins again with a higher number."""

    @property
    def named_volumes(self) -> tuple[str, ...]:
        """The volumes that users know by name. If all are anonymous, all are returned."""
        return tuple([volume for volume in self.volumes if not is_anonymous(volume)]) or self.volumes


class Leftover(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Data that no replica may use: an incomplete copy, or the old copy after a volume has moved.

    id: the log entry that made the data a leftover. Engines report its removal by this ID. is_kept: the data is not
    removed yet, because the move is under way, or no replica has run with the new copy. An old directory is kept until
    a user removes it.
    """

    id: int
    engine: str
    volume: str
    is_kept: bool
    move: int = 0
    """The ID of the failed move whose incomplete copy this is. Its engine deletes nothing else."""


class MovingVolumes:
    """The moves of a cluster, of which each volume has at most one."""

    def __init__(self, moves: tuple[VolumeMove, ...] = (), leftovers: tuple[Leftover, ...] = ()) -> None:
        self.moves = {move.id: move for move in moves}
        """The moves by ID. A failed move stays until its volumes move again."""
        self.leftovers = {(leftover.engine, leftover.volume): leftover for leftover in leftovers}
        self.restoring: dict[str, str] = {}
        """Volumes whose data is being replaced by a backup, and the node where that happens. Replicas wait for it."""
        self.held: dict[str, str] = {}
        """Volumes whose replicas wait for a pool, and what is happening to each (`state/copies/review.py`)."""

    def under_way(self) -> Iterator[VolumeMove]:
        return (move for move in self.moves.values() if not move.problem)

    def move_of(self, volume: str) -> VolumeMove | None:
        """The last move of a volume, if it is under way or has failed."""
        return next((move for move in reversed(self.moves.values()) if volume in move.volumes), None)

    def check_volume_is_idle(self, volume: str) -> None:
        """Raise Refused if a volume is being moved or restored."""
        move = self.move_of(volume)
        if move is not None and not move.problem:
            cancel = f"cancel that with `raftyard volume move {quote(volume)} --cancel`"
            raise Refused("moving", f"{volume} is being moved to {move.node}; {cancel}")
        if volume in self.restoring:
            raise Refused("restoring", f"{volume} is being restored on {self.restoring[volume]}; wait for that")
        if volume in self.held:
            raise Refused("busy", f"{volume} is {self.held[volume]}; wait for that")

    def check_deleted(self, engine: str, volume: str, node: str) -> None:
        """Raises Refused if the engine of this node is still deleting a leftover of the volume."""
        leftover = self.leftovers.get((engine, volume))
        if leftover is not None and not leftover.is_kept:
            raise Refused("removing", f"{node} is still deleting an old copy of {volume}; try again in a few seconds")

    def destination(self, volume: str) -> str:
        """Return the node to which a volume is moving, or on which it is being restored, if its replicas have to wait
        for that. Otherwise, return an empty string."""
        if volume in self.restoring:
            return self.restoring[volume]
        move = self.move_of(volume) if self.moves else None
        return "" if move is None or move.problem or move.phase == "copying" else move.node

    def is_blocked(self, volume: str) -> bool:
        """Check whether replicas have to wait for work on a volume."""
        return volume in self.held or bool(self.destination(volume))

    def old_copies(self, volume: str) -> tuple[str, ...]:
        """The engines from which a volume has moved away, as long as users may still need their copies."""
        kept = [leftover for leftover in self.leftovers.values() if leftover.volume == volume and leftover.is_kept]
        return tuple([leftover.engine for leftover in kept if not self.is_arriving(leftover)])

    def is_arriving(self, copy: Leftover) -> bool:
        """Whether this copy is still being made."""
        return any(copy.engine == move.target and copy.volume in move.volumes for move in self.under_way())

    def prevents_start(self, volume: str, engine: str) -> bool:
        """Whether a replica with this volume must not start there now, whatever is known about the data."""
        return self.is_blocked(volume) or self.has_leftover(engine, volume)

    def has_leftover(self, engine: str, volume: str) -> bool:
        return (engine, volume) in self.leftovers

    def engines_with_leftovers(self, volume: str) -> tuple[str, ...]:
        return tuple([leftover.engine for leftover in self.leftovers.values() if leftover.volume == volume])

    def reinstate_old_copies(self, volume: str) -> None:
        """Treat a volume's remaining old copies as ordinary copies, because the data that replaced them is lost."""
        self.leftovers = {
            key: leftover
            for key, leftover in self.leftovers.items()
            if leftover.volume != volume or not leftover.is_kept
        }

    def forget_failed(self, source: str) -> bool:
        """Forget the failed moves from this engine, so that they are tried again. Returns whether there were any."""
        before = len(self.moves)
        self.moves = {id: move for id, move in self.moves.items() if not (move.problem and move.source == source)}
        return len(self.moves) < before

    def forget_engine(self, engine: str) -> None:
        """Forget the leftovers on an engine whose last node has left."""
        self.leftovers = {key: leftover for key, leftover in self.leftovers.items() if leftover.engine != engine}
