"""Determines when a cron schedule is due. `cronsim` evaluates the expression, and the system knows the time zones.

As in Debian's cron, a time that a clock change skips comes right after the change, and one that occurs twice counts
once. A schedule whose minute or hour starts with `*` follows the time that actually passes.
"""

from collections.abc import Iterable, Iterator

from cronsim import CronSim, CronSimError

from ...parsing.errors import InvalidCall, within
from ...state.specs.backups import VolumeBackup
from ...state.specs.service import ServiceSpec
from ...system.wall import UnknownZone, existing_ms, ms_of, time_in

Scheduled = ServiceSpec | VolumeBackup
"""What has a `schedule` and a `time_zone`."""
LONGEST = 200
EXAMPLE = 'minute hour day month weekday, for example "*/5 * * * *" or "30 3 * * MON-FRI"'


class WrongSchedule(ValueError):
    """The schedule is invalid, or the time zone is not known on this machine."""


def check_schedule(spec: ServiceSpec) -> None:
    """Raises InvalidCall if a schedule or time zone of a service is invalid: for its runs, or for backups."""
    if spec.is_cron:
        check_times(spec, "$")
    for i, backup in enumerate(spec.backups):
        if backup.schedule:
            check_times(backup, f"$.backups[{i}]")


def check_times(spec: Scheduled, path: str) -> None:
    """Check a single schedule, and raise InvalidCall if it is invalid. `path` is its location in the document."""
    try:
        time_in(spec.time_zone, 0)
    except UnknownZone as error:
        raise InvalidCall(f"{path}.time_zone", str(error), error.hint) from None
    try:
        due = due_after(spec, 0)
    except WrongSchedule as error:
        raise InvalidCall(f"{path}.schedule", str(error), f"write {EXAMPLE}") from None
    if due is None:
        raise InvalidCall(f"{path}.schedule", f"{spec.schedule!r} is never due", f"write {EXAMPLE}")


def check_schedules(stack: str, services: Iterable[tuple[str, ServiceSpec]]) -> None:
    """Check the schedules of all services of a stack. Errors contain paths into its Compose document."""
    for name, spec in services:
        with within(f"$.services.{name.removeprefix(stack + '_')}.x-raftyard"):
            check_schedule(spec)


def due_after(spec: Scheduled, wall_ms: int) -> int | None:
    """Return the first scheduled time after `wall_ms`, or None if there is none within 50 years. Raises
    WrongSchedule."""
    return next((due for due in _times(spec, wall_ms, is_back=False) if due > wall_ms), None)


def due_before(spec: Scheduled, wall_ms: int) -> int | None:
    """Return the last scheduled time at or before `wall_ms`. Raises WrongSchedule."""
    return next((due for due in _times(spec, wall_ms + 1, is_back=True) if due <= wall_ms), None)


def how_often(spec: Scheduled, after_ms: int, until_ms: int, most: int) -> int:
    """Count how often the schedule is due after `after_ms` and up to `until_ms`. Counting stops at `most`."""
    count, due = 0, due_after(spec, after_ms)
    while due is not None and due <= until_ms and count < most:
        count, due = count + 1, due_after(spec, due)
    return count


def shown(wall_ms: int, zone: str) -> str:
    """The time with the offset of its time zone. Raises WrongSchedule."""
    try:
        return time_in(zone, wall_ms).isoformat(timespec="seconds")
    except UnknownZone as error:
        raise WrongSchedule(f"{error}; {error.hint}") from None


def _keeps_local_time(spec: Scheduled) -> bool:
    """Whether a schedule with seconds specifies a time of day. `cronsim` only adjusts schedules without seconds to
    clock changes."""
    fields = spec.schedule.split()
    return len(fields) == 6 and not fields[1].startswith("*") and not fields[2].startswith("*")


def _times(spec: Scheduled, wall_ms: int, *, is_back: bool) -> Iterator[int]:
    """Yield the scheduled times in order, starting from `wall_ms`. In the hour that occurs twice, the first result may
    be before the start; callers check this."""
    if len(spec.schedule) > LONGEST:
        raise WrongSchedule(f"longer than {LONGEST} characters")
    try:
        start = time_in(spec.time_zone, wall_ms)
        if _keeps_local_time(spec):
            for local in CronSim(spec.schedule, start.replace(tzinfo=None), reverse=is_back):
                yield existing_ms(local, start.tzinfo)
        else:
            yield from map(ms_of, CronSim(spec.schedule, start, reverse=is_back))
    except CronSimError as error:
        what = str(error).replace("Bad ", "it cannot be read: bad ").replace("Wrong number", "it has a wrong number")
        raise WrongSchedule(f"{spec.schedule!r}: {what}") from None
    except UnknownZone as error:
        raise WrongSchedule(f"{error}; {error.hint}") from None
    except OverflowError:  # The end of the calendar.
        return
