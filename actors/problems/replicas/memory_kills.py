"""Names the services that have run out of memory lately. Once they run again, nothing else would show it."""

from collections.abc import Collection, Iterator

from ...causes.memory import OutOfMemory, read_kill
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.tables.exit_history import EXITS_KEPT
from ...state.tables.services import Service
from ..kinds import problem
from ..words import counted, span

KILL_SHOWN_S = 600
MAX_SHOWN_S = 3_600
"""Repeated kills are shown for twice the time between the last two, but at least for KILL_SHOWN_S and at most for this
long."""
RELATED_S = 2 * 86_400
"""Kills within this time count as repeated, even if they only hit a nightly job."""


def list_kills(state: ClusterState, now_ms: int, explained: Collection[str]) -> Iterator[ProblemView]:
    """Report kills for lack of memory. A single kill is only a notice. Repeated kills are also only a notice for the
    services in `explained`, which already have a more informative error."""
    for service in state.service_table():
        repeated = None if service.name in explained else _find_repeated_kills(service, now_ms)
        if found := repeated or _find_last_kill(state, service, now_ms):
            yield found


def _find_repeated_kills(service: Service, now_ms: int) -> ProblemView | None:
    if len(service.memory_kills) < 2:
        return None
    last = service.memory_kills[-1]
    related = [kill for kill in service.memory_kills if last.at_ms - kill.at_ms <= RELATED_S * 1_000]
    # Another limit or another image may have been the cure.
    if len(related) < 2 or last.version != service.next_template:
        return None
    age_s, between_s = (now_ms - last.at_ms) / 1_000, (last.at_ms - related[-2].at_ms) / 1_000
    if age_s >= min(max(2 * between_s, KILL_SHOWN_S), MAX_SHOWN_S):
        return None
    times = f"{counted(len(related), 'time')} within {span((last.at_ms - related[0].at_ms) / 1_000)}"
    cause = OutOfMemory(of_host=last.of_host)
    return problem(
        "memory-kills", service=service.name, times=times, cause=str(cause), reason=cause.advice, age_s=age_s
    )


def _find_last_kill(state: ClusterState, service: Service, now_ms: int) -> ProblemView | None:
    kills = {exit.task: cause for exit in service.exits if (cause := read_kill(exit.reason))}
    ended = state.history(service.name, EXITS_KEPT) if kills else ()
    last = next((past for past in ended if past.task in kills), None)
    if last is None or (age_s := (now_ms - last.at_ms) / 1_000) >= KILL_SHOWN_S:
        return None
    cause = kills[last.task]
    return problem("out-of-memory", service=service.name, cause=str(cause), reason=cause.advice, age_s=age_s)
