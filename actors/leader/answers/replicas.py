"""The leader's list of replicas: all that should run, with or without a task, and all that have finished.

This decides their states, as far as the log knows them. `problems/replica_status.py` adds what engines know, and
puts the result into words.
"""

from functools import cached_property

import msgspec

from ...causes.delays import UpdateWaitsForJobs
from ...causes.memory import read_kill
from ...causes.stored import describe, read_unhealthy
from ...messages import Question
from ...problems.crashes import SHORTEST_MS
from ...problems.networking.published_ports import list_published_ports
from ...responses import ReplicaEnd, ReplicaList, ReplicaState, ReplicaView
from ...state.tables import exit_history, restarts
from ...state.values.records import ServiceRecord, TaskRecord
from ...state.values.task_states import TaskState
from .kinds import QuestionKind, Source
from .tasks import task_view

MAX_ENDS = 2_000
"""How many ended tasks of a service are considered."""


def _list_replicas(source: Source, question: Question) -> ReplicaList | None:
    """List the replicas. The question's `name` selects a service. Its `names` are the stack, if any, and the asking
    host's address for published ports."""
    state, (stack, published_at) = source.state, question.names
    if question.name is not None:
        records = [*filter(None, [state.service(question.name)])]
    else:
        records = [record for record in state.services() if stack in ("", record.stack)]
    if not records and (stack or question.name is not None):
        return None
    count, rows = 0, list[ReplicaView]()
    for record in sorted(records, key=lambda record: record.name):
        replicas = _ServiceReplicas(source, record, published_at)
        offset = max(0, question.offset - count)
        if offset < replicas.count and len(rows) < question.limit:
            rows += replicas.list_page(offset, question.limit - len(rows))
        count += replicas.count
    return {"metadata": {"count": count}, "results": rows}


class _ServiceReplicas:
    """The rows of a service: first its tasks, then the slots that lack one."""

    def __init__(self, source: Source, record: ServiceRecord, published_at: str) -> None:
        self._source = source
        self._state = source.state
        self._record = record
        self._published_at = published_at
        self._tasks, _ = self._state.task_page(record.name, 0, 0)
        self._expected = record.replicas
        if record.is_stopped or (record.spec.is_cron and not record.replicas):
            self._expected = 1 if record.spec.is_global else record.spec.replicas
        self._is_suspended = record.spec.is_cron and not record.spec.replicas
        if self._is_suspended:
            self._expected = max(self._expected, 1)
        present = self._tasks if record.is_stopped else record.placed + record.lost
        self.count = self._tasks + max(0, self._expected - present)

    def list_page(self, offset: int, limit: int) -> list[ReplicaView]:
        _, tasks = self._state.task_page(self._record.name, offset, limit)
        rows = [self._describe_task(task) for task in tasks]
        first, end = max(0, offset - self._tasks), min(offset + limit, self.count) - self._tasks
        if first < end:
            rows += map(self._describe_empty_slot, self._list_empty_slots(end)[first:])
        return sorted(rows, key=lambda row: (len(row["name"]), row["name"], row["version"]))

    def _list_empty_slots(self, count: int) -> list[int]:
        """Choose the slots to show without a task. Slots whose replicas have ended come first, because updates use
        slots beyond the number of replicas."""
        record = self._record
        tasks = self._state.tasks_of_numbers([record.number])
        unused = (tasks if record.is_stopped else tasks.desired()).unused_slots(len(tasks) + count)
        idle = restarts.slots_of(self._state.restarts(record.name), *restarts.IDLE).tolist()
        return list(dict.fromkeys([*idle, *unused]))[:count]

    def _describe_task(self, task: TaskRecord) -> ReplicaView:
        view, row = task_view(task, self._source), self._begin_row(task.slot, task.version)
        row |= {"task": task.id, "node": view["node"], "age_s": view["age_s"]}
        row["is_simulated"] = self._state.is_simulated(task)
        if "role" in view:
            row["role"] = view["role"]
        end = row.get("last_end")
        if view.get("is_unknown"):
            return row | {"state": "unknown", "age_s": None, "reason": "its host does not respond"}
        if task.desired != TaskState.RUNNING:
            return row | {"state": "stopping", "age_s": None}
        if task.state < TaskState.RUNNING and (notice := self._state.notice_about_task(task)):
            row["reason"] = str(notice)
            if task.state < TaskState.STARTING:
                return row | {"state": "waiting"}
        elif task.slot in self._record.stopped_slots and task.state < TaskState.STARTING:
            return row | {"state": "stopped"}
        elif end is not None and _is_still_failing(task, view["age_s"], end):
            return row | {"state": end["state"], "age_s": end["age_s"]}
        if self._why_held:
            row.setdefault("reason", self._why_held)
        if self._record.spec.ports:
            row["published_ports"] = list_published_ports(self._record.spec, self._record.stack, self._published_at)
        return row | {"state": "running" if task.state == TaskState.RUNNING else "starting"}

    def _describe_empty_slot(self, slot: int) -> ReplicaView:
        record, past = self._record, self._last_tasks.get(slot)
        has_ended = past is not None and slot in self._attempts
        row = self._begin_row(slot, past.version if past and has_ended else record.template)
        if record.is_stopped:
            return row | {"state": "stopped", "age_s": self._stopped_for_s}
        if self._is_suspended:
            return row | {"state": "suspended", "reason": "it is scaled to 0"}
        if slot in record.stopped_slots:
            return row | {"state": "stopped", "age_s": None if past is None else self._age_s(past)}
        if past is not None and "last_end" in row and (slot in self._final_slots or slot in self._delayed_slots):
            row["node"] = self._source.address(self._state.node_table().records[past.node].name)
            return row | {"state": row["last_end"]["state"], "age_s": row["last_end"]["age_s"]}
        if slot in self._final_slots:  # The history has a limit.
            return row | {"state": "completed" if slot in self._completed_slots else "exited"}
        if record.spec.is_cron and not record.replicas and self._state.is_trial():
            return row | {"state": "suspended", "reason": "this cluster is a trial"}
        if not record.replicas and self._why_held:
            return row | {"state": "scheduled", "reason": self._why_held}
        if not record.replicas:
            return row | {"state": "scheduled"}
        return row | {"state": "waiting", "reason": self._why_waiting}

    def _begin_row(self, slot: int, version: int) -> ReplicaView:
        service = self._record.name
        row = ReplicaView(
            name=self._state.name_replica(service, slot, version),
            service=service,
            slot=slot,
            version=version,
            release=self._state.release_of(service, version) or None,
            state="unknown",
            status="",
            age_s=None,
        )
        # How another version has ended says nothing about this one.
        past = self._last_tasks.get(slot)
        if past and past.version == version and past.state != TaskState.SHUTDOWN and self._attempts.get(slot):
            row["last_end"] = self._describe_end(past)
        return row

    def _describe_end(self, past: exit_history.Past) -> ReplicaEnd:
        exit = self._exits.get(past.slot)
        if exit is None or exit.task != past.task:
            exit = exit_history.Exit(task=past.task, slot=past.slot)
        return ReplicaEnd(
            state=_classify_end(past.state, exit.reason, is_final=past.slot in self._final_slots),
            count=self._attempts[past.slot],
            age_s=self._age_s(past),
            exit_code=exit.code,
            reason=describe(exit.reason),
        )

    def _age_s(self, past: exit_history.Past) -> float:
        return max(0, self._source.now_ms - past.at_ms) / 1_000

    @cached_property
    def _last_tasks(self) -> dict[int, exit_history.Past]:
        return {past.slot: past for past in reversed(self._state.history(self._record.name, MAX_ENDS))}

    @cached_property
    def _exits(self) -> dict[int, exit_history.Exit]:
        return self._state.exits(self._record.name)

    @cached_property
    def _attempts(self) -> dict[int, int]:
        return restarts.attempts(self._state.restarts(self._record.name))

    @cached_property
    def _completed_slots(self) -> set[int]:
        return set(restarts.slots_of(self._state.restarts(self._record.name), restarts.COMPLETED).tolist())

    @cached_property
    def _final_slots(self) -> set[int]:
        given_up = restarts.slots_of(self._state.restarts(self._record.name), restarts.GIVEN_UP)
        return self._completed_slots.union(given_up.tolist())

    @cached_property
    def _delayed_slots(self) -> set[int]:
        """The slots that wait for their restart. If a restart is overdue, its slot waits for something else, such as a
        host."""
        delayed = restarts.waiting(self._state.restarts(self._record.name), self._source.now_ms - SHORTEST_MS)
        return set(delayed[:, restarts.SLOT].tolist())

    @cached_property
    def _why_held(self) -> str:
        waits = self._state.waits_for(self._record.name) if self._state.is_unsettled(self._record.number) else ()
        return f"the next version is {UpdateWaitsForJobs(waits)}" if waits else ""

    @cached_property
    def _why_waiting(self) -> str:
        return self._state.why_waiting(self._record.name, self._source.now_ms)

    @cached_property
    def _stopped_for_s(self) -> float | None:
        """How long the service has been stopped, which only the history knows."""
        if self._source.loop is None:
            return None
        name = msgspec.json.encode(self._record.name)
        for entry in reversed(self._state.event_history.sections["changes"]):
            if entry.kind == "service-set" and b'"service":' + name in entry.data:
                return max(0, self._source.loop.term.wall_ms() - entry.at_ms) / 1_000 if entry.at_ms else 0.0
        return None


def _classify_end(state: TaskState, reason: str, *, is_final: bool) -> ReplicaState:
    if state == TaskState.COMPLETE:
        return "completed" if is_final else "restarting"
    if state == TaskState.REJECTED:
        return "cannot-start"
    if read_kill(reason) is not None:
        return "out-of-memory"
    if read_unhealthy(reason) is not None:
        return "unhealthy"
    return "exited" if is_final else "crashing"


def _is_still_failing(task: TaskRecord, age_s: float, end: ReplicaEnd) -> bool:
    """Check whether a new attempt has not yet got further than the last one. Until it has, the replica is still shown
    as failing, so that the state of a crash loop does not flicker."""
    if end["state"] == "unhealthy":
        return task.state < TaskState.RUNNING
    if task.state < TaskState.STARTING:
        return True
    return end["state"] != "cannot-start" and end["count"] > 1 and age_s * 1_000 < SHORTEST_MS


REPLICAS = QuestionKind("replicas", _list_replicas)
