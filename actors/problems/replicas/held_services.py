"""Reports the services that wait for another one (`state/admission/gate.py`). The problem of a failed job does not
say what visitors see, and a stopped one has no problem at all."""

from collections.abc import Iterator
from shlex import quote

from ...responses import ProblemView
from ...state.admission.halts import Halt, HaltKind
from ...state.admission.starts import HaltSearch
from ...state.machine import ClusterState
from ...state.tables.services import Service
from ..kinds import problem

LONG_RUN_MS = 60_000
"""After this time, the status says how to end a job that holds up a release."""
_WORDS: dict[HaltKind, tuple[str, str, str]] = {
    "failed": ("has failed", "Fix it and deploy again.", "raftyard logs {}"),
    "paused": ("has a paused update", "Resume it, or roll back.", "raftyard service resume {}"),
    "rolled-back": ("was rolled back", "The next deployment tries again.", "raftyard up"),
    "stopped": ("is stopped", "Start it, or deploy again.", "raftyard start {}"),
    "scaled-to-zero": ("has no replicas", "Scale it up, or remove it from depends_on.", "raftyard scale {}=1"),
    "missing": ("does not exist", "Create it, or remove it from depends_on.", "raftyard service list"),
    "endless": ("never completes", "Give it the restart condition on-failure.", "raftyard service inspect {}"),
    "broken-check": (
        "has a health check that cannot run",
        "Correct the check, or use the condition service_started.",
        "raftyard service inspect {}",
    ),
    "no-backup": ("has failed", "Deploy again to retry it, or deploy with --no-backup.", "raftyard volume list"),
}
"""For each kind: the state of the service, the advice, and the command that helps."""


def describe_halt(service: Service, halt: Halt) -> ProblemView:
    """Say which service keeps this one waiting, and what helps."""
    state, advice, command = _WORDS[halt.kind]
    held = f"The new version of {service.name}" if service.admitted and service.awaits_admission else service.name
    found = problem("version-held", service=service.name, held=held, other=halt.service, state=state, reason=advice)
    if halt.service == service.name:
        found["sentence"] = f"The update of {service.name} is paused."
    if halt.kind != "rolled-back" or service.stack:
        found["command"] = command.format(quote(halt.service))
    return found


def describe_ignored_halt(service: str, halt: Halt) -> ProblemView:
    """Warn that a deployment has not waited for a service that it has left out."""
    state, _, command = _WORDS[halt.kind]
    return {
        "kind": "dependency-ignored",
        "severity": "warning",
        "sentence": f"{service} does not wait for {halt.service}, which {state}.",
        "reason": "This deployment has left that service out.",
        "command": command.format(quote(halt.service)),
        "service": service,
    }


def list_held_services(state: ClusterState, known: list[ProblemView]) -> Iterator[ProblemView]:
    """List the services that wait for a halted one. If that has a problem among the `known` ones, they get its
    command."""
    commands = {view["service"]: view["command"] for view in known}
    search = state.begin_halt_search()
    for service in state.service_table().unsettled():
        if not (service.spec.depends_on or service.awaits_backup):
            continue
        if found := _describe_outage(search, service, commands) or _describe_hold(search, service, commands):
            yield found


def _describe_outage(search: HaltSearch, service: Service, commands: dict[str, str]) -> ProblemView | None:
    """Report a service that is down because a job has failed."""
    is_down = not (service.spec.is_job or service.placed) and service.replicas > 0
    halt = search.find_start_cause(service) if is_down else None
    if halt is None or not halt.is_job or halt.kind != "failed":
        return None
    found = problem("held-by-job", service=service.name, job=halt.service)
    found["stops"] = "clients" if service.spec.ports or service.spec.domains else "service"
    found["command"] = commands.get(halt.service, found["command"])
    return found


def _describe_hold(search: HaltSearch, service: Service, commands: dict[str, str]) -> ProblemView | None:
    """Report a new version that cannot start, unless its service has a problem already."""
    if not service.awaits_admission or service.is_stopped or not service.spec.replicas or service.name in commands:
        return None
    halt = search.find_cause(service)
    if halt is None or halt.service == service.name:
        return None
    found = describe_halt(service, halt)
    if halt.kind == "failed" and halt.service in commands:
        found["command"] = commands[halt.service]
        found["severity"] = "notice"  # The failure itself has raised the alarm.
    return found


def list_awaited_jobs(state: ClusterState, now_ms: int) -> Iterator[ProblemView]:
    """List the jobs that have held up a release for a while."""
    for job in state.service_table().placed_jobs():
        runs = state.desired_tasks(job.name).running()
        if runs and now_ms - runs.first_change_ms() >= LONG_RUN_MS and state.is_awaited_run(job.name):
            yield problem("job-awaited", service=job.name)
