"""Simulated time of a server: it stands still, passes, and is turned back to the same cluster."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing
from random import Random

import pytest
from falcon.testing import TestClient

from raftyard.actors import OrchestratorSettings
from raftyard.api.app import create_app
from raftyard.api.operations import CLIENT_ROWS, CLUSTER_ROWS
from raftyard.server.rest_to_actors import ActorClusters
from raftyard.server.simulated_time import SimulatedTime

SECOND_NS = 1_000_000_000


@pytest.fixture
def time() -> Iterator[SimulatedTime]:
    """Paused at the start, so that only a test lets time pass."""
    made = SimulatedTime(seed=7)
    made.set_speed(0)
    made.start_clusters(OrchestratorSettings(nodes=3))
    yield made
    made.close()


@pytest.fixture
def client(time: SimulatedTime) -> TestClient:
    return TestClient(create_app(ActorClusters(time), clock=time), headers={"Host": "localhost"})


def log(time: SimulatedTime) -> list[bytes]:
    return [event.line() for event in time.events.since(0)]


def run_until(time: SimulatedTime, kind: str) -> None:
    while all(event.kind != kind for event in time.events.since(0)):
        time.step()


def test_steps_lead_from_event_to_event(time, client):
    run_until(time, "leader-elected")

    paused = client.simulate_get("/clock").json
    assert paused == {"clock": "virtual", "now_ns": time.events.since(0)[-1].t_ns, "speed": 0.0, "seed": 7}
    assert client.simulate_get("/clusters/0/stats").json["leader"]
    assert client.simulate_get("/clock").json == paused


@pytest.mark.slow
def test_the_past_comes_back_with_what_was_changed_until_then(time, client):
    run_until(time, "node-added")
    assert client.simulate_put("/clusters/0/services/early", json={"replicas": 4}).status_code == 201
    run_until(time, "tasks-placed")
    before, moment, start = (
        log(time),
        time.now_ns,
        client.simulate_get("/clusters/0/stats").json["started_at"],
    )
    time.step()
    later = time.now_ns
    client.simulate_put("/clusters/0/connections", json={"*": {"*": 0}})
    run_until(time, "leader-stepped-down")

    back = client.simulate_patch("/clock", json={"now_ns": moment})

    assert back.json["now_ns"] == moment < later
    assert log(time)[: len(before)] == before
    stats = client.simulate_get("/clusters/0/stats").json
    assert [(service["name"], service["placed"]) for service in stats["services"]] == [("early", 4)]
    assert all(all(row.values()) for row in stats["connections"].values())
    assert stats["started_at"] != start


@pytest.mark.slow
def test_time_passes_by_itself_at_the_speed_that_was_set(time, client):
    assert client.simulate_patch("/clock", json={"speed": 1000}).json["speed"] == 1000

    while time.now_ns < 5 * SECOND_NS:
        client.simulate_get("/healthz")

    assert client.simulate_patch("/clock", json={"speed": 0}).json["now_ns"] >= 5 * SECOND_NS


@pytest.mark.parametrize("order", [{"speed": -1}, {"speed": 1001}, {"now_ns": "now"}, {"sped": 1}])
def test_a_wrong_order_is_refused(client, order):
    assert client.simulate_patch("/clock", json=order).status_code == 422


@pytest.mark.slow
def test_the_future_cannot_be_turned_back_to_and_real_time_not_at_all(client):
    assert client.simulate_patch("/clock", json={"now_ns": 99 * SECOND_NS}).status_code == 409
    real = TestClient(create_app(None), headers={"Host": "localhost"})
    assert real.simulate_get("/clock").json == {"clock": "live"}
    refused = real.simulate_patch("/clock", json={"speed": 2})
    assert (refused.status_code, refused.json["hint"]) == (409, "start the server with --clock virtual")


SHOP = {"services": {"web": {"image": "web:1", "deploy": {"replicas": 9}, "volumes": ["/data"]}}}
STORY = {
    10: ("PUT", "stacks/shop", SHOP),
    20: ("PUT", "connections", {"node_0": {"*": 0}, "*": {"node_0": 0}}),
    30: ("PATCH", "services/shop_web", {"image": "web:2"}),
    35: ("PUT", "connections", {"node_1": {"*": 0}, "node_2": {"*": 0}}),
    50: ("PUT", "connections", {"*": {"*": 1}}),
    60: ("POST", "nodes", {}),
}
NAMES = defaultdict(lambda: "1", cluster="0", service="shop_web", stack="shop", node="node_1")


def play_story(seed: int, paths: list[str]) -> list[bytes]:
    """Return the events of a run in which each of these paths is read at several random moments."""
    chance = Random(seed)
    with closing(SimulatedTime(seed)) as time:
        time.set_speed(0)
        time.start_clusters(OrchestratorSettings(nodes=5))
        client = TestClient(create_app(ActorClusters(time), clock=time), headers={"Host": "localhost"})
        moments = [(chance.randrange(70), path) for path in 4 * paths]
        for step in range(70):
            time.step()
            if step in STORY:
                method, path, body = STORY[step]
                client.simulate_request(method, f"/clusters/0/{path}", json=body)
            for path in [path for moment, path in moments if moment == step]:
                assert client.simulate_get(path).status_code != 504, path
        events = log(time)
        time.rewind(time.now_ns)
        assert log(time) == events
        return events


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_reading_does_not_change_what_happens(seed):
    paths = [row.path.format_map(NAMES) for row in (*CLUSTER_ROWS, *CLIENT_ROWS) if row.method == "GET"]

    assert play_story(seed, [*paths, "/metrics", "/readyz", "/clusters"]) == play_story(seed, [])
