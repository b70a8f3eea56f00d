"""Logs of older rules, which today's scheduler can no longer write. Never record them again.

They are the commands that `ControlLoop` and its subclasses applied in version 0.9.0, whose scheduler still followed
all earlier rules. The name of a log tells its story.
"""

import zlib
from base64 import b64decode
from functools import cache
from pathlib import Path

import msgspec

from raftyard.actors.state.values import commands as c


def read_older_log(rules, story):
    """Return the term and the command of each entry."""
    return [(term, c.decode(entry)) for term, entry in _read_logs()[f"{rules}: {story}"]]


@cache
def _read_logs():
    packed = b64decode(Path(__file__).with_suffix(".base64").read_text())
    return msgspec.msgpack.decode(zlib.decompress(packed))
