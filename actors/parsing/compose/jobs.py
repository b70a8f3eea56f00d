"""The top-level `jobs` of a Compose document, which a deployment never starts."""

from collections.abc import Mapping
from typing import Any

from ..errors import InvalidCall
from .notes import Notes
from .values import kind_of

_ON_SCHEDULE = 'move it to services, with x-raftyard: {mode: cron, schedule: "…"} instead of triggers'
_ON_REQUEST = "move it to services, with a profile instead of triggers, and start it with `raftyard run`"


def leave_out_jobs(jobs: object, services: Mapping[str, Mapping[str, Any]], notes: Notes) -> None:
    """Report each job as ignored, and name Raftyard's equivalent. Raises InvalidCall if a service would start without a
    job that it needs."""
    if not isinstance(jobs, Mapping):
        raise InvalidCall("$.jobs", f"expected an object, got {kind_of(jobs)}", "write each job below its name")
    for name, job in jobs.items():
        match job:
            case {"triggers": {"schedule": [_, *_]}}:
                equivalent = _ON_SCHEDULE
            case _:
                equivalent = _ON_REQUEST
        notes.add(f"$.jobs.{str(name)[:100]}", f"not deployed: {equivalent}")
    for name, service in services.items():
        dependencies = service.get("depends_on")
        if not isinstance(dependencies, Mapping | list | tuple):
            continue
        for other in map(str, dependencies):
            if other in jobs and other not in services:
                message = f"{name} depends on the job {other[:100]}, and top-level jobs are not deployed"
                hint = "make it a pre_start step, or a service with condition: service_completed_successfully"
                raise InvalidCall(f"$.services.{name}.depends_on", message, hint)
