"""Decides whether rotation may have deleted the beginning of a log.

Docker does not say so, and only root can see its files. But once a log has lost a file, all of its files except the
newest are full, which can be detected by adding up the sizes of its lines.
"""

from collections.abc import Sequence
from datetime import UTC, datetime

import msgspec

from ..units import NS_PER_S
from .interface import OutputLine

_ESCAPED_BY_DOCKER = (b"<", b">", b"&")
"""The characters that Docker escapes. Each takes five more bytes in its files."""


class Rotation(msgspec.Struct, frozen=True, kw_only=True):
    """A log may have lost lines if it takes at least `min_bytes`, and its first line is later than `begun_ns`.
    `line_bytes`: what is stored with each line besides its text. `is_certain`: the runtime knows that lines were
    deleted."""

    min_bytes: int = 0
    line_bytes: int = 0
    begun_ns: int = 0
    is_certain: bool = False

    def measure_lines(self, lines: Sequence[OutputLine]) -> int:
        """Estimate the bytes that these lines take in the engine's files."""
        encoded = msgspec.json.encode([line.text for line in lines])
        return len(encoded) + 5 * sum(map(encoded.count, _ESCAPED_BY_DOCKER)) + self.line_bytes * len(lines)

    def describe_loss(self, replica: str, first_ns: int) -> str:
        """Say where a log begins, as an omission of an `OutputPage`."""
        time = datetime.fromtimestamp(first_ns // NS_PER_S, UTC)
        has = "has" if self.is_certain else "may have"
        return f"the log of {replica} begins at {time:%Y-%m-%dT%H:%M:%SZ}; rotation {has} deleted earlier lines"
