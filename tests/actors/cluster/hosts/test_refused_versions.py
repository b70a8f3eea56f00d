"""A host from before the previous release is refused and named, and holds nothing back."""

from contextlib import ExitStack, closing

import pytest
from cluster_hosts import ClusterHosts, identity
from upgraded_cluster import UpgradedHosts
from waiting import until
from yard_process import free_base

from raftyard.actors.messages.host import ShareRoutes
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.other_hosts.host_transport import HostTransport
from raftyard.actors.other_hosts.joining import JoinAnswer, new_key, public_key
from raftyard.actors.other_hosts.versions import is_too_old
from raftyard.actors.requests import DescribeHealth, DescribeHosts, RemoveHost, SubmitServiceCall
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.transport.hello import Hello


def test_versions_are_compared_by_their_numbers():
    versions = ["0.1.0", "0.8.0+1a2b3c4d", "0.9.0+1a2b3c4d", "0.10.0", "1.0", "unknown"]
    assert [version for version in versions if is_too_old(version)] == versions[:2]


@pytest.mark.parametrize(("greeting", "is_refused"), [("1-1 0.8.0", True), ("1-2 0.9.0", False)])
def test_both_sides_agree_on_a_refusal(greeting, is_refused):
    ours, theirs = Hello("0.10.0"), Hello.read(greeting)
    assert [bool(ours.problem(theirs)), bool(theirs.problem(ours))] == [is_refused] * 2


@pytest.mark.slow
def test_the_first_message_of_a_refused_host_is_logged(caplog):
    port, keys = free_base(), [new_key(), new_key()]
    records = tuple(
        HostRecord(id=f"0000000{number}", address=f"127.0.0.1:{port + number}", key=public_key(key), version="0.10.0")
        for number, key in enumerate(keys)
    )
    with ExitStack() as stack:
        ours, theirs = (
            stack.enter_context(closing(HostTransport(record, key, HostTable(record), print, print)))
            for record, key in zip(records, keys, strict=True)
        )
        theirs._hello = Hello.read("1-1 0.8.0")
        for transport in (ours, theirs):
            transport.follow(Hosts(all=records), lambda *_: JoinAnswer(status="wait"))

        until(lambda: theirs.send("cluster/0@00000000", ShareRoutes(routes=())) and ours.counts.get("incompatible"))

        assert "refused peer=00000001: incompatible version: it runs Raftyard 0.8.0" in caplog.text
        assert list(ours.incompatible) == ["00000001"]


def list_problems(hosts):
    return [host["problem"] for host in hosts.ask("a", DescribeHosts())["results"]]


@pytest.mark.slow
def test_the_list_of_hosts_says_which_one_is_refused():
    with ClusterHosts() as hosts:
        hosts.kill("c")
        hosts.change("c", version="0.8.0")
        hosts.start("c")
        hosts.until(lambda: hosts.hosts["a"].table.hosts.find(identity("c")).version == "0.8.0")
        hosts.kill("c")
        refused = "is refused for its incompatible version"
        hosts.until(lambda: list_problems(hosts) == ["", "", f"{refused}: it last ran Raftyard 0.8.0; upgrade it"])

        hosts.hosts["a"].table.incompatible = {identity("b"): Hello("0.10.0").problem(Hello.read("4-5 0.12.0"))}
        assert list_problems(hosts)[1].startswith(f"{refused}: it runs Raftyard 0.12.0, and this process 0.10.0")


@pytest.mark.slow
def test_the_status_names_the_refused_hosts_without_which_there_is_no_leader():
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.kill("b")
        hosts.kill("c")
        table = hosts.hosts["a"].table
        table.incompatible = {identity("c"): "incompatible version"}
        table.problems = lambda: {identity("b"): "not reachable", **table.incompatible}
        hosts.run(15.0)

        problem = hosts.ask("a", DescribeHealth())["problems"][0]
        assert "no connection to b. Its version of Raftyard is incompatible with c;" in problem["reason"]


@pytest.mark.slow
def test_a_lost_host_of_an_old_release_does_not_hold_the_rules_back(tmp_path):
    with UpgradedHosts("rules_6_shop", tmp_path, lost="c") as hosts:
        call = SubmitServiceCall(body={"containers": [{"name": "new", "replicas": 1}]}, wait_s=5.0)
        assert hosts.ask("b", call)["status"] == "executed"

        hosts.ask("a", RemoveHost(host=identity("c")))
        hosts.until(lambda: len(list_problems(hosts)) == 2)
