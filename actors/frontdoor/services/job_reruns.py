"""Decides which jobs a deployment repeats although their specs are the same.

Tools such as Flyway have a fixed image, and mount their migrations. The client sends the digests of such files
(`raftyard/projects/job_inputs.py`), and each job stores the last ones. A job is repeated by raising `reruns` in its
spec, so that plans, releases, backups and dependents treat it like any changed job.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ...parsing.compose.document import StackSpec
from ...state.specs.networking import KnownJob, KnownStack


class JobReview(NamedTuple):
    """What a deployment has found out about the files of its jobs."""

    inputs: dict[str, str] = {}
    """See `PutStack.job_inputs`."""
    uncertain: tuple[str, ...] = ()
    """The jobs that are not repeated, although their files may have changed."""


def repeat_jobs(name: str, stack: StackSpec, known: KnownStack) -> tuple[StackSpec, JobReview]:
    """Give each service its number of reruns, and raise it for the jobs that have to run again."""
    findings, specs = stack.networking.findings, dict(stack.services)
    repeated = _select_named([f"{name}_{service}" for service in findings.named], known)
    uncertain = [f"{name}_{service}" for service in findings.unread_inputs]
    inputs = {}
    for service, digests in findings.job_inputs.items():
        full_name = f"{name}_{service}"
        job, reruns = known.jobs.get(full_name, KnownJob()), _count_reruns(known, full_name)
        if job.inputs == _write_record(reruns, digests):
            continue
        if job.inputs and _has_new_input(job, reruns, digests):
            repeated.append(full_name)
        else:
            uncertain.append(full_name)
            if job.inputs and job.ended_ms is None:
                continue  # Its output cannot be told from its input until it has ended.
        inputs[full_name] = _write_record(reruns + (full_name in repeated), digests)
    for service, spec in specs.items():
        reruns = _count_reruns(known, service) + (service in repeated)
        if reruns != spec.reruns:
            specs[service] = replace(spec, reruns=reruns)
    uncertain = [job for job in dict.fromkeys(uncertain) if job in known.jobs and job not in repeated]
    return replace(stack, services=tuple(specs.items())), JobReview(inputs, tuple(uncertain))


def _select_named(named: list[str], known: KnownStack) -> list[str]:
    """Select the completed jobs that a command names, unless it names other services, too. A job that has not completed
    is running, or is retried anyway."""
    if not all(service in known.jobs for service in named):
        return []
    return [job for job in named if known.jobs[job].is_completed]


def _count_reruns(known: KnownStack, service: str) -> int:
    spec = known.last_spec(service)
    return 0 if spec is None else spec.reruns


def _write_record(reruns: int, digests: Iterable[str]) -> str:
    """Write `Service.inputs`: the rerun that gets these files, and their digests."""
    return " ".join([str(reruns), *sorted(digests)])


def _has_new_input(job: KnownJob, reruns: int, digests: Mapping[str, int | None]) -> bool:
    """Check for a file that the job has not seen. What has changed before the end of its run may be its own output."""
    recorded_reruns, *recorded_digests = job.inputs.split()
    if int(recorded_reruns) > reruns:
        return True  # The rerun for these files was withdrawn.
    recorded = set(recorded_digests)
    for digest, changed_ms in digests.items():
        if digest in recorded:
            continue
        if changed_ms is None or (job.ended_ms is not None and changed_ms > job.ended_ms):
            return True
    return False
