"""The interface of the programs that read and write data for a copy."""

from typing import Protocol


class CopyProgram(Protocol):
    """Reads or writes the data of a volume. `mirror/frames.py` describes the frames."""

    def write(self, data: bytes) -> None:
        """Send data to the program, and wait until it has taken it. Raises EngineRefused."""

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        """Return the letter and content of the next frame, or None if there is none yet. Raises EngineRefused."""

    def close(self) -> None:
        """End the program, if it still runs."""
