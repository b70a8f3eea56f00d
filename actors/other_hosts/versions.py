"""Recognizes a host whose recorded version is too old to work with this one."""

import re

PREVIOUS_RELEASE = (0, 9)
"""The oldest version that this one works with."""
_NUMBERS = re.compile(r"(\d{1,9})\.(\d{1,9})", re.ASCII)


def is_too_old(version: str) -> bool:
    """Check whether a version is older than the previous release."""
    found = _NUMBERS.match(version)
    return found is not None and (int(found[1]), int(found[2])) < PREVIOUS_RELEASE


def describe_too_old(version: str) -> str:
    """Say why a host with this version is refused, and what to do."""
    return f"is refused for its incompatible version: it last ran Raftyard {version}; upgrade it"
