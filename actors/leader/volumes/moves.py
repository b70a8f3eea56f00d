"""Has engines copy volumes that move, and delete what this leaves behind.

The log says what to do next (`state/tables/volume_moves.py`), and engines report how far they are. Another leader
continues from both.
"""

from collections.abc import Iterator

from ...messages import Report, VolumeJob, VolumeJobStatus
from ...state.machine import ClusterState
from ...state.specs.directories import is_directory
from ...state.tables.volume_moves import VolumeMove
from ...state.values.commands import Command, ContinueVolumeMove, EndVolumeMove, MoveVolume, VolumeRemoved
from ...units import NS_PER_MS, NS_PER_S
from ..controller import NOW, Controller
from ..copies.controller import Copies
from ..services.image_preparation import ImagePreparation
from ..term import Term

LITTLE_MIB = 64
"""Once a round of copying transfers no more than this, replicas are stopped for the final round."""
MAX_ROUNDS = 4
"""The number of rounds after which replicas are stopped in any case, because they write data as fast as it is
copied."""
DRAINED_MS = 100
"""The interval at which volumes of draining nodes are examined."""
_END = "", ""
"""The sentinel that the search for a volume to move returns once all volumes have been examined."""
PATIENCE_S = {"copying": 600.0, "stopping": 10.0, "finishing": 10.0}
"""How long a move waits for a host that does not respond, by phase. In the last two phases, the replicas are stopped.
After the wait, they therefore resume on the host that has the data, until the move can continue."""


class VolumeMoves(Controller):
    """What engines have reported about their jobs, and since when moves wait for a host."""

    def __init__(self, term: Term, images: ImagePreparation, copies: Copies) -> None:
        super().__init__(term)
        self._images = images
        self._copies = copies
        self._statuses: dict[tuple[int, str], VolumeJobStatus] = {}
        self._waiting_ns: dict[int, int] = {}
        self._interrupted: dict[int, int] = {}
        """By the ID of a move: the last round during which a host was down. Whatever failed then is tried again."""
        self._services: dict[int, tuple[int, tuple[str, ...]]] = {}
        """By the ID of a move: the log entry, and the services that used its volumes then."""
        self._drained_index = 0
        """The applied index at which the last search for volumes on draining nodes began."""
        self._drained: Iterator[tuple[str, str] | None] | None = None
        """The volumes that remain to be examined."""
        self._drained_ns = 0

    def on_report(self, report: Report) -> None:
        for status in report.jobs:
            before = self._statuses.get((status.id, status.volume))
            if before is None or status.round >= before.round:
                self._statuses[status.id, status.volume] = status
                if status.has_ended and status != before:
                    self.leader.look_again()

    def next_deadline_ns(self) -> int | None:
        return NOW if any(self.leader.state.volume_table().moving.under_way()) else None

    def status(self, move: VolumeMove, volume: str) -> VolumeJobStatus | None:
        """Return the progress of the current round. None if that is not known yet."""
        if (pool := self.leader.state.volume_table().pool_with(volume)) is not None:
            return self._copies.move_status(pool, move, volume)
        status = self._statuses.get((move.id, volume))
        return status if status is not None and status.round == move.round else None

    def jobs_for(self, node: str) -> tuple[VolumeJob, ...]:
        state = self.leader.state
        table = state.node_table()
        number, moving = table.number(node), state.volume_table().moving
        if number is None or not (moving.moves or moving.leftovers):
            return ()
        engine, here = table.engine_of(number), table.records[number].host_id
        jobs = [
            VolumeJob(
                id=move.id,
                kind="copy",
                volume=volume,
                round=move.round,
                first_round=move.first_round,
                to_node=move.node,
                to_host=_host_of(state, move.node, here, self.leader.founder),
                runtime=state.volumes.runtime_with(volume),
            )
            for move in moving.under_way()
            if move.source == engine
            for volume in move.volumes
            if state.volume_table().pool_with(volume) is None
        ]
        jobs += [
            VolumeJob(
                id=move.id,
                kind="receive",
                volume=volume,
                runtime=state.volumes.runtime_with(volume),
                must_exist=state.volumes.must_exist(volume),
            )
            for move in moving.under_way()
            if move.target == engine
            for volume in filter(is_directory, move.volumes)
        ]
        jobs += [
            VolumeJob(
                id=leftover.id,
                kind="discard" if leftover.move else "remove",
                volume=leftover.volume,
                runtime=state.volumes.runtime_with(leftover.volume),
                move=leftover.move,
            )
            for leftover in moving.leftovers.values()
            if leftover.engine == engine and not leftover.is_kept
        ]
        return tuple(jobs)

    def due_commands(self) -> list[Command]:
        """Begin the next move off a draining node, or continue the moves in progress."""
        state, now_ns = self.leader.state, self.leader.context.now_ns()
        moving = state.volume_table().moving
        if state.node_table().has_draining and not any(moving.under_way()):
            next_one = self._next_drained(state, now_ns)
            if next_one is not None:
                volume, node = next_one
                self.term.explain(f"move {volume} to {node}", "its host is being drained", volume=volume, name=node)
                return [MoveVolume(name=volume, node=node)]
        if not (moving.moves or moving.leftovers):
            self._statuses, self._waiting_ns, self._interrupted, self._services = {}, {}, {}, {}
            return []
        due = [command for move in moving.under_way() for command in self._next_steps(state, move, now_ns)]
        for leftover in moving.leftovers.values():
            status = self._statuses.get((leftover.id, leftover.volume))
            if not leftover.is_kept and status is not None and status.has_ended and not status.problem:
                due.append(VolumeRemoved(id=leftover.id, volume=leftover.volume))
        return due

    def _next_drained(self, state: ClusterState, now_ns: int) -> tuple[str, str] | None:
        """Choose the next volume to leave a draining node. Volumes leave one at a time, with a pause after each,
        because finding out whether one can move takes time."""
        if now_ns < self._drained_ns or (self._drained is None and state.applied_index == self._drained_index):
            return None
        if self._drained is None:
            self._drained_index, self._drained = state.applied_index, state.volumes.drained()
        self._drained_ns = now_ns + DRAINED_MS * NS_PER_MS
        found = next(self._drained, _END)
        if found is not None:
            self._drained = None
        return None if found is _END else found

    def _next_steps(self, state: ClusterState, move: VolumeMove, now_ns: int) -> Iterator[Command]:
        again = ContinueVolumeMove(id=move.id, phase=move.phase, round=move.round, begins_again=True)
        away, silent = _unreachable_node(state, move), _silent_user(state, move)
        if away or silent:
            self._interrupted[move.id] = move.round
            since_ns = self._waiting_ns.setdefault(move.id, now_ns)
            if now_ns - since_ns >= PATIENCE_S[move.phase] * NS_PER_S:
                has_stopped = away and move.phase != "copying"
                yield again if has_stopped else _fail_move(move, f"{away or silent} is down")
            return
        self._waiting_ns.pop(move.id, None)
        if move.phase == "stopping":
            if not any(state.volumes.is_in_use(volume) for volume in move.volumes):
                yield ContinueVolumeMove(id=move.id, phase=move.phase, round=move.round)
            return
        # Once replicas have stopped, they only wait for their data.
        services = self._services_of(state, move) if move.phase == "copying" else ()
        images = [self._images.why_not_ready(state, service, move.node, now_ns) for service in services]
        ended = [
            round_status
            for volume in move.volumes
            if (round_status := self.status(move, volume)) is not None and round_status.has_ended
        ]
        problem = next(filter(None, [*[end.problem for end in ended], *images]), "")
        is_interrupted = any(end.is_interrupted for end in ended)
        if is_interrupted or (problem and self._interrupted.get(move.id) == move.round):
            yield again
        elif problem:
            yield _fail_move(move, problem)
        elif len(ended) == len(move.volumes) and None not in images:
            is_last = move.round - move.first_round + 1 >= MAX_ROUNDS
            is_enough = is_last or sum(end.done_mib for end in ended) <= LITTLE_MIB
            yield ContinueVolumeMove(id=move.id, phase=move.phase, round=move.round, is_enough=is_enough)

    def _services_of(self, state: ClusterState, move: VolumeMove) -> tuple[str, ...]:
        """List the services that move. Finding them takes time, so this only happens after changes."""
        index, found = self._services.get(move.id, (-1, ()))
        if index != state.applied_index:
            names = [service for volume in move.volumes for service in state.volumes.services_with(volume)]
            found = tuple(dict.fromkeys(names))
            self._services[move.id] = state.applied_index, found
        return found


def _host_of(state: ClusterState, node: str, here: str, founder: str) -> str:
    """Return the ID of a node's host, or an empty string if that host is `here`."""
    record = state.node(node)
    return "" if record is None or record.host_id == here else record.host_id or founder


def _unreachable_node(state: ClusterState, move: VolumeMove) -> str:
    """Find a silent node for which the move waits. Empty if there is none."""
    table = state.node_table()
    for engine in (move.source, move.target):
        if not table.is_reachable(engine):
            return next((node.name for node in table.among(table.using(engine))), move.node)
    return ""


def _silent_user(state: ClusterState, move: VolumeMove) -> str:
    """Find a silent node that may still run a replica that has to stop. Its engine is still reachable through another
    node."""
    if move.phase != "stopping":
        return ""
    return next(filter(None, map(state.volumes.silent_user, move.volumes)), "")


def _fail_move(move: VolumeMove, problem: str) -> EndVolumeMove:
    return EndVolumeMove(volume=move.volumes[0], id=move.id, problem=problem)
