"""The rounds of a source: takes snapshots, and sends them to each target at the target's own pace."""

from contextlib import suppress

from msgspec.structs import replace

from ...copies.orders import PoolOrder, SnapshotId
from ...messages.pools import OfferSnapshot, SnapshotChunk, SnapshotTaken
from ...runtimes.interface import CopyProgram, EngineAway, EngineConflict, EngineRefused
from ...runtimes.pools import PoolContents, RuntimePools
from ...system import Context
from ...units import NS_PER_MS, NS_PER_S
from ..volumes.confirmed_chunks import ConfirmedChunks
from .roles import list_snapshots

SILENCE_S = 60
"""After this time, either end gives up a transfer."""
READ_S = 0.05
REUSE_MS = 45_000
"""How long the same snapshot is offered again while the data does not change. This is limited because a target that
restarts only knows when its copy was taken, and an old snapshot would look like a lag."""
FAILURES = EngineAway, EngineConflict, EngineRefused


class _Transfer:
    """One snapshot on its way to the keeper `to`. There is no program until the keeper has chosen a base."""

    def __init__(self, to: str, offer: OfferSnapshot, now_ns: int) -> None:
        self.to = to
        self.offer = offer
        self.heard_ns = now_ns
        self.chunks = ConfirmedChunks(offer.session)
        self.program: CopyProgram | None = None
        self.is_read = False

    @property
    def needs_data(self) -> bool:
        return self.program is not None and not self.is_read and not self.chunks.is_full


class SnapshotSender:
    """The part of a PoolKeeper that sends snapshots, for one epoch. Targets are given by their hosts."""

    def __init__(self, context: Context, pools: RuntimePools, stack: str, contents: PoolContents) -> None:
        self._context = context
        self._pools = pools
        self._stack = stack
        self._snapshots = list_snapshots(contents)
        self._inherited = tuple(self._snapshots)
        """The snapshots that existed when this sender was created. Any of them may be the base of a target that has not
        answered yet."""
        self._used_mib = contents.used_mib
        self._transfers: dict[str, _Transfer] = {}
        self._session = 0
        self._current_ms: dict[SnapshotId, int] = {}
        """The snapshot of the last round, with the time at which that round began."""
        self._problems: dict[str, str] = {}
        self.confirmed: dict[str, SnapshotId | None] = {}
        """The newest snapshot that each target is known to have."""
        self._is_handing_over = False
        self._has_round_failed = False
        self.lacks_room = False
        self.failures = 0
        """See `PoolStatus`."""

    @property
    def is_busy(self) -> bool:
        return bool(self._transfers)

    @property
    def problem(self) -> str:
        return next(iter(self._problems.values()), "")

    def begin_round(self, order: PoolOrder, contents: PoolContents) -> None:
        """Offer a current snapshot to all targets that are not busy with an earlier one."""
        self._is_handing_over = order.handover is not None
        self._has_round_failed = False
        self._snapshots = list_snapshots(contents)
        self._used_mib = contents.used_mib
        self._problems = {host: problem for host, problem in self._problems.items() if host in order.targets}
        for host in [
            host for host, transfer in self._transfers.items() if host not in order.targets or not transfer.program
        ]:
            self._end_transfer(host)
        if order.is_suspended or not order.volumes:
            return
        self._delete_unneeded(order)
        if order.targets:
            self._provide_snapshot(order)
        for host in order.targets:
            if host not in self._transfers:
                self._offer_newest(host)

    def _provide_snapshot(self, order: PoolOrder) -> None:
        """Take a snapshot, unless the newest one is still current. Each revision of the order gets its own snapshot,
        because the leader waits for one."""
        now_ms = self._context.wall_ns() // NS_PER_MS
        same = [snapshot for snapshot in self._snapshots if snapshot.revision == order.revision]
        # Snapshots stay in order if the clock is set back.
        time_ms = max([now_ms, *[self._current_ms.get(snapshot, snapshot.time_ms) + 1 for snapshot in same]])
        is_recent = same and 0 <= now_ms - same[-1].time_ms < REUSE_MS
        if not is_recent or not self._pools.is_current(self._stack, str(same[-1])):
            snapshot = SnapshotId(order.id, order.epoch, order.revision, time_ms)
            self._pools.take_snapshot(self._stack, str(snapshot))
            self._snapshots.append(snapshot)
        self._current_ms = {self._snapshots[-1]: time_ms}

    def _delete_unneeded(self, order: PoolOrder) -> None:
        needed = [self.confirmed.get(host) for host in order.targets]
        needed += [transfer.offer.snapshot for transfer in self._transfers.values()]
        if any(host not in self.confirmed for host in order.targets):
            needed += self._inherited
        if unneeded := [snapshot for snapshot in self._snapshots if snapshot not in needed]:
            self._pools.delete_snapshots(self._stack, tuple(map(str, unneeded)))
            self._snapshots = [snapshot for snapshot in self._snapshots if snapshot in needed]

    def _offer_newest(self, host: str) -> None:
        context = self._context
        *bases, newest = self._snapshots
        self._session = max(self._session + 1, context.wall_ns())
        offer = OfferSnapshot(
            reply_to=context.name,
            session=self._session,
            snapshot=newest,
            bases=tuple(bases),
            used_mib=self._used_mib,
            current_ms=self._current_ms.get(newest, 0),
        )
        transfer = self._transfers[host] = _Transfer(f"{context.name}@{host}", offer, context.now_ns())
        context.send(transfer.to, offer)

    def take_answer(self, answer: SnapshotTaken) -> None:
        """Continue a transfer. After a problem, the next round tries again."""
        progress = answer.progress
        host = next(
            (host for host, transfer in self._transfers.items() if transfer.offer.session == progress.session), None
        )
        if host is None:
            return
        transfer = self._transfers[host]
        transfer.heard_ns = self._context.now_ns()
        transfer.chunks.confirm(progress, transfer.heard_ns)
        if progress.is_interrupted:
            self._end_transfer(host)
        elif progress.rounds:
            self._end_transfer(host)
            self._problems.pop(host, None)
            if not (self._problems or self._is_handing_over):
                self.lacks_room = False  # During a handover, it explains why the other copies are old.
            self.confirmed[host] = transfer.offer.snapshot
            if self._snapshots and self._snapshots[-1] > transfer.offer.snapshot:
                self._offer_newest(host)
        elif transfer.program is None:
            self.confirmed[host] = answer.base
            try:
                transfer.program = self._pools.send(self._stack, str(transfer.offer.snapshot), str(answer.base or ""))
            except FAILURES as error:
                self._end_transfer(host, str(error))

    def send_more(self) -> bool:
        """Read and send until enough data is in flight. Returns whether a program still has more data to deliver."""
        for host, transfer in list(self._transfers.items()):
            try:
                while transfer.program and transfer.needs_data and (frame := transfer.program.frame(READ_S)):
                    transfer.is_read = frame[0] == b"."
                    chunk = transfer.chunks.next(frame[1], self._context.now_ns())
                    self._context.send(transfer.to, SnapshotChunk(chunk=chunk))
            except FAILURES as error:
                self._end_transfer(host, str(error))
        return any(transfer.needs_data for transfer in self._transfers.values())

    def repeat_messages(self) -> None:
        """Send again what may have been lost."""
        now_ns = self._context.now_ns()
        for host, transfer in list(self._transfers.items()):
            if now_ns - transfer.heard_ns > SILENCE_S * NS_PER_S:
                self._end_transfer(host)
                continue
            self._context.send(transfer.to, replace(transfer.offer, has_begun=transfer.program is not None))
            for chunk in transfer.chunks.again(now_ns):
                self._context.send(transfer.to, SnapshotChunk(chunk=chunk))

    def _end_transfer(self, host: str, problem: str = "") -> None:
        transfer = self._transfers.pop(host)
        if transfer.program is not None:
            transfer.program.close()
        if problem:
            self._problems[host] = problem
            if not self._has_round_failed:  # One lost snapshot ends the transfers to all targets.
                self.note_failure(transfer.offer.snapshot)

    def note_failure(self, snapshot: SnapshotId | None = None) -> None:
        """Count a failed round, and find out whether the pool lacks room. `snapshot` is the one that was being sent."""
        self._has_round_failed = True
        self.failures += 1
        with suppress(*FAILURES):
            contents = self._pools.open(self._stack)
            # A pool deletes its snapshots during a shortage, which may thereby have ended.
            is_deleted = snapshot is not None and str(snapshot) not in contents.snapshots
            if is_deleted or contents.shortage:
                self.lacks_room = True

    def close(self) -> None:
        for host in list(self._transfers):
            self._end_transfer(host)
