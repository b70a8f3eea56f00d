"""Commands wait with a time limit, sit out elections, and give up on a server that stays silent."""

import pytest

from raftyard.actors import NoLeader
from raftyard.actors.errors import NotFound
from raftyard.api.calling import polling
from raftyard.api.calling.http_client import NoServer
from raftyard.api.calling.polling import MAX_SILENCE_S, poll, wait_until
from raftyard.cli.backups import progress


class Clock:
    now_s = 0.0

    def monotonic(self):
        return self.now_s

    def sleep(self, for_s):
        self.now_s += for_s
        assert self.now_s < 10 * MAX_SILENCE_S, "it never gives up"


@pytest.fixture
def clock(monkeypatch):
    monkeypatch.setattr(polling, "time", Clock())
    return polling.time


def fail(error):
    raise error


def test_a_condition_is_checked_once_even_without_time(clock):
    assert wait_until(lambda: True, 0)
    assert not wait_until(lambda: False, 0)
    assert clock.now_s == 0


def test_waiting_ends_when_the_time_is_up(clock):
    assert not wait_until(lambda: False, 10)
    assert 10 <= clock.now_s < 10.3


def test_each_answer_renews_the_patience_for_elections(clock):
    def read():
        return clock.now_s > 3 * MAX_SILENCE_S if clock.now_s % 100 < 1 else fail(NoLeader("no leader yet"))

    assert wait_until(read)


@pytest.mark.parametrize(("timeout_s", "waited_s"), [(float("inf"), MAX_SILENCE_S), (5, 5)])
def test_a_dead_server_is_reported(clock, timeout_s, waited_s):
    with pytest.raises(NoServer):
        next(poll(lambda: fail(NoServer("no server answers")), timeout_s))
    assert waited_s <= clock.now_s < waited_s + 0.3


def test_other_errors_are_not_retried(clock):
    with pytest.raises(NotFound):
        wait_until(lambda: fail(NotFound("no such volume")))
    assert clock.now_s == 0


def test_a_restored_cluster_is_waited_for_until_its_errors_have_lasted(clock, monkeypatch):
    class Server:
        def services(self):
            return [{"name": "web", "placed": 1, "running": int(clock.now_s > 100), "pending": 0}]

    errors = []
    monkeypatch.setattr(progress, "time", clock)
    monkeypatch.setattr(progress, "ask_health", lambda _: {"problems": errors})
    assert progress._wait_for_services(Server()) and 100 < clock.now_s < 102

    errors.append({"severity": "error"})
    assert not progress._wait_for_services(Server()) and 100 < clock.now_s - progress.PROBLEM_S < 104
