"""On a full disk, Docker's list lags behind its containers."""

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.containers.stale_rows import correct_row

pytestmark = pytest.mark.slow


def test_a_container_that_the_list_shows_as_exited_is_running_if_it_says_so(tmp_path):
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "exited")
        engine.answers[f"GET /containers/{id}/json"] = (
            200,
            {
                "State": {"Running": True, "Health": {"Status": "starting"}},
                "NetworkSettings": {
                    "Networks": {"shop_default": {"IPAddress": "172.18.0.2"}},
                    "Ports": {"80/tcp": [{"HostPort": "8080"}], "81/tcp": None},
                },
            },
        )
        [replica] = runtime.list_replicas()
    assert (replica.state, replica.address, replica.engine_health) == ("running", "172.18.0.2", "failing")
    assert 8080 in runtime.published_ports()


def test_a_container_that_the_list_shows_as_running_has_ended_after_that_event(tmp_path):
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"GET /containers/{id}/json"] = 200, {"State": {"Running": False, "ExitCode": 3}}
        assert [replica.state for replica in runtime.list_replicas()] == ["running"], "nothing is inspected"
        engine.answers["GET /events"] = 200, {"Action": "die", "Actor": {"ID": id}}
        list(runtime.events())
        assert [(replica.state, replica.exit_code) for replica in runtime.list_replicas()] == [("ended", 3)]


def test_a_stopped_container_is_not_inspected_for_each_list(tmp_path):
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "exited")
        engine.answers["GET /events"] = 200, {"Action": "die", "Actor": {"ID": id}}
        list(runtime.events())
        engine.answers[f"GET /containers/{id}/json"] = 404, {"message": "an inspection would drop it from the list"}
        assert [replica.state for replica in runtime.list_replicas()] == ["ended"]


def test_a_container_that_only_the_list_still_has_is_gone(tmp_path):
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "exited")
        engine.answers[f"GET /containers/{id}/json"] = 404, {"message": "No such container"}
        assert runtime.list_replicas() == ()


def test_a_corrected_row_has_the_addresses_of_its_ports():
    network = {"Networks": {}, "Ports": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}]}}
    row = correct_row({"State": "exited"}, {"State": {"Running": True}, "NetworkSettings": network})
    assert row["Ports"] == [{"IP": "127.0.0.1", "PublicPort": 8080, "PrivatePort": 80, "Type": "tcp"}]
