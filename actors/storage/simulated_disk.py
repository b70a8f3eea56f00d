"""The disk that all simulated storage of one process shares, and its faults."""

import os
from errno import ENOSPC, EROFS
from typing import Literal

DiskFault = Literal["", "full", "exhausted", "read-only", "frozen"]


class SimulatedDisk:
    """A simulated disk. Set `fault` to break it, and to "" to repair it.

    full       An application has filled it. The log can still be written, because it has a reserve.
    exhausted  The reserve is used up, too, so all writes fail.
    read-only  All writes fail.
    frozen     No write completes until it is repaired.
    """

    path = "/var/lib/raftyard"

    def __init__(self) -> None:
        self.fault: DiskFault = ""

    @property
    def write_error(self) -> OSError | None:
        """What a write of Raftyard raises at the moment."""
        return None if self.fault == "full" else self.application_error

    @property
    def application_error(self) -> OSError | None:
        """What a write of an application, which has no reserve, raises at the moment."""
        number = {"full": ENOSPC, "exhausted": ENOSPC, "read-only": EROFS}.get(self.fault)
        return None if number is None else OSError(number, os.strerror(number))
