"""Describes which services may write to the same volume or directory (`state/services/volume_sharing.py`)."""

import msgspec


class DeclaredVolume(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The range of log entries during which a service's definition has declared that it writes to a volume."""

    name: str
    since_index: int = 0
    """0: since before hosts looked for other writers."""
    until_index: int | None = None
    """None while the service still declares the volume."""

    def ended_before(self, other: DeclaredVolume) -> bool:
        return self.until_index is not None and self.until_index <= other.since_index


class AllowedWriters(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Who else may write to the data that a replica mounts at `target`."""

    target: str
    services: tuple[str, ...] = ()
    """Services of the same stack."""
    includes_outsiders: bool = False
    """Whether other stacks, and containers that Raftyard has not started, may do so."""
    is_database: bool = False
    """Whether a database has its files there. No second server starts on them, whatever the fields above allow."""
