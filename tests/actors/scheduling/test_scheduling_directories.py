"""What the log knows about the directories of hosts, before and after the rules by which they count."""

from control_loop import ControlLoop
from scheduling_volumes import deploy, nodes, on_hosts, run

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c

DB = {"image": "postgres", "restart": "always", "volumes": ["/srv/db:/data"]}


def test_entries_of_rules_8_start_a_database_without_its_directory():
    loop = ControlLoop().replay(8, "a database with a directory loses n0")
    assert nodes(loop) == ["n1"]


def test_a_running_database_is_adopted_where_it_is():
    loop = ControlLoop().replay(8, "a database with a directory runs on n0")
    before = loop.tasks("shop_db")
    loop.upgrade()
    run(loop)
    assert loop.tasks("shop_db") == before
    loop.status("n0", "down")
    run(loop)
    assert loop.state.volumes.data_problem("shop_db").where == "on n0, which is down"


def test_a_job_between_two_runs_is_adopted_where_it_has_run_last():
    loop = ControlLoop().replay(8, "a job with a directory completes on n1")
    assert not loop.tasks("shop_db")
    loop.upgrade()
    assert loop.state.volume_table().where("/srv/db") == "on n1"


def test_a_drain_leaves_a_directory_that_may_be_anywhere_by_now():
    loop = on_hosts()
    deploy(loop, db=DB)
    assert loop.do(c.UpdateNode(name="n0", availability="drain", moves_volumes=True)).ok
    assert list(loop.state.volumes.drained()) == [("/srv/db", "n1")]
    mount = {"type": "bind", "source": "/srv/db", "target": "/data", "x-raftyard": {"anywhere": True}}
    deploy(loop, db=DB | {"volumes": [mount]})
    assert list(loop.state.volumes.drained()) == []


def test_a_snapshot_has_what_engines_have_found():
    loop = on_hosts()
    assert loop.do(c.RecordDirectory(path="/srv/db", fingerprints=(("a", ""), ("c", "5e")))).ok
    restored = ClusterState()
    restored.restore(loop.state.snapshot())
    assert restored.volume_table().where("/srv/db") == "on n2"
