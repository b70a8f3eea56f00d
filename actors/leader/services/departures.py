"""Moves the services that have left their stack towards their removal (`state/releases/departure_choice.py`)."""

from msgspec.structs import replace

from ...scheduling.reconcile import plan_repair
from ...state.forks import fork, run_everything
from ...state.machine import ClusterState
from ...state.releases.departure_choice import can_stop
from ...state.tables.services import Service
from ...state.values.commands import AdvanceDeparture, Command, RemoveService
from ...state.values.departures import Departure, Obstacle
from ..controller import NOW, Controller
from ..term import Term

ROOM_WAIT_MS = 500
"""A replica that the planner has not placed within this time lacks room."""


class Departures(Controller):
    """Moves leaving services through their phases. Its commands are proposed alone, so that no plan starts a successor
    on data to which its predecessor returns."""

    proposes_alone = True

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._waiting_since_ms: dict[tuple[str, int, tuple[str, ...]], int | None] = {}
        """Since when a release has been waiting for room. The key is the leaving service, the deployment, and the
        waiting services. The value becomes None once the case has been examined."""

    def next_deadline_ns(self) -> int | None:
        state = self.leader.state
        for service in state.service_table().leavers():
            if state.judge_departure(service, self.term.clock_ms()) == "monitoring":
                return NOW
        return NOW if any(self._waiting_since_ms.values()) else None

    def due_commands(self) -> list[Command]:
        state = self.leader.state
        leavers = state.service_table().leavers()
        known, self._waiting_since_ms = self._waiting_since_ms, {}
        commands: list[Command] = []
        for service in leavers:
            step = state.choose_departure_step(service, self.term.clock_ms())
            if step is not None and step == service.departure:
                step = self._make_room(service, step, known)
            if step != service.departure:
                chosen_at = state.find_last_decision(service)
                commands.append(AdvanceDeparture(name=service.name, chosen_at=chosen_at, departure=step))
        return commands

    def _make_room(
        self, service: Service, departure: Departure, known: dict[tuple[str, int, tuple[str, ...]], int | None]
    ) -> Departure | None:
        """Stop a service if the release waits for its slots, memory or GPUs."""
        state, now_ms = self.leader.state, self.term.clock_ms()
        if departure.phase not in ("serving", "handed-over") or service.spec.is_job:
            return departure
        if state.list_outdated(departure):
            return departure
        waiting = _list_waiting(state, service, departure, now_ms)
        if not waiting:
            return departure
        key = service.name, departure.last_index, tuple([member.name for member in waiting])
        since_ms = self._waiting_since_ms[key] = known.get(key, now_ms)
        if since_ms is None or now_ms - since_ms < ROOM_WAIT_MS:
            return departure
        self._waiting_since_ms[key] = None
        helped = _list_helped(state, service, self.term.number, now_ms)
        obstacles = [
            Obstacle(successor=member.name, resource="room", is_new=member.update is None)
            for member in waiting
            if member.name in helped
        ]
        if not obstacles:
            return departure
        return replace(departure, phase="stopped", obstacles=tuple(obstacles)) if can_stop(service) else None


def _list_waiting(state: ClusterState, leaver: Service, departure: Departure, now_ms: int) -> list[Service]:
    """List the services that the release has changed, and that wait for nothing but a node."""
    return [
        member
        for member in state.service_table().unsettled()
        if member.stack == leaver.stack and member.departure is None and member.updated_index >= departure.first_index
        if member.held <= member.done and state.why_held_back(member.name, now_ms) is None
        if member.pending or _is_update_stuck(state, member)
    ]


def _is_update_stuck(state: ClusterState, member: Service) -> bool:
    return member.is_updating and not state.desired_tasks(member.name).of_version(member.template)


def _list_helped(state: ClusterState, leaver: Service, term: int, now_ms: int) -> list[str]:
    """List the services that can start a replica only after the leaving services of this stack have been removed."""
    copy = fork(state)
    before = _list_starting(copy, now_ms)
    for other in state.service_table().leavers():
        if other.stack == leaver.stack:
            copy.apply(copy.applied_index + 1, term, RemoveService(name=other.name))
    run_everything(copy)
    return [name for name in _list_starting(copy, now_ms) if name not in before]


def _list_starting(state: ClusterState, now_ms: int) -> list[str]:
    plan = plan_repair(state, now_ms)
    return [part.service for part in plan.services if part.starts] if plan else []
