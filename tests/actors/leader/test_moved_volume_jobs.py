"""What the leader has engines do for a volume that moves."""

from still_leader import term_of

from raftyard.actors.leader.copies.controller import Copies
from raftyard.actors.leader.nodes.liveness import Liveness
from raftyard.actors.leader.services.image_preparation import ImagePreparation
from raftyard.actors.leader.volumes.moves import VolumeMoves
from raftyard.actors.messages import Report, VolumeJobStatus
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


def moving(hosts: tuple[str, str]) -> ClusterState:
    """A volume moves from n0 to n1, which are on these hosts."""
    state = ClusterState()
    for number, host in enumerate(hosts):
        node = c.AddNode(name=f"n{number}", host="x", port=None, capacity=1, host_id=host, rules=c.RULES)
        assert state.apply(number + 1, 1, node).ok
    assert state.apply(3, 1, c.Observe(node="n0", volumes=("files",))).ok
    assert state.apply(4, 1, c.MoveVolume(name="files", node="n1")).ok
    return state


def moves_of(state: ClusterState) -> VolumeMoves:
    term = term_of(state, founder="a")
    return VolumeMoves(term, ImagePreparation(), Copies(term, Liveness(0)))


def report_job(moves: VolumeMoves, status: VolumeJobStatus) -> None:
    moves.on_report(Report(node="n0", incarnation=1, term=1, version=0, updates=b"", jobs=(status,)))


def test_the_first_host_has_a_name_for_others() -> None:
    for hosts, to_host in ((("", "b"), "b"), (("b", ""), "a")):
        [job] = moves_of(moving(hosts)).jobs_for("n0")
        assert (job.kind, job.volume, job.to_node, job.to_host) == ("copy", "files", "n1", to_host)
        assert moves_of(moving(hosts)).jobs_for("n1") == ()


def test_rounds_continue_until_little_has_changed() -> None:
    state = moving(("", "b"))
    moves = moves_of(state)
    decided = []
    for round, done_mib in enumerate((5_000, 900, 30), 1):
        report_job(moves, VolumeJobStatus(id=4, volume="files", round=round, has_ended=False, done_mib=1))
        assert moves.due_commands() == []
        report_job(moves, VolumeJobStatus(id=4, volume="files", round=round, has_ended=True, done_mib=done_mib))
        [go_on] = moves.due_commands()
        assert isinstance(go_on, c.ContinueVolumeMove)
        decided.append(go_on.is_enough)
        assert state.apply(state.applied_index + 1, 1, go_on).ok
    assert decided == [False, False, True]


def test_a_problem_of_an_engine_ends_the_move() -> None:
    moves = moves_of(moving(("", "b")))
    full = VolumeJobStatus(id=4, volume="files", round=1, has_ended=True, problem="n1: the disk is full")
    report_job(moves, full)
    assert moves.due_commands() == [c.EndVolumeMove(volume="files", id=4, problem="n1: the disk is full")]
