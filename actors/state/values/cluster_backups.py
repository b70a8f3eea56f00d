"""What cluster 0 knows about the backups of all clusters' state."""

import msgspec

from ..specs.backups import Keep, VolumeBackup
from .volume_backups import Snapshot

NAME = "raftyard:cluster"
"""The name that the backups of the state have in the repository, in place of a volume's name. No volume can have this
name."""
SCHEDULE = "17 * * * *"
KEEP = Keep(last=24, daily=14, weekly=8, monthly=12)


class ClusterBackups(msgspec.Struct, frozen=True, kw_only=True):
    """The settings and the status of the backups of the state.

    newest: the last successful backup. Its `history` is empty in a restored cluster, which begins a history of its own.
    tried_ms: when the last attempt began, in ms since 1970. problem: why that attempt failed.
    """

    settings: VolumeBackup
    newest: Snapshot
    tried_ms: int
    problem: str = ""
