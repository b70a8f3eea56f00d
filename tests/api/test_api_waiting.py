"""With `?wait`, one request makes a change and gets the verdict on it."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection

import jsonschema
import pytest
from falcon.testing import TestClient
from served_simulation import ServedSimulation

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.frontdoor.services import verdicts
from raftyard.actors.requests import DescribeVerdict
from raftyard.actors.scenarios import Simulation
from raftyard.api import Client, create_server
from raftyard.api.access import Caller
from raftyard.api.app import create_app
from raftyard.api.security import Guard
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow


def web(image="web:1", **simulate):
    return {"image": image, "replicas": 2, "simulate": {"start_s": 12} | simulate}


def shop(image="web:1", **simulate):
    deploy = {"replicas": 2, "update_config": {"failure_action": "rollback", "parallelism": 0}}
    return {"services": {"web": {"image": image, "deploy": deploy, "x-raftyard": {"simulate": simulate}}}}


class Rest:
    """A simulated cluster behind the API. The token `raftyard_deploy:shop` has the right in its name."""

    def __init__(self, sim: Simulation) -> None:
        self.sim, self.served, self.removed_tokens = sim, ServedSimulation(sim, None), []
        self._client = TestClient(create_app(ActorClusters(self.served), Guard(token="secret", tokens=self)))

    def find(self, token):
        return None if token in self.removed_tokens else Caller("ci", frozenset([token.removeprefix("raftyard_")]))

    def __call__(self, method, path, body=None, *, token="secret"):
        path = path if path.startswith("/") else f"/clusters/0/{path}"
        headers = {"Authorization": f"Bearer {token}"}
        response = self._client.simulate_request(method, path, json=body, headers=headers, host="localhost")
        return response.status_code, response.json

    def in_second_turn(self, action):
        def check(message):
            if isinstance(message, DescribeVerdict) and message.waited_s:
                self.served.before_request = lambda _: None
                action()

        self.served.before_request = check

    def tasks(self):
        return [task["state"] for task in self("GET", "tasks")[1]["results"]]


@pytest.fixture
def rest():
    with Simulation(3, always=()) as sim:
        sim.eventually("leader is not None")
        yield Rest(sim)


def test_each_change_of_a_service_is_done_when_it_is_answered(rest):
    for method, path, body, status, running in [
        ("PUT", "", web(start_s=1) | {"update": {"monitor_s": 0}, "rollback": {"monitor_s": 0}}, 201, 2),
        ("PATCH", "", {"replicas": 1}, 200, None),
        ("PATCH", "", {"image": "web:2"}, 200, 1),
        ("POST", "/rollback", None, 200, 1),
        ("POST", "/restart", None, 200, 1),
        ("POST", "/stop", None, 200, 0),
        ("POST", "/start", None, 200, 1),
        ("DELETE", "", None, 200, 0),
    ]:
        got, answer = rest(method, f"services/web{path}?wait=2m", body)
        assert (got, answer["verdict"]["state"]) == (status, "succeeded")
        assert running is None or rest.tasks() == ["RUNNING"] * running, (method, path)


def test_a_stack_is_deployed_fails_is_rolled_back_and_removed(rest):
    assert rest("PUT", "stacks/shop?wait=1m", shop())[0] == 200
    assert rest("PUT", "stacks/shop?wait=1m", shop("web:2"))[0] == 200
    assert rest("POST", "stacks/shop/rollback?wait=1m")[1]["verdict"]["state"] == "succeeded"
    assert rest("POST", "rollout", {"stack": "shop"})[1]["state"] == "succeeded"

    status, problem = rest("PUT", "stacks/shop?wait=1m", shop("bad", run_s=0.5, exit_code=1))

    assert (status, problem["type"], problem["causes"]) == (409, "/problems/change-failed", {"shop_web": "rolled-back"})
    assert problem["verdict"]["is_final"] and problem["change"]["name"] == "shop"
    assert rest("POST", "rollout", {"stack": "shop"})[1]["services"][0]["cause"] == "rolled-back"
    assert rest("POST", "rollout?wait=1m", {"stack": "shop"})[0] == 409
    assert rest("PATCH", "services/shop_web", {"replicas": 3})[0] == 200
    assert rest("POST", "rollout?wait=1m", {"stack": "shop"})[0] == 200
    assert rest("GET", "stacks/shop/removal")[1]["services"][0]["cause"] == "overtaken"
    assert rest("DELETE", "stacks/shop?wait=1m")[0] == 200 and rest.tasks() == []
    assert rest("POST", "rollout", {"stack": "shop"})[0] == 404


def test_a_drain_continues_after_its_time_and_the_hint_waits_for_the_rest(rest):
    rest("PUT", "services/web?wait=1m", web())
    node, began_s = next(iter(rest.sim.view.service("web").on)), rest.sim.now

    status, problem = rest("PATCH", f"nodes/{node}?wait=5s", {"availability": "drain"})

    assert (status, problem["verdict"]["nodes"][0]["waiting"][0]["kind"]) == (504, "successors")
    assert rest.sim.now - began_s == pytest.approx(5, abs=0.1)
    assert rest("PATCH", f"nodes/{node}?wait=0s", {"availability": "drain"})[0] == 504
    assert rest(*problem["hint"].split()[-2:])[1]["state"] == "succeeded" and rest.tasks() == ["RUNNING"] * 2
    assert "verdict" not in rest("PATCH", f"nodes/{node}?wait=1m", {"availability": "active"})[1]
    assert rest("GET", f"drains?nodes={node},gone&wait=1m")[1]["causes"] == {node: "cancelled", "gone": "removed"}


def test_a_change_waits_for_the_end_of_an_election(rest):
    rest("PUT", "stacks/shop?wait=1m", shop())
    rest.sim.isolate("all", for_="15s")
    rest.sim.wait("2s")

    assert rest("PATCH", "services/shop_web?wait=1s", {"replicas": 1})[0] == 503
    assert rest("PUT", "stacks/shop?wait=1m", shop("web:2"), token="raftyard_deploy:shop")[0] == 200


def test_waiting_outlasts_the_leader(rest):
    rest("PUT", "services/web?wait=1m", web() | {"replicas": 3})
    leader = rest.sim.leader()
    node = next(node.name for node in rest.sim.view.nodes if node.name != leader)
    rest.in_second_turn(lambda: rest.sim.crash(leader))

    status, answer = rest("PATCH", f"nodes/{node}?wait=2m", {"availability": "drain"})

    assert (status, answer["verdict"]["state"]) == (200, "succeeded")
    assert rest.sim.leader() != leader and rest("GET", "services/web")[1]["running"] == 3


def test_without_a_majority_the_time_runs_out(rest):
    rest.in_second_turn(lambda: rest.sim.crash("majority"))
    status, problem = rest("PUT", "services/web?wait=20s", web())
    assert (status, problem["change"]["version"]) == (504, 1)


def test_a_token_waits_for_its_own_stack_as_long_as_it_is_valid(rest):
    token = "raftyard_deploy:shop"
    assert rest("PUT", "stacks/shop_db?wait=1m", shop())[0] == 200
    assert rest("PUT", "stacks/shop?wait=1m", shop(), token=token)[0] == 200
    assert rest("POST", "rollout", {"stack": "shop"}, token=token)[0] == 200
    assert rest("POST", "rollout?wait=1m", {"stack": "shop_db"}, token=token)[0] == 403
    for path in ("stacks/shop_db/removal", "services/other/removal", "drains"):
        assert rest("GET", f"{path}?wait=1m", token=token)[0] == 403
    assert rest("GET", "services/shop_db_web/removal", token=token)[1]["services"] == []
    assert rest("DELETE", "services/shop_web?wait=1m", token=token)[0] == 200

    rest.in_second_turn(lambda: rest.removed_tokens.append(token))
    status, problem = rest("PUT", "stacks/shop?wait=1m", shop(start_s=40), token=token)

    assert status == 401 and "verdict" not in problem and "the change was made" in problem["detail"]


def test_a_removal_fails_while_a_silent_host_may_run_its_replicas():
    with Simulation(hosts=3, always=()) as sim:
        sim.update({"web": {"image": "web", "replicas": 3}}, within="1m")
        sim.lose("node_2")
        assert Rest(sim)("DELETE", "services/web?wait=1m")[1]["causes"] == {"web": "unreachable"}


def test_wrong_times_change_nothing_and_too_many_requests_do_not_wait(rest, monkeypatch):
    for wait in ("", "true", "60", "2h", "-1s"):
        assert rest("PUT", f"services/web?wait={wait}", web())[0] == 400
    assert rest("GET", "services/web")[0] == 404
    monkeypatch.setattr(verdicts, "MAX_WAITING", 0)
    assert rest("PUT", "services/web?wait=1m", web())[0] == 503


def test_verdicts_are_as_the_document_says(rest):
    document = rest("GET", "/openapi.json")[1]
    for method, path, body in [
        ("PUT", "services/{service}", web(start_s=0)),
        ("PATCH", "nodes/{node}", {"availability": "drain"}),
        ("GET", "services/{service}/removal", None),
        ("DELETE", "services/{service}", None),
    ]:
        status, answer = rest(method, f"{path.format(service='web', node='node_0')}?wait=1m", body)
        operation = document["paths"][f"/clusters/{{cluster}}/{path}"][method.lower()]
        [content] = operation["responses"][str(status)]["content"].values()
        jsonschema.validate(answer, content["schema"] | {"components": document["components"]})
        assert "wait" in [parameter["name"] for parameter in operation["parameters"]]
        assert "verdict" in document["components"]["schemas"][content["schema"]["$ref"].split("/")[-1]]["properties"]


def test_requests_that_wait_leave_the_only_thread_to_others():
    def put(port, name):
        with closing(HTTPConnection("localhost", port, timeout=60)) as connection:
            body = json.dumps({"image": "web", "placement": {"constraints": ["node.labels.open == yes"]}})
            headers = {"Content-Type": "application/json"}
            connection.request("PUT", f"/clusters/0/services/{name}?wait=1m", body, headers)
            response = connection.getresponse()
            return response.status, json.load(response)["verdict"]["state"]

    with Live() as system, ThreadPoolExecutor(3) as pool:
        server = create_server(ActorClusters(system), threads=1)
        start_orchestrator(system, OrchestratorSettings(nodes=1))
        server.start()
        try:
            client = Client(f"localhost:{(port := server.open(0))}")
            client.submit({"container": {"name": "first", "replicas": 1}}, within="30s")
            waiting = [pool.submit(put, port, name) for name in "abc"]
            while len(client.services()) < 4:
                assert not any(request.done() for request in waiting)
            client.label({"node_0": {"open": "yes"}})
            assert [request.result() for request in waiting] == [(201, "succeeded")] * 3
        finally:
            server.stop()
