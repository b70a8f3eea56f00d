"""The real clocks, for timers and timeouts, which must keep running while a test freezes time.

freezegun replaces the clocks in every module that has imported them, but does not look inside a `partial`. Before
version 3, time-machine also stops `time.monotonic` itself, but not `time.perf_counter`.
"""

import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any


def find_real(module: object, name: str) -> Any:
    """Return an attribute of `time` or `datetime`, even if freezegun has replaced it."""
    return getattr(sys.modules.get("freezegun.api"), f"real_{name}", getattr(module, name))


_ARE_SAME = time.get_clock_info("perf_counter").implementation == time.get_clock_info("monotonic").implementation
_CLOCK = "perf_counter" if _ARE_SAME else "monotonic"
monotonic: Callable[[], float] = partial(find_real(time, _CLOCK))
monotonic_ns: Callable[[], int] = partial(find_real(time, f"{_CLOCK}_ns"))


def is_frozen() -> bool:
    """Check whether freezegun or time-machine has stopped `time.monotonic`."""
    if "freezegun" not in sys.modules and "time_machine" not in sys.modules:
        return False
    before = time.monotonic()
    time.sleep(0.02)  # Longer than a tick of the clock on Windows.
    return time.monotonic() == before
