"""The methods of `datetime` and `date` that read the clock.

They are replaced inside the real classes. A subclass in their place would be a different type for SQLite, YAML, pickle
and `type(value) is datetime`, and libraries that are imported meanwhile would register it permanently.
"""

import datetime as datetime_module
from datetime import UTC, date, datetime, tzinfo
from typing import Any

from ...real_time import find_real
from ..standard_waits import Replacement
from ..waits import Waits
from .clocks import Simulated, read_wall_ns
from .places import replace_in_class


def _now(seconds: float, cls: type[datetime], tz: tzinfo | None = None) -> datetime:
    return cls.fromtimestamp(seconds, tz)


def _utcnow(seconds: float, cls: type[datetime]) -> datetime:
    return cls.fromtimestamp(seconds, UTC).replace(tzinfo=None)


def _today(seconds: float, cls: type[date]) -> date:
    return cls.fromtimestamp(seconds)


_CONSTRUCTORS: dict[str, Any] = {"now": _now, "utcnow": _utcnow, "today": _today}


class _DateMethod(Simulated):
    def _describe(self) -> str:
        return self._real.__qualname__

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        microseconds = read_wall_ns(waits) // 1_000  # Like the real methods, this never rounds up.
        return _CONSTRUCTORS[self._name](microseconds / 10**6, *arguments, **options)


def _replace(class_name: str, name: str) -> Replacement:
    cls = find_real(datetime_module, class_name)
    return replace_in_class(cls, name, classmethod(_DateMethod(vars(cls)[name])))


DATES = {
    "now": _replace("datetime", "now"),
    "utcnow": _replace("datetime", "utcnow"),
    "today": _replace("date", "today"),
}
