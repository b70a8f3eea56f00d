"""The bounds of numbers in specs and settings. A field declares them with its type.

`parsing/` checks them in what users send, and /openapi.json contains them. What the log contains is not checked.
"""

from typing import Annotated

import msgspec

MAX_REPLICAS = 10_000_000
"""The maximum number of replicas of one service. Higher numbers are considered a mistake."""
MAX_CAPACITY = 1_000_000_000
"""The maximum number of slots of one node."""
MAX_NAME = 200
MAX_NOTES = 100
"""How many notes a stack remembers as shown."""
MAX_DEVICES = 32
"""The maximum number of GPU devices of a node that can be allocated separately."""
WHOLE = 1_000
"""The number of thousandths (milli) in a whole device."""


def between(least: float, most: float) -> msgspec.Meta:
    """Declare the bounds of a number, which are inclusive."""
    return msgspec.Meta(extra_json_schema={"minimum": least, "maximum": most})


Count = Annotated[int, between(0, MAX_REPLICAS)]
Units = Annotated[int, between(0, MAX_CAPACITY)]
"""An amount of a resource."""
Patience = Annotated[float, between(0, 86_400)]
"""Seconds for which replicas on a silent node are waited for."""
Seconds = Annotated[float, between(0, 1_000_000_000)]
Fraction = Annotated[float, between(0, 1)]
Usage = Annotated[float, between(0, 1_000_000_000_000)]
Port = Annotated[int, between(0, 65_535)]
Mebibytes = Annotated[int, between(0, 1 << 30)]
UserId = Annotated[int, between(0, 2**32 - 2)]
"""The ID of a user, a group or a process."""
