"""Validates `autoscale` in a spec, and the load of its simulated replicas."""

from collections.abc import Iterator

from ..state.specs.service import ServiceSpec
from .errors import InvalidCall

MOST_METRICS = 10
MOST_STEPS = 100
MOST_USED = 1_000_000_000_000
LEAST_TARGET = 1e-6
_OF_RESERVED = {"cpu": "cpu_milli", "memory": "memory_mib"}


def autoscale_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    policy = spec.autoscale
    if policy is None:
        return
    if spec.mode != "replicated":
        hint = "omit it; only the number of replicas of a replicated service can follow its usage"
        yield InvalidCall("$.autoscale", f"a {spec.mode} service cannot be autoscaled", hint)
    if policy.min > policy.max:
        hint = "raise max, or lower min"
        yield InvalidCall("$.autoscale.min", f"min {policy.min} is above max {policy.max}", hint)
    if not LEAST_TARGET <= policy.target <= MOST_USED:
        hint = "specify the desired mean usage, for example 60 (percent of the reserved cpu)"
        yield InvalidCall("$.autoscale.target", f"{policy.target:g} is not a valid target", hint)
    reserved = _OF_RESERVED.get(policy.metric)
    if reserved is not None and not getattr(spec.reservations, reserved):
        hint = f"set reservations.{reserved}, or use the metric {reserved}, which is not a percentage"
        message = f"{policy.metric} is in percent of what a replica reserves, and it reserves none"
        yield InvalidCall("$.autoscale.metric", message, hint)
    yield from _metric_faults(policy.metric, "$.autoscale.metric")


def load_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    """Yield all errors in the usage of simulated replicas."""
    how = spec.simulate
    for field, metrics in (("usage", how.usage), ("demand", how.demand)):
        if len(metrics) > MOST_METRICS:
            yield InvalidCall(f"$.simulate.{field}", f"{len(metrics)} metrics", f"use at most {MOST_METRICS}")
        for name in metrics:
            yield from _metric_faults(name, f"$.simulate.{field}.{name[:50]}")
            if name in _OF_RESERVED:
                hint = f"use {_OF_RESERVED[name]}"
                yield InvalidCall(f"$.simulate.{field}.{name}", f"{name} has no unit", hint)
    for name, demand in how.demand.items():
        path = f"$.simulate.demand.{name}"
        if isinstance(demand, int | float):
            continue
        if not 0 < len(demand) <= MOST_STEPS:
            yield InvalidCall(path, f"{len(demand)} steps", f"use 1 to {MOST_STEPS}")
        before = -1.0
        for i, step in enumerate(demand):
            if step.after_s <= before:
                message = f"{step.after_s:g} does not come after {before:g}"
                yield InvalidCall(f"{path}[{i}].after_s", message, "sort the steps by time")
            before = step.after_s


def _metric_faults(name: str, path: str) -> Iterator[InvalidCall]:
    if not 0 < len(name) <= 50 or not all(letter.isalnum() or letter in "_-." for letter in name):
        yield InvalidCall(path, f"{name[:50]!r} is not a valid name", "use up to 50 letters, digits, _ - or .")
