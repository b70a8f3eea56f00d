"""Defaults that must not be confused with the same number stated in a spec.

A replica's digest covers its encoded spec, and a replica is replaced if its digest changes. msgspec leaves a field out
if its value is the same object as the default. Python 3.15 has only one object for each integer up to 1024, but earlier
versions stopped at 256, so the digests of running replicas include a stated `mode: 0444`. The members of an IntEnum are
objects of their own, which are equal to their numbers and are encoded like them.
"""

from enum import IntEnum


class Unstated(IntEnum):
    """The defaults from 257 to 1024 of the fields that a replica is created from."""

    FILE_MODE = 0o444
    VOLUME_MODE = 0o755
    GPU_MILLI = 1000
