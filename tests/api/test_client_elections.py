"""A client that sits out elections repeats what is safe to repeat, and waits for a leader before anything else."""

import pytest

from raftyard.actors.errors import NoLeader, TimedOut
from raftyard.actors.rollouts import changes
from raftyard.api import Client


class DuringAnElection(Client):
    """Its first two requests fail."""

    def __init__(self):
        super().__init__()
        self.sent = []

    def ask_server(self, method, path, body=None, **query):
        self.sent.append(method)
        if len(self.sent) <= 2:
            raise NoLeader("no leader") if method == "GET" else TimedOut("not confirmed")
        return {"name": "web", "version": 2, "state": "succeeded", "is_final": True}


@pytest.mark.parametrize(("method", "sent"), [("PUT", ["PUT"] * 3), ("POST", ["GET"] * 3 + ["POST"])])
def test_a_change_arrives_after_the_election(monkeypatch, method, sent):
    monkeypatch.setattr(changes, "AGAIN_S", 0)
    client = DuringAnElection()
    client.sit_out_elections(60)
    client.ask(method, "services/web")
    assert client.sent == sent


def test_a_change_with_a_version_is_not_repeated_if_it_may_have_arrived():
    client = DuringAnElection()
    client.sit_out_elections(60)
    with pytest.raises(TimedOut):
        client.ask("PUT", "services/web", version=0)
    assert client.sent == ["PUT"]


def test_a_verb_that_waits_for_its_change_also_waits_for_a_leader(monkeypatch):
    monkeypatch.setattr(changes, "AGAIN_S", 0)
    client = DuringAnElection()
    client.restart_service("web", within="30s")
    assert client.sent == ["GET"] * 3 + ["POST"] * 2 + ["GET"]

    client.sent.clear()
    with pytest.raises(NoLeader):
        client.service("web")


def test_other_clients_fail_at_once():
    with pytest.raises(NoLeader):
        DuringAnElection().ask("GET", "services")


class WithLongElections(Client):
    """Accepts a change. After that, it has no leader for 90 s, and again after each answer."""

    def __init__(self):
        super().__init__()
        self.now_s, self.elected_s = 0.0, 0.0

    def _now_s(self):
        return self.now_s

    def _sleep(self, for_s):
        self.now_s += max(for_s, 5)

    def ask_server(self, method, path, body=None, **query):
        if self.now_s < self.elected_s:
            raise NoLeader("no leader")
        if path.endswith("/services"):
            return {}
        self.elected_s = self.now_s + 90
        nodes = [{"id": "new", "address": "new", "accessible": True}]
        state = "running" if method == "POST" else "ended"
        return {"id": "new", "state": state, "results": nodes, "metadata": {"count": 1}}


def test_waiting_for_nodes_and_rebalances_outlasts_an_election():
    assert WithLongElections().add(within="5m") == "new"
    assert WithLongElections().remove("old", within="5m")
    assert WithLongElections().rebalance(within="5m")["state"] == "ended"


def test_an_election_that_outlasts_the_wait_is_the_error():
    with pytest.raises(NoLeader):
        WithLongElections().add(within="80s")
