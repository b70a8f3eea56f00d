"""`raftyard recover`: the last host that is left continues with what it has."""

from pathlib import Path

import pytest
from cluster_hosts import ClusterHosts, identity, record

from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.requests import ChangeService, DescribeHosts, DescribeServices, SubmitServiceCall
from raftyard.cli.backups.recovery import CannotRecover, recover


@pytest.mark.slow
def test_the_last_of_three_hosts_continues_alone_and_others_can_join_it(tmp_path: Path) -> None:
    with ClusterHosts(3, tmp_path) as hosts:
        hosts.until(lambda: len(hosts.voters("b")) == 3)
        body = {"containers": [{"name": "web", "replicas": 6}]}
        hosts.ask("c", SubmitServiceCall(body=body, wait_s=5.0))
        inner = {"replicas": 3, "reservations": {"slots": 20}, "cluster": {}}
        hosts.ask("c", ChangeService(service="inner", body=inner))
        hosts.until(lambda: (door := hosts.system("b").peek("cluster/0.inner")) and len(door._voters()) == 3)
        hosts.ask("b", ChangeService(service="nested", body={"replicas": 2}), "0.inner")
        hosts.run(1)
        hosts.stop("a")
        hosts.stop("c")
        hosts.ask("b", SubmitServiceCall(body={"containers": [{"name": "web", "replicas": 7}]}))
        table = hosts.stop("b").table
        here = tmp_path / "b"
        file = HostsFile(id=table.me, key="", hosts=table.hosts, elsewhere=table.elsewhere, begun=table.begun)
        hosts_file.write(here, file)

        before = {path: path.read_bytes() for path in here.rglob("*.json")}
        assert "later changes are lost" in recover(here, accepts_loss=False)
        assert {path: path.read_bytes() for path in here.rglob("*.json")} == before
        assert f"removed: {identity('a')} (a:1), {identity('c')} (c:1)" in recover(here, accepts_loss=True)

        left = hosts_file.read(here)
        assert left is not None
        hosts.start("b", HostTable(record("b"), left.hosts))
        hosts.until(lambda: hosts.voters("b") == ("node_1",))
        hosts.until(lambda: hosts.ask("b", DescribeServices())["results"][0]["placed"] == 7)
        hosts.until(lambda: len(hosts.ask("b", DescribeHosts())["results"]) == 1)
        hosts.until(lambda: hosts.system("b").peek("cluster/0.inner").leader)
        assert [one["name"] for one in hosts.ask("b", DescribeServices(), "0.inner")["results"]] == ["nested"]
        hosts.join("d", by="b")
        hosts.until(lambda: len(hosts.voters("d")) == 2)


def test_data_of_a_single_process_is_left_alone(tmp_path: Path) -> None:
    with pytest.raises(CannotRecover, match="does not belong to a multi-host cluster"):
        recover(tmp_path, accepts_loss=True)


def test_a_mistyped_data_directory_is_not_created(tmp_path: Path) -> None:
    with pytest.raises(CannotRecover, match="there is no directory .*mistyped"):
        recover(tmp_path / "mistyped", accepts_loss=False)

    assert not (tmp_path / "mistyped").exists()
