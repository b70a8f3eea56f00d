"""`raftyard node drain --wait` returns once the machine can be rebooted, and says what stays."""

from __future__ import annotations

from typing import Any

import pytest

from raftyard.cli.client.declaring import with_node_names
from raftyard.cli.errors import Failed
from raftyard.cli.output import drains
from raftyard.cli.output.tables import NODES, TASKS


def task(service: str, node: int, state: str = "RUNNING") -> dict[str, Any]:
    return {"service": service, "slot": 1, "node": f"10.0.0.{node}:8001", "desired": "RUNNING", "state": state}


class Cluster:
    """Three hosts, whose replicas are the next of these lists each time that they are asked for."""

    cluster = "0"

    def __init__(self, *tasks: list[dict[str, Any]], stays: tuple[str, ...] = ()) -> None:
        self.tasks, self.stays, self.down = list(tasks), list(stays), -1
        self.volumes: list[dict[str, Any]] = []

    def nodes(self) -> list[dict[str, Any]]:
        return [
            {"id": f"node_{number}", "address": f"10.0.0.{number}:8001", "votes": True, "stats": {}}
            | {"host_id": str(number), "hostname": f"host{number}"}
            | {"status": "down" if number == self.down else "ready"}
            for number in range(3)
        ]

    def all(self, path: str) -> dict[str, Any]:
        if path == "volumes":
            return {"results": self.volumes}
        return {"results": self.tasks.pop(0) if self.tasks[1:] else self.tasks[0]}

    def node(self, _: str) -> dict[str, Any]:
        return {"status": "ready", "drain": {"stays": self.stays}}

    def service(self, _: str) -> dict[str, Any]:
        return {"mode": "replicated", "replicas": 1, "completed": 0}

    def ask_server(self, *_: str) -> dict[str, Any]:
        return {"results": [], "zones": [], "hosts": []}


def follow(cluster: Any, timeout_s: float = 60, *, moves_volumes: bool = False) -> None:
    drain = drains.drain_of(cluster.nodes()[2], cluster.tasks[0], moves_volumes=moves_volumes)
    drains.follow_drains(cluster, [drain], timeout_s)


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drains.time, "sleep", lambda _: None)


def test_it_waits_until_replicas_have_left_and_their_successors_run(capsys: pytest.CaptureFixture[str]) -> None:
    follow(Cluster([task("web", 2)], [task("web", 1, "STARTING")], [task("web", 1)]))
    assert capsys.readouterr().out.splitlines() == [
        "host2 (node_2)  1 replica of web left",
        "host2 (node_2)  0 of 1 replica of web running",
        "host2 (node_2) is drained, and can be rebooted; afterwards: raftyard node activate node_2",
    ]


def test_it_names_what_stays_and_a_majority_that_would_be_lost(capsys: pytest.CaptureFixture[str]) -> None:
    cluster = Cluster([task("db", 2)], stays=("db",))
    cluster.down = 0
    follow(cluster)
    printed = capsys.readouterr().out
    assert "a reboot would stop:\n  db, which stays with its data" in printed
    assert "only 1 of 3 voters would remain" in printed


def test_it_fails_if_a_volume_cannot_move_or_the_time_is_up() -> None:
    cluster = Cluster([task("db", 2)], stays=("db",))
    with pytest.raises(Failed, match="not drained after 0 s.*\n.*1 replica of db left") as late:
        follow(cluster, 0, moves_volumes=True)
    assert late.value.exit_code == 5
    cluster.volumes = [{"name": "data", "nodes": ["node_2"], "move": {"state": "failed", "problem": "no room"}}]
    with pytest.raises(Failed, match="data was not moved from host2 .*: no room"):
        follow(cluster, moves_volumes=True)


def test_tables_show_the_hostname_before_the_node_which_remains_the_name() -> None:
    cluster: Any = Cluster()
    assert NODES.lines(cluster.nodes())[1].split()[:2] == ["host0", "node_0"]
    assert NODES.names(cluster.nodes()) == ["node_0", "node_1", "node_2"]
    assert TASKS.lines(with_node_names(cluster, [task("web", 2)]))[1].split()[:3] == ["web.1", "host2", "node_2"]


def test_a_drain_waits_for_visitors_to_leave() -> None:
    cluster = Cluster([])
    hosts = [{"nodes": [node["id"]], "addresses": [], "states": {}} for node in cluster.nodes()]
    cluster.ask_server = lambda *_: {"results": [], "zones": [], "hosts": hosts}
    with pytest.raises(Failed, match="giving load balancers 15 s to notice"):
        follow(cluster, timeout_s=0)
