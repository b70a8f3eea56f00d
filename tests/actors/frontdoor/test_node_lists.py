"""What the status of nodes contains: voters, links, logs, and how old their load is."""

import pytest
from checked_yard import CheckedYard

from raftyard.actors.messages import DescribeNode
from raftyard.actors.requests import DescribeLinks, DescribeLoads, DescribeVoters, SubmitServiceCall


@pytest.mark.slow
def test_an_isolated_leader_shows_how_old_its_load_is():
    with CheckedYard() as yard:
        yard.begin()
        yard.submit(web=25)
        old = yard.leader()
        assert [node["stats"]["data_age_s"] for node in yard.picture()["nodes"]] == [0] * 5

        yard.cut(*yard.around(old))
        yard.run(60)

        shown = yard.picture()
        nodes = {node["stats"]["id"]: node for node in shown["nodes"]}
        former = nodes.pop(old)
        assert (former["status"], former["votes"], former["accessible"]) == ("down", True, True)
        assert former["stats"]["load"] == 5, "it does not know that its replicas were replaced"
        assert former["stats"]["data_age_s"] in (59, 60)
        assert sum(node["stats"]["load"] for node in nodes.values()) == 25
        assert {(node["status"], node["stats"]["data_age_s"]) for node in nodes.values()} == {("ready", 0)}
        assert shown["data_age_s"] == 0


@pytest.mark.slow
def test_a_worker_without_a_leader_shows_how_old_its_load_is():
    with CheckedYard(nodes=7) as yard:
        yard.begin()
        workers = [node for node in yard.picture()["nodes"] if not node["votes"]]
        assert [node["stats"]["state"] for node in workers] == ["WORKER", "WORKER"]
        cut_off = workers[0]["stats"]["id"]

        yard.cut(*yard.around(cut_off))
        yard.run(10)

        ages = {node["stats"]["id"]: node["stats"]["data_age_s"] for node in yard.picture()["nodes"]}
        assert ages.pop(cut_off) in (9, 10)
        assert set(ages.values()) == {0}


def test_only_voters_are_shown_side_by_side_each_with_its_newest_entries():
    with CheckedYard(nodes=7) as yard:
        yard.begin()

        shown = yard.ask(DescribeVoters(last=3))

        assert shown["metadata"] == {"count": 5}
        logs = [[entry["index"] for entry in voter["log"]] for voter in shown["results"]]
        last = yard.node(yard.leader()).raft.last_index
        assert logs == [[last - 2, last - 1, last]] * 5


def test_the_load_of_all_nodes_is_one_answer_of_the_leader():
    with CheckedYard(nodes=7) as yard:
        yard.begin()
        yard.submit(web=14)

        shown = yard.ask(DescribeLoads(offset=3, limit=3))

        assert shown["metadata"] == {"count": 7}
        assert [node["id"] for node in shown["results"]] == ["node_3", "node_4", "node_5"]
        assert [(node["load"], node["votes"]) for node in shown["results"]] == [(2, True), (2, True), (2, False)]


def test_links_are_listed_in_pages_with_their_statistics():
    with CheckedYard(nodes=3) as yard:
        yard.begin()
        yard.cut(("node_0", "node_2"))

        shown = yard.ask(DescribeLinks(offset=1, limit=2))

        assert shown.count == 6
        ends = [(link.status.source, link.status.target, link.status.cut) for link in shown.links]
        assert ends == [("node_0", "node_2", True), ("node_1", "node_0", False)]
        assert shown.links[1].status.delivered > 0
        assert yard.ask(DescribeLinks(offset=6)).links == ()


@pytest.mark.slow
def test_a_node_shows_its_present_log_also_after_entries_were_replaced():
    with CheckedYard() as yard:
        yard.begin()
        old = yard.leader()
        seen = set()

        def look() -> None:
            for node in yard.nodes():
                log = node.describe(DescribeNode())["log"]
                terms, _ = node.raft.entries(log[0]["index"], log[-1]["index"] + 1)
                shown = [(entry["term"], entry["committed"]) for entry in log]
                final = [entry["index"] <= node.raft.commit_index for entry in log]
                assert shown == list(zip(terms, final, strict=True))
                seen.update(final)

        for isolated_s in (0.03, 2.0):  # too short for an election, and long enough
            yard.cut(*yard.around(old))
            yard.later(SubmitServiceCall(body={"container": {"id": 5, "replicas": 5}}))
            yard.run(isolated_s)
            look()
            yard.restore(*yard.around(old))
            for _ in range(100):
                yard.run(0.002)
                look()
        assert seen == {True, False}
