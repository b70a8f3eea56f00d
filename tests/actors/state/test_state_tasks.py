"""The columns of tasks: found again by id, service and node, whatever was added and dropped."""

import random

import numpy as np
import pytest

from raftyard.actors.state.tables import tasks
from raftyard.actors.state.tables.tasks import COLUMNS, TaskTable
from raftyard.actors.state.values.task_states import TaskState


@pytest.mark.slow
@pytest.mark.parametrize("spare", [1, 7, 1024])
def test_tasks_are_found_by_service_and_by_node_whatever_was_dropped(monkeypatch, spare):
    monkeypatch.setattr(tasks, "SPARE_ROWS", spare)
    for seed in range(30):
        rng, table, model = random.Random(seed), TaskTable(), {}
        for _ in range(30):
            count, service = rng.randrange(20), rng.randrange(4)
            slots, nodes = (
                np.arange(count),
                np.array([rng.randrange(5) for _ in range(count)], dtype=np.int64),
            )
            for task in table.add(service=service, slots=slots, nodes=nodes, needs=0, version=1, now_ms=1):
                model[task.id] = (service, task.node)
            ended = table.in_runs(np.array([[rng.randrange(1, 300), rng.randrange(60)]]))
            for task in ended:
                del model[task.id]
            table.drop(ended)
            table.close_up(always=rng.random() < 0.1)
            assert len(table) == len(model), f"seed {seed}"
            for key in range(5):
                assert table.of_service(key).ids.tolist() == [i for i in model if model[i][0] == key], f"seed {seed}"
                assert table.of_node(key).ids.tolist() == [i for i in model if model[i][1] == key], f"seed {seed}"


def test_a_task_takes_forty_bytes():
    assert sum(np.dtype(dtype).itemsize for _, dtype in COLUMNS) == 40


def test_ids_are_never_given_twice_even_after_all_tasks_are_gone():
    table = TaskTable()
    first = table.add(service=0, slots=np.arange(3), nodes=np.zeros(3, dtype=np.int64), needs=0, version=1, now_ms=1)
    table.drop(first)
    table.close_up(always=True)
    again = table.add(service=0, slots=np.arange(1), nodes=np.zeros(1, dtype=np.int64), needs=0, version=1, now_ms=1)
    assert again.ids.tolist() == [4]
    copy = TaskTable()
    copy.load(table.columns(), table.next_id)
    assert copy.columns() == table.columns()
    assert copy.of_service(0).rows.tolist() == [0]


def five_tasks():
    """Of one service, with IDs 1 to 5 in slots 5 to 1, alternately on nodes 0 and 1. The second and third one run."""
    table = TaskTable()
    found = table.add(service=0, slots=np.arange(5, 0, -1), nodes=np.arange(5) % 2, needs=0, version=1, now_ms=0)
    table.set_state(found[1:3], TaskState.RUNNING, now_ms=100)
    return table, found


def ids(selection):
    return [task.id for task in selection]


def test_selections_keep_their_order_and_are_combined_like_sets():
    by_slot = five_tasks()[1].by_slot()
    running, on_first = by_slot.running(), by_slot.on(np.array([True, False]))
    assert (ids(running), ids(on_first)) == ([3, 2], [5, 3, 1])
    assert ids(on_first - running) == [5, 1]
    assert ids(running | on_first) == [3, 2, 5, 1]
    assert ids(by_slot.running_last()) == [5, 4, 1, 3, 2]
    assert ids(by_slot.unchanged_for(100, now_ms=100).first(2)) == [5, 4]
    assert not by_slot.first(-1)


def test_a_selection_shows_later_changes_and_dropped_tasks_are_not_found():
    table, found = five_tasks()
    table.shut_down(found.running(), now_ms=200)
    assert (ids(found.desired()), ids(found.leaving())) == ([1, 4, 5], [2, 3])
    table.drop(table.with_id(2))
    assert (ids(table.all()), ids(table.leaving())) == ([1, 3, 4, 5], [3])
    assert not any(table.with_id(id) for id in (0, 2, 6, 2**63, 10**30))
