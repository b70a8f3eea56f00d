"""The leader's answers about tasks."""

from ... import responses
from ...messages import Question
from ...state.tables import restarts
from ...state.values.records import TaskRecord
from ...state.values.task_states import TaskState
from .kinds import QuestionKind, Source


def _list_tasks(source: Source, question: Question) -> responses.TaskList | None:
    state = source.state
    if question.name is not None and state.service(question.name) is None:
        return None
    count, tasks = state.task_page(question.name, question.offset, question.limit)
    services = dict.fromkeys(task.service for task in tasks)
    exits = {service: state.exits(service) for service in services}
    attempts = {service: restarts.attempts(state.restarts(service)) for service in services}
    shown = []
    for task in tasks:
        view = task_view(task, source)
        exit = exits[task.service].get(task.slot)
        if exit is not None:
            view["last_exit"] = {"id": exit.task, "exit_code": exit.code, "reason": exit.reason}
        view["is_simulated"] = state.is_simulated(task)
        if task.slot in attempts[task.service]:
            view["restarts"] = attempts[task.service][task.slot]
        shown.append(view)
    return {"metadata": {"count": count}, "results": shown}


def _describe_task(source: Source, question: Question) -> responses.TaskView | None:
    name = question.name
    task = source.state.task(int(name)) if name and name.isdecimal() else None
    if task is None:
        return None
    view = task_view(task, source)
    view["is_simulated"] = source.state.is_simulated(task)
    return view


def task_view(task: TaskRecord, source: Source) -> responses.TaskView:
    """Describe a task as far as the log knows it."""
    view: responses.TaskView = {
        "id": task.id,
        "name": source.state.name_replica(task.service, task.slot, task.version),
        "service": task.service,
        "slot": task.slot,
        "node": source.address(task.node),
        "state": task.state.name,
        "desired": task.desired.name,
        "version": task.version,
        "slots": task.slots,
        "age_s": max(0, source.now_ms - task.updated_ms) / 1_000,
    }
    database = source.state.database_table().get(task.service)
    if database is not None and task.desired == TaskState.RUNNING:
        view["role"] = "primary" if task.slot - 1 == database.group.primary else "standby"
    if task.devices:
        view["gpus"] = {"devices": list(task.devices), "milli": task.gpu_milli}
    node = source.state.node(task.node)
    is_silent = source.loop is not None and task.node in source.loop.controllers.nodes.silent
    if is_silent or (node is not None and node.status == "down"):
        view["is_unknown"] = True
    return view


TASKS = QuestionKind("tasks", _list_tasks)
TASK = QuestionKind("task", _describe_task)
