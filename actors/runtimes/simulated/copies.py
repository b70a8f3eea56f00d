"""Copies between simulated engines: the programs that read and write the data of their volumes."""

from collections.abc import Iterator
from itertools import chain

import msgspec

from ..interface import ReplicaKey
from .database_data import DatabaseData
from .volumes import SimulatedVolume

_COPY_STEPS = 50
"""How many polls of a program find no frame in each round. Together, they take a second."""


class SimulatedProgram:
    """A `CopyProgram` that ignores its input, and ends each round at once. Subclasses add what they do."""

    def write(self, data: bytes) -> None:
        """Do nothing."""

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        return b".", b""

    def close(self) -> None:
        """There is nothing to release."""


class SimulatedReader(SimulatedProgram):
    """The program that reads a volume in rounds: a `CopyProgram` that takes its time."""

    def __init__(self, volume: SimulatedVolume) -> None:
        self._volume = volume
        self._frames: Iterator[tuple[bytes, bytes] | None] = iter(())

    def write(self, data: bytes) -> None:
        """Begin another round after the current one."""
        self._frames = chain(self._frames, self._round())

    def _round(self) -> Iterator[tuple[bytes, bytes] | None]:
        yield from [None] * _COPY_STEPS
        yield b"d", msgspec.msgpack.encode((list(self._volume.written_ns.items()), self._volume.database))
        yield b".", b""

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        return next(self._frames, None)


class SimulatedWriter(SimulatedProgram):
    """The program that writes what a `SimulatedReader` has read."""

    def __init__(self, volume: SimulatedVolume) -> None:
        self._volume = volume

    def write(self, data: bytes) -> None:
        written, database = msgspec.msgpack.decode(data, type=tuple[list[tuple[ReplicaKey, int]], DatabaseData])
        self._volume.written_ns = dict(written)
        self._volume.database = database


class SimulatedImageReader(SimulatedProgram):
    """The program that reads an image, which consists of its ID, in a single round."""

    def __init__(self, id: str) -> None:
        self._frames = iter([*[None] * _COPY_STEPS, (b"d", id.encode()), (b".", b"")])

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        return next(self._frames, None)


class SimulatedImageWriter(SimulatedProgram):
    """The program that adds an image to the `images` of an engine."""

    def __init__(self, images: dict[str, None]) -> None:
        self._images = images

    def write(self, data: bytes) -> None:
        self._images[data.decode()] = None
