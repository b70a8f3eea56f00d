"""The queue of the shared threads loses no item and no wake-up."""

from concurrent.futures import ThreadPoolExecutor
from queue import Empty

import pytest

from raftyard.actors.system.run_queue import RunQueue

PATIENCE_S = 20


def test_an_item_that_arrives_just_before_a_thread_sleeps_is_not_missed():
    class LateItem(RunQueue):
        def get_nowait(self):
            if self.empty():
                self.put("late")
                raise Empty
            return super().get_nowait()

    assert LateItem().get(timeout=0) == "late"


def test_threads_get_every_item_although_others_give_up_waiting():
    asked, answered = RunQueue(), RunQueue()

    def echo():
        while (item := asked.get(timeout=PATIENCE_S)) is not None:
            answered.put(item)

    with ThreadPoolExecutor(3) as threads:
        echoes = [threads.submit(echo) for _ in range(3)]
        for number in range(50):
            with pytest.raises(Empty):
                asked.get(timeout=0)
            asked.put(number)
            assert answered.get(timeout=PATIENCE_S) == number
        for _ in echoes:
            asked.put(None)
        assert [echo.result() for echo in echoes] == [None] * 3
