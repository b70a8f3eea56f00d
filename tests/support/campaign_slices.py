"""Which of many cases a campaign takes when it has little time."""

import os
from collections.abc import Sequence
from random import Random

IS_FULL = os.environ.get("RAFTYARD_CAMPAIGN") == "full"


def slice_of[Case: (int, str)](cases: Sequence[Case], size: int) -> list[Case]:
    """So many of the seeds or names, others with each RAFTYARD_SEED. All of them with RAFTYARD_CAMPAIGN=full."""
    if IS_FULL:
        return [*cases]
    return sorted(Random(int(os.environ.get("RAFTYARD_SEED", "0"))).sample(cases, size))
