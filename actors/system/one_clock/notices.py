"""Warns of what a program does outside of virtual time, where its tests could pass by mistake."""

import warnings
from types import FrameType

from .callers import find_innermost, module_of


class Notices:
    """The warnings of one system, each given once. `one_clock` is its argument."""

    def __init__(self, one_clock: bool | None) -> None:
        self._one_clock = one_clock
        self._given: set[str] = set()
        self._error: Warning | None = None

    def warn(self, message: str, frame: FrameType | None) -> None:
        """Warn at the line that the program has reached in this stack."""
        if message in self._given:
            return
        self._given.add(message)
        frame = find_innermost(frame)
        place = ("<program>", 0, "") if frame is None else (frame.f_code.co_filename, frame.f_lineno, module_of(frame))
        try:
            warnings.warn_explicit(message, RuntimeWarning, *place)
        except Warning as error:  # Warnings are errors, and the program could catch this one.
            self._error = self._error or error

    def suggest_one_clock(self, name: str, frame: FrameType) -> None:
        """Warn that something uses real time, unless the user has chosen that."""
        if self._one_clock is None:
            advice = "pass one_clock=True to simulate it, or one_clock=False to accept this"
            self.warn(f"{name} does not follow virtual time; {advice}", frame)

    def raise_error(self) -> None:
        """Raise the first warning that a filter has made an error."""
        error, self._error = self._error, None
        if error is not None:
            raise error
