"""Reads the health check of an image. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....state.specs.containers import Healthcheck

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
