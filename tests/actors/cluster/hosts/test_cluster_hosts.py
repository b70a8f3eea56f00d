"""One cluster on several hosts: each host answers every request, and no single loss stops the cluster."""

import random
from typing import Any

import pytest
from cluster_hosts import SECRET, ClusterHosts, identity, record
from msgspec.structs import replace

from raftyard.actors.errors import Conflict, Unavailable
from raftyard.actors.frontdoor.nodes.admission import HostCopied, JoinAttempt
from raftyard.actors.messages import ORCHESTRATOR, DescribeNode
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CopyState,
    CreateClusterRequest,
    CreateToken,
    DescribeCluster,
    DescribeConnections,
    DescribeHosts,
    DescribeJoining,
    DescribeMetrics,
    DescribeServices,
    RemoveHost,
    SetConnections,
    SubmitServiceCall,
    TransferRequest,
)

pytestmark = pytest.mark.slow

A, B, C = "localhost:8001", "localhost:8101", "localhost:8201"


def submit(hosts: ClusterHosts, name: str, service: str, replicas: int) -> None:
    body = {"containers": [{"name": service, "replicas": replicas}]}
    assert hosts.ask(name, SubmitServiceCall(body=body, wait_s=5.0))["status"] == "executed"


def placed(hosts: ClusterHosts, name: str) -> dict[str, int]:
    """Replicas that run, by service."""
    return {service["name"]: service["placed"] for service in hosts.ask(name, DescribeServices())["results"]}


def whole(hosts: ClusterHosts, count: int) -> None:
    """Wait until so many nodes vote."""
    hosts.until(lambda: len(hosts.voters("a")) == count)


def test_every_host_has_metrics_of_its_own_node_and_of_all_services_without_asking_others() -> None:
    with ClusterHosts(3) as hosts:
        whole(hosts, 3)
        submit(hosts, "a", "web", 3)
        hosts.run(1.0)
        for name in "abc":
            asked = hosts.later(name, DescribeMetrics())
            hosts.system(name).run(0.0)
            metrics = asked.result()
            assert [hosts.node(name, member["node"]) is not None for member in metrics["members"]] == [True]
            assert metrics["counts"]["services"] == [("web", 3, 3)]


def test_every_host_lists_a_copied_one_until_the_copy_has_ended() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)

        def problems() -> list[list[str]]:
            return [[host["problem"] for host in hosts.ask(name, DescribeHosts())["results"]] for name in "abc"]

        assert problems() == [[""] * 3] * 3
        hosts.system("c").send("cluster/0", HostCopied(address="10.0.0.9:7999"))
        hosts.run(0.5)
        for first, second, third in problems():
            assert (first, second) == ("", "")
            assert "runs twice, with copied data" in third and "10.0.0.9:7999; stop the copy" in third
        hosts.run(10)
        assert problems() == [[""] * 3] * 3


def test_every_host_answers_and_takes_commands_and_outlives_the_leaders() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        for name in "abc":
            submit(hosts, name, f"from-{name}", 6)
        pictures: list[dict[str, Any]] = [hosts.ask(name, DescribeCluster(detail="state")) for name in "abc"]
        for picture in pictures:
            assert [node["address"] for node in picture["nodes"] if node["accessible"]] == [A, B, C]
            assert picture["leader"] == A
        hosts.kill("a")
        hosts.until(lambda: hosts.leader("b") not in (None, "node_0") and hosts.leader("b") == hosts.leader("c"))
        hosts.until(lambda: placed(hosts, "b") == {"from-a": 6, "from-b": 6, "from-c": 6})
        hosts.start("a")
        hosts.until(lambda: hosts.leader("a") == hosts.leader("b"))
        assert all(node["accessible"] for node in hosts.ask("a", DescribeCluster())["nodes"])


def test_a_link_is_cut_where_it_begins_whichever_host_is_asked() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.ask("a", SetConnections(matrix={B: {C: 0}}))
        link = hosts.system("b").peek("cluster/0/link/node_1->node_2")
        assert link._cut
        hosts.run(0.01)
        assert [hosts.ask(name, DescribeConnections(node=B)) for name in "abc"] == [{A: 1, C: 0}] * 3
        hosts.ask("c", SetConnections(matrix={B: {"*": 1}}))
        assert not link._cut


def test_every_host_reports_that_a_leader_steps_down() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.ask("c", SetConnections(matrix={A: {"*": 0}}))
        hosts.run(3)
        for name in "abc":
            events = hosts.system(name).events.since()
            assert [event.node for event in events if event.kind == "leader-stepped-down"] == ["node_0"]


def test_all_hosts_may_be_killed_at_once_and_find_everything_again() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        submit(hosts, "b", "web", 6)
        for name in "abc":
            hosts.kill(name)
        for name in "cab":
            hosts.start(name)
        hosts.until(lambda: all(hosts.voters(name) for name in "abc"))
        assert [placed(hosts, name) for name in "abc"] == [{"web": 6}] * 3


def test_a_host_that_lost_its_disk_has_no_vote_and_joins_as_another_one() -> None:
    """What was acknowledged while one was down is on no other disk than that of the third."""
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.kill("c")
        submit(hosts, "b", "web", 6)
        hosts.kill("a", wipe=True)
        hosts.start("c")
        hosts.until(lambda: hosts.voters("c"))
        hosts.until(lambda: placed(hosts, "c") == {"web": 6})
        hosts.join("d", by="b")
        hosts.ask("d", RemoveHost(host=identity("a")))
        hosts.until(lambda: set(hosts.voters("b")) == {"node_1", "node_2", "node_3"})
        shown = hosts.ask("c", DescribeHosts())["results"]
        assert [host["nodes"] for host in shown] == [["node_1"], ["node_2"], ["node_3"]]
        assert placed(hosts, "d") == {"web": 6}


def test_a_lost_disk_is_replaced_while_replicas_change_all_the_time() -> None:
    """The new node's reports about its replicas do not hide that it is not the member of the same name."""
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.kill("c", wipe=True)
        hosts.ask("a", RemoveHost(host=identity("c")))
        hosts.join("d")
        until_s = hosts.now_s + 5
        while len(hosts.voters("a")) < 3:
            assert hosts.now_s < until_s, "it never votes"
            for replicas in (3, 12):
                submit(hosts, "a", "web", replicas)


def test_the_first_host_founds_nothing_again_when_it_has_lost_its_files() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        submit(hosts, "b", "web", 6)
        hosts.kill("a")
        hosts.lose_files("a")
        hosts.kill("c")
        hosts.start("a")
        hosts.run(3)
        assert hosts.leader("a") is None, "it has no vote, so there is no majority"
        hosts.start("c")
        hosts.until(lambda: len(hosts.voters("a")) == 3 and hosts.node("a", "node_0").member_state == "FOLLOWER")
        assert placed(hosts, "a") == {"web": 6}


def test_a_host_that_returns_with_another_address_is_found_again() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.kill("c")
        hosts.change("c", address="elsewhere:1")
        hosts.start("c")
        hosts.until(lambda: hosts.voters("c"))

        def addresses() -> list[str]:
            return [host["address"] for host in hosts.ask("c", DescribeHosts())["results"]]

        hosts.until(lambda: addresses() == ["a:1", "b:1", "elsewhere:1"])


def test_most_hosts_can_return_with_other_addresses_at_once() -> None:
    """Without a majority, their new addresses cannot be recorded, and without these, there is no majority."""
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        for name in "bc":
            hosts.kill(name)
            hosts.change(name, address=f"elsewhere:{name}")
        for name in "bc":
            hosts.start(name)
        hosts.until(lambda: all(hosts.voters(name) for name in "bc"))
        moved = ["a:1", "elsewhere:b", "elsewhere:c"]
        for name in "abc":
            hosts.until(lambda name=name: [one.address for one in hosts.hosts[name].table.hosts.all] == moved)


def test_hosts_can_exchange_their_addresses() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        for name in "bc":
            hosts.kill(name)
        hosts.change("b", address="c:1")
        hosts.change("c", address="b:1")
        hosts.start("b")
        hosts.until(lambda: hosts.hosts["a"].table.hosts.all[1].address == "c:1" and hosts.voters("b"))
        problems = [host["problem"] for host in hosts.ask("a", DescribeHosts())["results"]]
        assert problems[0] == "" and "has the address of host 0000000b; start the one" in problems[2]
        hosts.start("c")
        exchanged = [("a:1", ""), ("c:1", ""), ("b:1", "")]

        def shown(name: str) -> list[tuple[str, str]]:
            return [(host["address"], host["problem"]) for host in hosts.ask(name, DescribeHosts())["results"]]

        for name in "abc":
            hosts.until(lambda name=name: shown(name) == exchanged)
        assert not hosts.hosts["a"].table.refused


def test_a_replaced_token_admits_nobody_any_more() -> None:
    with ClusterHosts(2) as hosts:
        whole(hosts, 2)
        hosts.hosts["b"].table.new_secret = lambda: "another"
        assert hosts.ask("b", DescribeJoining(replace=True))["command"] == "another"
        hosts.until(lambda: hosts.hosts["a"].table.hosts.secret == "another")
        hosts.system("a").send("cluster/0", JoinAttempt(host=record("c"), secret=SECRET))
        hosts.until(lambda: hosts.hosts["a"].table.refused)
        assert "token for joining has been replaced" in hosts.hosts["a"].table.refused[identity("c")]


def test_a_worker_host_runs_replicas_but_has_no_vote_and_no_token() -> None:
    with ClusterHosts(1) as hosts:
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.until(lambda: hosts.hosts["a"].table.hosts.all)
        assert hosts.ask("a", DescribeJoining(replace=True, for_workers=True))["command"] == "for workers"
        assert hosts.ask("a", DescribeJoining())["command"] == SECRET
        hosts.join("b", secret="for workers")
        for name in "cd":
            hosts.join(name)
        hosts.until(lambda: hosts.voters("b") == ("node_0", "node_2", "node_3"))
        hosts.ask("a", ChangeService(service="web", body={"replicas": 8}))
        hosts.until(lambda: hosts.node("b", "node_1").describe(DescribeNode())["load"] == 2)
        roles = [host["role"] for host in hosts.ask("b", DescribeHosts())["results"]]
        assert roles == ["voter", "worker", "voter", "voter"]

        known = hosts.hosts["b"].table.hosts
        assert (known.secret, known.worker_secret) == ("", "")
        for request in (
            DescribeJoining(replace=True),
            RemoveHost(host=identity("c")),
            ChangeService(service="web", body={"replicas": 9}),
            CreateToken(body={"name": "mine", "rights": ["admin"]}, secret="x" * 40),
            SubmitServiceCall(body={"container": {"name": "web"}, "replicas": 9}),
            TransferRequest(),
        ):
            with pytest.raises(Conflict, match="this host only runs replicas"):
                hosts.ask("b", request)
        with pytest.raises(Unavailable, match="this host only runs replicas"):
            hosts.ask("b", CopyState())
        request = CreateClusterRequest(cluster=None, nodes=(AddNodeRequest(),))
        created = hosts.system("b").ask_later(ORCHESTRATOR, request)
        hosts.until(lambda: created.kept)
        assert isinstance(created.error, Conflict)

        hosts.ask("b", RemoveHost(host=identity("b")))
        assert hosts.hosts["b"].table.has_left


def test_a_worker_recognizes_tokens_but_cannot_pose_as_another_host_with_them() -> None:
    with ClusterHosts(1) as hosts:
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.until(lambda: hosts.hosts["a"].table.hosts.all)
        hosts.ask("a", DescribeJoining(replace=True, for_workers=True))
        hosts.join("b", secret="for workers")
        hosts.join("c")
        hosts.ask("a", CreateToken(body={"name": "ci", "rights": ["read"]}, secret="y" * 40, proof_key="key"))
        parts = {name: hosts.system(name).peek("cluster/0")._requests[CreateToken].__self__ for name in "abc"}
        tables = {name: part._table for name, part in parts.items()}
        hosts.until(lambda: all(table.all and table.find("y" * 40) for table in tables.values()))
        assert {name: table.proof_keys() for name, table in tables.items()} == {"a": ("key",), "b": (), "c": ("key",)}


def test_a_refusal_does_not_outlast_its_reason() -> None:
    """A host with a lost disk asks twice before it hears the answer, and again once its former self is removed."""
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        hosts.kill("c", wipe=True)
        new = replace(record("d"), address="c:1")
        refused = hosts.hosts["a"].table.refused
        hosts.system("a").send("cluster/0", JoinAttempt(host=new, secret=SECRET))
        hosts.until(lambda: refused)
        assert "c:1 is the address of host 0000000c" in refused[new.id]
        hosts.ask("a", RemoveHost(host=identity("c")))
        assert not refused


def test_without_a_majority_of_disks_nobody_decides_anything() -> None:
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        submit(hosts, "a", "web", 6)
        hosts.kill("a", wipe=True)
        hosts.kill("b", wipe=True)
        hosts.run(5)
        assert hosts.leader("c") is None


@pytest.mark.parametrize("seed", [1])
def test_nothing_acknowledged_is_lost_or_done_twice_while_hosts_are_killed(seed: int) -> None:
    chance = random.Random(seed)
    with ClusterHosts() as hosts:
        whole(hosts, 3)
        acknowledged: dict[str, int] = {}
        for number in range(12):
            down = chance.choice("abc")
            hosts.kill(down)
            asked = chance.choice([name for name in "abc" if name != down])
            name, replicas = f"service-{number}", chance.randint(1, 9)
            body = {"containers": [{"name": name, "replicas": replicas}]}
            promise = hosts.later(asked, SubmitServiceCall(body=body, wait_s=5.0))
            hosts.run(chance.choice([0.01, 0.3, 1.0]))
            hosts.start(down)
            hosts.until(lambda: promise.kept, 15.0)  # noqa: B023 - it is called here
            if promise.error is None and promise.value["status"] == "executed":
                acknowledged[name] = replicas
        assert len(acknowledged) > 6
        hosts.until(lambda: all(hosts.voters(name) for name in "abc"))
        hosts.until(lambda: acknowledged.items() <= placed(hosts, "a").items())
        states = [hosts.node(name, f"node_{number}").state for number, name in enumerate("abc")]
        hosts.until(lambda: len({state.applied_index for state in states}) == 1)
        assert len({state.digest() for state in states}) == 1
