"""The interface of the programs that read and write data for a copy."""

from __future__ import annotations

from typing import Protocol


class CopyProgram(Protocol):
    """Reads or writes the data of a volume. The frames are those of `mirror/frames.py`."""

    def write(self, data: bytes) -> None:
        """Wait until the program has taken it. Raises EngineRefused."""

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        """The letter and content of the next frame, or None if there is none yet. Raises EngineRefused."""

    def close(self) -> None:
        """The program ends, if it still runs."""
