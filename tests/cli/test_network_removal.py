"""`down` waits for the server to remove a stack's networks, unless Docker will never allow that."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftyard.actors.projects.errors import ProjectError
from raftyard.api.calling import polling
from raftyard.cli.errors import Failed
from raftyard.cli.stacks.network_removal import MAX_WAIT_S, wait_for_networks


class Engine:
    """Has the network shop_default until `gone_s`, and is the clock. It refuses to remove the network itself."""

    select_own = list

    def __init__(self, endpoints, gone_s=float("inf")):
        self.now_s, self.gone_s = 0.0, gone_s
        self.client = SimpleNamespace(inspect_network=lambda _: {"Containers": endpoints}, remove_network=self.refuse)

    def monotonic(self):
        return self.now_s

    def sleep(self, seconds):
        self.now_s += seconds

    def docker(self):
        return nullcontext(self.client)

    def refuse(self, name):
        raise ProjectError(f"error while removing network: network {name} id 1 has active endpoints")

    def list_networks(self, _):
        return [{"Name": "shop_default"}] if self.now_s < self.gone_s else []

    def list_containers(self, _):
        return []


def wait(monkeypatch, engine):
    monkeypatch.setattr(polling, "time", engine)
    wait_for_networks(engine, "shop")


def test_a_slow_server_gets_time_to_disconnect_its_connector(monkeypatch):
    engine = Engine({"connector": {}}, gone_s=10)
    wait(monkeypatch, engine)
    assert 10 <= engine.now_s < 11


def test_a_network_that_stays_is_named(monkeypatch):
    engine = Engine({"connector": {}})
    with pytest.raises(Failed, match="has not removed these networks: shop_default"):
        wait(monkeypatch, engine)
    assert engine.now_s >= MAX_WAIT_S


def test_a_network_that_docker_has_miscounted_is_reported_without_a_long_wait(monkeypatch, capsys):
    engine = Engine({})
    wait(monkeypatch, engine)
    assert "refuses to remove these empty networks: shop_default" in capsys.readouterr().err
    assert engine.now_s < 2
