"""When the engine's list of containers is looked at: after each event, and again while the list may lag behind it."""

import math
from contextlib import contextmanager
from queue import Empty
from types import SimpleNamespace
from typing import Any

import pytest

from raftyard.actors.runtimes.containers import container_list


class Stream(list[dict[str, str]]):
    def close(self) -> None:
        pass


class Api:
    """An engine that reports these events, and counts how often it lists its containers."""

    is_remote = is_podman = False

    def __init__(self, *actions: str) -> None:
        self._actions = actions
        self.changed_s, self.answered_s, self.lists, self.short_lists = 0.0, 0.0, 0, 0

    def containers(self, limit: int = 0, **_: object) -> list:
        self.answered_s = container_list.time.monotonic()
        self.lists += not limit
        self.short_lists += bool(limit)
        return []

    @contextmanager
    def client(self) -> Any:
        yield self

    def events(self, **_: object) -> Stream:
        return Stream({"Action": action} for action in self._actions)


class Queue:
    """News at these reads; it notes for how long each reader would have waited."""

    waits: list[float] = []
    news = (False, False, True, True, False, False, False, False, False, False, False)

    def put(self, news: bool) -> None:
        pass

    def get(self, timeout: float) -> bool:
        self.waits.append(timeout)
        if not self.news[len(self.waits) - 1]:
            raise Empty
        return True


def test_after_an_event_the_list_is_looked_at_again_soon_and_then_less_often(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(container_list, "SimpleQueue", Queue)
    events = container_list.ContainerList(Api(), "home").events()
    for _ in Queue.news:
        next(events)
    events.close()
    assert Queue.waits == [0.95, 0.95, 0.95, 0.05, 0.05, 0.1, 0.2, 0.4, 0.8, 0.95, 0.95]


def test_health_checks_are_no_reason_to_look_at_the_list(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(container_list, "_POLL_S", 1_000.0)
    api = Api("exec_create: true", "exec_start: true", "exec_die", "health_status")
    assert list(container_list.ContainerList(api, "home").events()) == []


@pytest.mark.parametrize(
    ("event_s", "changes", "lists"),
    [
        (0.0, {}, 1),
        (100.0, {}, 5),
        (0.0, {"changed_s": 100.0}, 5),
        (math.inf, {}, 12),
        (0.0, {"is_podman": True}, 12),
        (0.0, {"is_remote": True}, 12),
    ],
    ids=["at rest", "after an event", "after a call", "without events", "Podman", "remote"],
)
def test_an_engine_at_rest_is_asked_less_often(
    monkeypatch: pytest.MonkeyPatch, event_s: float, changes: dict, lists: int
) -> None:
    api = Api()
    vars(api).update(changes)
    containers = container_list.ContainerList(api, "home")
    containers._event_s = event_s
    for now_s in range(100, 112):
        monkeypatch.setattr(container_list, "time", SimpleNamespace(monotonic=lambda now_s=now_s: now_s))
        containers.rows(api)
    assert api.lists == lists


@pytest.mark.parametrize(
    ("ended", "age_s", "inspected"), [(["a"], 0, ["a"]), (["a", "b"], 0, []), (["a", "b"], 3, ["a", "b"])]
)
def test_a_list_does_not_wait_for_the_cleanup_of_several_containers(monkeypatch, ended, age_s, inspected) -> None:
    api, asked = Api(), []
    rows = [{"Id": id, "State": "running", "Labels": {"raftyard.home": "home"}} for id in "abc"]
    other = {"Id": "other", "State": "exited", "Labels": None}
    api.containers = lambda **_: [*rows, other]
    api.inspect_briefly = lambda id: asked.append(id) or {"State": {"Running": True}, "NetworkSettings": {}}
    containers = container_list.ContainerList(api, "home")
    monkeypatch.setattr(container_list, "time", SimpleNamespace(monotonic=lambda: 100))
    for id in ended:
        containers._note_end("die", id)
    monkeypatch.setattr(container_list, "time", SimpleNamespace(monotonic=lambda: 100 + age_s))
    assert (containers.rows(api), containers.other_rows, asked) == (rows, [other], inspected)


def test_an_engine_at_rest_still_has_to_answer_and_lost_events_are_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    api = Api()
    containers = container_list.ContainerList(api, "home")
    containers._event_s = 0.0
    for now_s in range(100, 222):
        monkeypatch.setattr(container_list, "time", SimpleNamespace(monotonic=lambda now_s=now_s: now_s))
        containers.rows(api)
    assert (api.lists, api.short_lists) == (2, 15)
