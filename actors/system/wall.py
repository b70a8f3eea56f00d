"""The local time in a time zone, which depends on the machine's time zone data.

Times are in milliseconds since 1970 in UTC.
"""

from datetime import UTC, datetime, timedelta, tzinfo
lazy from zoneinfo import ZoneInfo, available_timezones

from ..errors import nearest_word

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class UnknownZone(ValueError):
    """The time zone is not known on this machine. `hint` says what to do."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__(message)
        self.hint = hint


def time_in(zone: str, wall_ms: int) -> datetime:
    """The local date and time. Raises UnknownZone."""
    return (_EPOCH + timedelta(milliseconds=wall_ms)).astimezone(_zone(zone))


def ms_of(moment: datetime) -> int:
    """Convert a date and time with a time zone into milliseconds since 1970."""
    return (moment - _EPOCH) // timedelta(milliseconds=1)


def existing_ms(local: datetime, zone: tzinfo | None) -> int:
    """Return the moment at which local clocks show this time, in ms since 1970. If the clocks skip that time, return
    the first minute after the gap."""
    while True:
        moment = local.replace(tzinfo=zone)
        if moment.astimezone(UTC).astimezone(zone).replace(tzinfo=None) == local:
            return ms_of(moment)
        local += timedelta(minutes=1)


def _zone(name: str) -> tzinfo:
    if name == "UTC":
        return UTC  # Needs no time zone data.
    try:
        return ZoneInfo(name)
    except ValueError, OSError, LookupError:
        known = available_timezones()
    if not known:
        raise UnknownZone(
            f"time zone {name}: this machine has no time zone data",
            "install it (`pip install tzdata`) wherever a node runs, or use UTC",
        )
    near = nearest_word(name, sorted(known))
    hint = f"did you mean {near}?" if near else "use a name such as Europe/Berlin, or UTC"
    raise UnknownZone(f"there is no time zone {name!r}", hint)
