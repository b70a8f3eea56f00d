"""Lists the problems of all services, including problems that several services share."""

from collections.abc import Iterable, Iterator

from ...causes.kinds import NotAllowed
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.values.records import ServiceRecord
from ..allowing import with_joint_setting
from ..kinds import problem
from ..replicas.cron_runs import find_hanging_run
from ..replicas.held_services import list_awaited_jobs, list_held_services
from ..replicas.memory_kills import list_kills
from ..words import some
from .facts import gather_facts, is_one_off
from .wording import find_refusal, problem_of

EXPLAINED = 100
"""The maximum number of services for which nodes are examined, because that takes time."""


def service_problems(state: ClusterState, now_ms: int) -> list[ProblemView]:
    """The problems of all services, at this time on the cluster clock."""
    problems = [problem("job-undone", service=job.name) for job in state.service_table() if job.rerun == "due"]
    refusals: dict[str, NotAllowed] = {}
    explained = 0
    for record in state.services():
        explained += bool(record.pending)
        facts = gather_facts(state, record, now_ms, explains=explained <= EXPLAINED)
        if (found := problem_of(facts)) is not None:
            problems.append(_advise_on_one_off(state, found))
            if found["kind"] == "not-allowed" and (refusal := find_refusal(facts)):
                refusals[record.name] = refusal
    joint = with_joint_setting(refusals)
    problems = [
        view | {"reason": joint[view["service"]].advice} if view["service"] in joint else view for view in problems
    ]
    problems += [problem("database-silent", service=name) for name in state.list_silent_databases(now_ms)]
    held = [*list_held_services(state, problems), *list_awaited_jobs(state, now_ms)]
    crashing = [found["service"] for found in problems if found["kind"] == "crashing"]
    return [*problems, *held, *list_kills(state, now_ms, crashing), *_list_hanging_runs(state, now_ms)]


def _advise_on_one_off(state: ClusterState, found: ProblemView) -> ProblemView:
    """Add to the failure of a one-off task how its dependents could have waited for it."""
    name = found["service"]
    if found["kind"] not in ("exited", "update-failed") or not is_one_off(state, name):
        return found
    advice = f"To make services wait until {name} has succeeded, add `condition: service_completed_successfully`"
    return found | {"reason": f"{found['reason']} {advice} to their depends_on.".strip()}


def _list_hanging_runs(state: ClusterState, now_ms: int) -> Iterator[ProblemView]:
    for service in state.service_table():
        if service.cron is None or not service.cron.blocked or not state.running_count(service.name):
            continue
        if not service.spec.time_limit_s and (found := find_hanging_run(service.name, service.cron, now_ms)):
            yield found


def still_simulated(services: Iterable[ServiceRecord]) -> Iterator[ProblemView]:
    """Report the services that are still simulated although others run for real. They all share one problem, with one
    command that fixes them."""
    names = tuple([record.name for record in services if record.is_from_simulation])
    if names:
        are, them = ("is", "it") if len(names) == 1 else ("are", "them")
        yield problem("still-simulated", services=f"{some(names, 'service')} {are} still", them=them, names=names)
