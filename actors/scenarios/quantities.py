"""Times and fractions in readable form: 250ms, 5s, 2m; 5%."""

import re
from datetime import UTC, datetime, timedelta
from typing import Annotated

from msgspec import Meta

from ..faults.amounts import ns_of as ns_of, share_of as share_of
from ..units import DURATION_UNITS

_MOMENT = r"(?!0000)\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])T([01]\d|2[0-3]):[0-5]\d(:[0-5]\d)?Z"

Duration = Annotated[
    str,
    Meta(
        pattern=rf"^(\d{{1,18}}(\.\d+)?({DURATION_UNITS}))+$",
        description="A time with its unit: 250ms, 5s, 2m.",
        extra={"means": "a time with its unit, such as 250ms, 5s or 2m"},
    ),
]
Share = Annotated[
    str,
    Meta(
        pattern=r"^(100(\.0+)?|\d{1,2}(\.\d+)?)%$",
        description="A share of all messages: 5%.",
        extra={"means": "a share from 0% to 100%, such as 5%"},
    ),
]

Moment = Annotated[
    str,
    Meta(
        pattern=f"^{_MOMENT}$",
        description="A date and time in UTC: 2026-03-28T23:59Z.",
        extra={"means": "a date and time in UTC, such as 2026-03-28T23:59Z"},
    ),
]


def epoch_ns_of(moment: str) -> int:
    """Convert a time such as `2026-03-28T23:59Z` to nanoseconds since 1970. Days beyond the end of a month roll over
    into the next month. Raises ValueError."""
    if re.fullmatch(_MOMENT, moment) is None:
        raise ValueError(f"{moment!r} is not a moment; write it as 2026-03-28T23:59Z")
    day = timedelta(days=int(moment[8:10]) - 1)
    begun = datetime.fromisoformat(f"{moment[:8]}01{moment[10:-1]}+00:00") + day
    return int((begun - datetime(1970, 1, 1, tzinfo=UTC)).total_seconds()) * 1_000_000_000


def text_of(t_ns: int) -> str:
    """`3.214 s`, for display."""
    return f"{t_ns / 1e9:.3f} s"
