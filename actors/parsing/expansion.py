"""Limits on how far a short text may expand, since aliases, variables and shared definitions all repeat what is written
once."""

from collections.abc import Mapping

from .errors import InvalidCall

MOST_INSERTED = 2 << 20
"""The number of characters that all aliases of a file may stand for, and likewise all of its variables."""
MAX_DEPTH = 100
"""How deeply lists and mappings may be nested."""
TOO_DEEP = "lists and mappings are nested too deeply"
LARGEST_SPECS = 8 << 20
"""The maximum total size of a stack's specs in bytes. Together, they become one entry of the log."""
_PER_VALUE = 8
"""The approximate number of bytes of JSON syntax around each value."""


class SizeLimit:
    """Adds up the sizes of values, and stops as soon as they exceed LARGEST_SPECS. `what` names the values in the
    error."""

    def __init__(self, what: str = "the services of this stack") -> None:
        self._what = what
        self._left = LARGEST_SPECS

    def add(self, value: object, path: str) -> None:
        """Add the size of a value. A part that occurs several times counts each time. Raises InvalidCall."""
        waiting = [value]
        while waiting:
            part = waiting.pop()
            self._left -= _PER_VALUE
            if isinstance(part, str):
                self._left -= len(part) if part.isascii() else len(part.encode(errors="replace"))
            elif isinstance(part, list | tuple):
                waiting += part
            elif isinstance(part, Mapping):
                waiting += (*part, *part.values())
            if self._left < 0:
                hint = "each use of a config or secret counts; put large files into an image or a volume"
                raise InvalidCall(path, f"the size of {self._what} would exceed {LARGEST_SPECS >> 20} MiB", hint)
