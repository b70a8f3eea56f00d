"""A task never returns to an earlier state."""

import numpy as np

from ...node import Node
from ...state.values.number_runs import Ints
from ...state.values.task_states import STATES
from ..histories import History
from ..inside import Inside
from .base import ReplicaChecker


class TaskStatesOnlyForward(ReplicaChecker):
    """Compares the replicated states of all tasks between entries."""

    name = "task-states-only-forward"
    promise = "the state of a task, observed or desired, never returns to an earlier one, and ended tasks do not return"

    def __init__(self, inside: Inside, history: History) -> None:
        super().__init__(inside, history)
        none = np.zeros(0, dtype=np.int64)
        self._states: tuple[Ints, Ints, Ints] = (none, none, none)
        self._highest = 0

    def looked(self, node: Node) -> None:
        if not self.is_new(node):
            return
        ids, is_now, should_be = node.state.task_states()
        old_ids, was, should_have_been = self._states
        self._states = (ids, is_now, should_be)
        known = np.isin(ids, old_ids, assume_unique=True)
        for task in node.state.tasks(ids[~known & (ids <= self._highest)])[:1]:
            raise self.broken(f"task {task.id} ({task.service} replica {task.slot}) had ended, but exists again")
        self._highest = max([self._highest, *ids[-1:].tolist()])
        still = np.isin(old_ids, ids, assume_unique=True)
        for what, before, now in (("is", was, is_now), ("should be", should_have_been, should_be)):
            old, new = before[still], now[known]
            back = np.flatnonzero(new < old)
            for task in node.state.tasks(ids[known][back])[:1]:
                turn = f"{STATES[int(new[back[0]])].name} after it was {STATES[int(old[back[0]])].name}"
                raise self.broken(f"task {task.id} ({task.service} replica {task.slot}) {what} {turn}")
