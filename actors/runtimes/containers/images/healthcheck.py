"""Reads the health check of an image. Pure."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import asdict, replace

from ....state.specs.containers import CheckTimes, Healthcheck

_NANO = 1_000_000_000


def image_healthcheck(config: Mapping[str, Any]) -> Healthcheck | None:
    """Convert the health check in an image's configuration. The API uses nanoseconds, and 0 for the default."""
    check = config.get("Healthcheck") or {}
    test = tuple(check.get("Test") or ())
    if not test or test[0] == "NONE":
        return None
    usual = Healthcheck()
    return Healthcheck(
        test=test,
        interval_s=check.get("Interval", 0) / _NANO or usual.interval_s,
        timeout_s=check.get("Timeout", 0) / _NANO or usual.timeout_s,
        retries=check.get("Retries", 0) or usual.retries,
        start_period_s=check.get("StartPeriod", 0) / _NANO,
        start_interval_s=check.get("StartInterval", 0) / _NANO or usual.start_interval_s,
    )


def with_times(check: Healthcheck | None, times: CheckTimes | None) -> Healthcheck | None:
    """Apply the times that a spec has for the image's check."""
    if check is None or times is None:
        return check
    return replace(check, **{name: value for name, value in asdict(times).items() if value})
