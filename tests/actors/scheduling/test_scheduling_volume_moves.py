"""Volumes move to another host, and their replicas continue there."""

from itertools import count

import numpy as np
import pytest
from scheduling_volumes import DB, deploy, found, nodes, on_hosts, run, with_database
from still_leader import term_of

from raftyard.actors.leader.copies.controller import Copies
from raftyard.actors.leader.nodes.liveness import Liveness
from raftyard.actors.leader.services.image_preparation import ImagePreparation
from raftyard.actors.leader.volumes.moves import VolumeMoves
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.recovery import keep_one_host
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import PLAN, pack
from raftyard.actors.units import NS_PER_S


@pytest.fixture
def loop():
    return with_database()


def move(loop, node="n1", volume="shop_data"):
    return loop.do(c.MoveVolume(name=volume, node=node))


def moving(loop):
    return loop.state.volume_table().moving


def go_on(loop, is_enough=True):
    """What a leader proposes once a round has ended, or nothing uses the volumes any more."""
    [now] = moving(loop).under_way()
    return loop.do(c.ContinueVolumeMove(id=now.id, phase=now.phase, round=now.round, is_enough=is_enough))


def finish(loop):
    while [*moving(loop).under_way()]:
        assert go_on(loop).ok
        run(loop)


@pytest.mark.slow
def test_a_database_continues_on_the_other_host(loop):
    assert move(loop).ok
    run(loop)
    assert nodes(loop) == ["n0"], "it runs while its data is copied"
    assert go_on(loop, is_enough=False).ok
    assert go_on(loop).ok
    loop.settle()
    assert nodes(loop) == []
    why = "1 of 1 replicas is waiting; its volume shop_data is being moved to n1"
    assert loop.state.why_waiting("shop_db") == why
    assert go_on(loop).reason == "replicas still use shop_data"
    run(loop)
    assert go_on(loop).ok
    run(loop)
    assert nodes(loop) == []
    assert go_on(loop).ok
    run(loop)
    assert nodes(loop) == ["n1"]


@pytest.mark.slow
def test_the_old_copy_is_deleted_once_a_replica_runs_with_the_new_one(loop):
    found(loop, "n0", "shop_data")
    move(loop)
    found(loop, "n1", "shop_data")
    assert loop.state.volumes.data_problem("shop_db") is None, "an incomplete copy is none to choose from"
    finish(loop)
    [leftover] = moving(loop).leftovers.values()
    assert (leftover.engine, leftover.is_kept) == ("a", False)
    assert loop.state.volumes.data_problem("shop_db") is None
    assert move(loop, "n0").reason == "n0 is still deleting an old copy of shop_data; try again in a few seconds"
    assert loop.do(c.VolumeRemoved(id=leftover.id, volume="shop_data")).ok
    assert moving(loop).leftovers == {}
    assert move(loop, "n0").ok


def test_the_old_copy_of_an_unused_volume_is_kept_until_a_user_deletes_it():
    loop = on_hosts()
    found(loop, "n0", "files")
    move(loop, volume="files")
    found(loop, "n1", "files")
    finish(loop)
    [leftover] = moving(loop).leftovers.values()
    assert leftover.is_kept
    assert loop.do(c.VolumeRemoved(id=leftover.id, volume="files")).duplicate
    assert loop.state.volume_table().copies("files") == ("b",)
    assert loop.do(c.ForgetVolume(name="files", node="n0")).ok
    assert moving(loop).leftovers == {}


def test_if_the_new_copy_is_deleted_the_old_one_counts_again():
    loop = on_hosts()
    found(loop, "n0", "files")
    move(loop, volume="files")
    finish(loop)
    assert loop.do(c.ForgetVolume(name="files", node="n1", accepts_loss=True)).ok
    assert loop.state.volume_table().engines_with("files") == ("a",)


@pytest.mark.slow
@pytest.mark.parametrize("steps", range(3))
@pytest.mark.parametrize("problem", ["", "the disk of n1 is full"])
def test_a_move_that_ends_early_changes_nothing(loop, steps, problem):
    move(loop)
    for _ in range(steps):
        run(loop)
        go_on(loop)
    end = c.EndVolumeMove(volume="shop_data", problem=problem)
    assert loop.do(end).ok
    run(loop)
    assert nodes(loop) == ["n0"]
    [leftover] = moving(loop).leftovers.values()
    assert (leftover.engine, leftover.is_kept) == ("b", False)
    assert [one.problem for one in moving(loop).moves.values()] == [problem] * bool(problem)
    assert loop.do(c.VolumeRemoved(id=leftover.id, volume="shop_data")).ok
    assert move(loop).ok, "it can be tried again"


@pytest.mark.slow
def test_services_that_share_volumes_move_together(loop):
    both = {"image": "backup", "volumes": ["data:/data", "/own"]}
    deploy(loop, db=DB, backup=both)
    assert move(loop).ok
    [now] = moving(loop).under_way()
    assert now.volumes == ("shop_backup.1:anonymous", "shop_data")
    finish(loop)
    assert nodes(loop) == nodes(loop, "shop_backup") == ["n1"]


@pytest.mark.slow
def test_the_volume_of_one_replica_moves_alone():
    loop = on_hosts()
    deploy(loop, {"name": "data-{{.Task.Slot}}"}, db=DB | {"deploy": {"replicas": 2}})
    before = {slot: node for slot, (node, _) in loop.tasks("shop_db").items()}
    assert move(loop, "n2", "data-1").ok
    finish(loop)
    assert {slot: node for slot, (node, _) in loop.tasks("shop_db").items()} == before | {1: "n2"}


@pytest.mark.slow
def test_a_service_that_gets_another_volume_meanwhile_stays(loop):
    found(loop, "n0", "shop_data", "shop_more")
    document = {"services": {"db": DB}, "volumes": {"data": None, "more": None}}
    move(loop)
    document["services"]["db"] = DB | {"volumes": [*DB["volumes"], "more:/more"]}
    loop.do(c.PutStack(name="shop", services=read_stack("shop", document).services))
    run(loop)
    assert go_on(loop).ok
    [failed] = moving(loop).moves.values()
    assert failed.problem == "services now use shop_data together with other volumes; move them again"
    run(loop)
    assert nodes(loop) == ["n0"]


@pytest.mark.slow
def test_a_service_is_scaled_and_updated_while_its_data_moves(loop):
    move(loop)
    deploy(loop, db=DB | {"image": "postgres:2", "deploy": {"replicas": 2}})
    assert nodes(loop) == ["n0"]
    go_on(loop)
    deploy(loop, db=DB | {"image": "postgres:3", "deploy": {"replicas": 3}})
    assert nodes(loop) == []
    finish(loop)
    assert loop.state.load_distribution("shop_db") == {"n1": 3}


@pytest.mark.slow
def test_an_unsuitable_target_is_refused(loop):
    def why(node="n1", volume="shop_data"):
        return move(loop, node, volume).reason

    assert why(volume="nothing") == "there is no volume nothing"
    assert why("n7") == "there is no node n7 among the 3 of this cluster"
    assert move(loop, "n0").duplicate
    loop.status("n1", "down")
    assert why() == "n1 is down"
    loop.status("n1", "ready")
    loop.node("n1", availability="drain")
    assert why() == "n1 is being drained"
    loop.node("n1", availability="active")
    found(loop, "n1", "shop_data")
    delete = "delete it with `raftyard volume remove shop_data --node n1`"
    warning = "n1 has another copy of shop_data, which may contain data that exists nowhere else"
    assert why() == f"{warning}; choose another node, or {delete}"
    found(loop, "n1")
    loop.put("other", replicas=10, placement={"constraints": ["node.name == n1"]})
    run(loop)
    assert why() == "shop_db cannot run on n1: 0 of 10 slots free, 1 needed"
    loop.do(c.RemoveService(name="other"))
    deploy(loop, db=DB | {"deploy": {"placement": {"constraints": ["node.name != n1"]}}})
    assert why() == "shop_db cannot run on n1: node.name is n1 (node.name != n1)"
    deploy(loop, db=DB)
    loop.status("n0", "down")
    assert why() == "the data of shop_data is on n0, which is down"


def test_a_volume_has_one_move_at_a_time(loop):
    move(loop)
    cancel = "cancel that with `raftyard volume move shop_data --cancel`"
    assert move(loop).duplicate
    for command in (
        c.MoveVolume(name="shop_data", node="n2"),
        c.UseVolume(name="shop_data", node="n1"),
        c.ForgetVolume(name="shop_data", node="n0", accepts_loss=True),
    ):
        assert loop.do(command).reason == f"shop_data is being moved to n1; {cancel}"
    loop.do(c.EndVolumeMove(volume="shop_data"))
    assert loop.do(c.EndVolumeMove(volume="shop_data")).reason == "shop_data is not being moved"


def test_an_outdated_report_continues_nothing(loop):
    move(loop)
    [first] = moving(loop).under_way()
    assert go_on(loop, is_enough=False).ok
    assert loop.do(c.ContinueVolumeMove(id=first.id, phase="copying", round=1, is_enough=True)).duplicate
    assert [one.phase for one in moving(loop).under_way()] == ["copying"]


@pytest.mark.slow
def test_a_snapshot_contains_the_moves(loop):
    move(loop)
    other = ClusterState()
    other.restore(loop.state.snapshot())
    assert other.digest() == loop.state.digest()
    loop.state = other
    finish(loop)
    assert nodes(loop) == ["n1"]


def test_an_outdated_plan_starts_nothing_until_all_data_has_arrived(loop):
    move(loop)
    go_on(loop)
    run(loop)
    go_on(loop)
    for node in range(3):
        start = c.ServicePlan(service="shop_db", starts=pack(np.array([[1, 1, node]]), PLAN))
        loop.do(c.PlaceTasks(term=1, made_at=0, plan=c.Plan(services=(start,))))
    assert nodes(loop) == []


def test_a_move_does_not_wait_for_ever_for_a_node_that_is_down():
    """Its replica may still write to the data, which another node of its host can copy."""
    loop = on_hosts("aab")
    deploy(loop, db=DB)
    [lost] = nodes(loop)
    loop.status(lost, "down")
    run(loop)
    assert move(loop, "n2").ok
    go_on(loop)
    run(loop)
    term = term_of(loop.state, count(0, 20 * NS_PER_S).__next__)
    moves = VolumeMoves(term, ImagePreparation(), Copies(term, Liveness(0)))
    assert moves.due_commands() == []
    [end] = moves.due_commands()
    assert end.problem == f"{lost} is down"


def drain(loop, node="n0"):
    loop.node(node, availability="drain", drain={"move_volumes": True})
    run(loop)


def next_drained(loop):
    return next(filter(None, loop.state.volumes.drained()), None)


def drained(loop):
    """What a leader proposes for draining nodes."""
    found = next_drained(loop)
    if found is not None:
        assert move(loop, found[1], found[0]).ok
        finish(loop)
    return found


@pytest.mark.slow
def test_the_volumes_of_a_drained_node_leave_one_after_the_other(loop):
    other = {"image": "x", "volumes": ["/own"]}
    deploy(loop, db=DB, other=other | {"deploy": {"placement": {"constraints": ["node.name != n1"]}}})
    places = nodes(loop), nodes(loop, "shop_other")
    assert drained(loop) is None
    drain(loop)
    assert (nodes(loop), nodes(loop, "shop_other")) == places
    while drained(loop) is not None:
        pass
    assert "n0" not in nodes(loop) + nodes(loop, "shop_other")
    assert loop.state.tasks_of("n0") == ()


@pytest.mark.slow
def test_a_volume_that_a_user_keeps_on_a_draining_node_stays_there(loop):
    drain(loop)
    volume, node = next_drained(loop)
    move(loop, node, volume)
    loop.do(c.EndVolumeMove(volume=volume))
    assert drained(loop) is None
    [other] = {"n1", "n2"} - {node}
    assert move(loop, other, volume).ok
    loop.do(c.EndVolumeMove(volume=volume))
    drain(loop)
    assert next_drained(loop) is None, "both hosts are still deleting their copies"
    for one in tuple(moving(loop).leftovers.values()):
        loop.do(c.VolumeRemoved(id=one.id, volume=one.volume))
    assert drained(loop) is not None


@pytest.mark.slow
def test_a_leader_examines_one_volume_at_a_time(loop):
    """With many that cannot leave, it would otherwise be silent for seconds."""
    stays = {"image": "x", "volumes": ["/own"], "deploy": {"placement": {"constraints": ["node.name == n0"]}}}
    deploy(loop, db=DB, a=stays, b=stays)
    drain(loop)
    term = term_of(loop.state, count(0, NS_PER_S).__next__)
    moves = VolumeMoves(term, ImagePreparation(), Copies(term, Liveness(0)))
    proposed = [moves.due_commands() for _ in range(3)]
    assert [[one.name for one in commands] for commands in proposed] == [[], [], ["shop_data"]]


@pytest.mark.slow
def test_a_volume_stays_on_a_draining_node_while_no_other_host_has_room(loop):
    loop.put("big", replicas=20, placement={"constraints": ["node.name != n0"]})
    run(loop)
    drain(loop)
    assert drained(loop) is None
    loop.do(c.RemoveService(name="big"))
    assert drained(loop) is not None
    assert nodes(loop) != ["n0"]


def test_data_stays_if_another_node_of_the_host_can_use_it():
    loop = on_hosts("aab")
    deploy(loop, db=DB)
    drain(loop, nodes(loop)[0])
    assert drained(loop) is None
    assert nodes(loop) == ["n1"]


@pytest.mark.slow
def test_after_a_recovery_a_user_decides_about_data_that_moves_have_left(loop):
    """It was to be deleted, but a backup of the cluster may be older than the data."""
    move(loop)
    finish(loop)
    assert [one.is_kept for one in moving(loop).leftovers.values()] == [False]
    keep_one_host(loop.state, ())
    loop.state.restore(loop.state.snapshot())
    found(loop, "n0", "shop_data")
    run(loop)
    assert nodes(loop) == []
    assert [one.is_kept for one in moving(loop).leftovers.values()] == [True]
    assert loop.do(c.UseVolume(name="shop_data", node="n0")).ok
    run(loop)
    assert nodes(loop) == ["n0"]
