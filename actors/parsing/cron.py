"""Validates the schedule of a spec, except for the expression itself, which is parsed when the request is received."""

from collections.abc import Iterator

from ..state.specs.service import ServiceSpec
from .errors import InvalidCall


def cron_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    if spec.is_cron and not spec.schedule:
        hint = 'write minute hour day month weekday, for example "*/5 * * * *"'
        yield InvalidCall("$.schedule", "a cron service needs a schedule", hint)
    if spec.is_cron:
        return
    plain = ServiceSpec()
    for field in ("schedule", "time_zone", "overlap", "window_s"):
        if getattr(spec, field) != getattr(plain, field):
            hint = "omit it, or use mode cron"
            yield InvalidCall(f"$.{field}", f"a {spec.mode} service has no schedule", hint)
