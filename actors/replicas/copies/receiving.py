"""The rounds of a target: writes the snapshots that its source offers."""

from collections.abc import Iterator
from contextlib import contextmanager

from ...copies.orders import SnapshotId
from ...messages import ChunksTaken, VolumeChunk
from ...messages.pools import OfferSnapshot, SnapshotTaken
from ...runtimes.interface import CopyProgram
from ...runtimes.pools import PoolContents, RuntimePools
from ...system import Context
from ...units import NS_PER_S
from .roles import list_snapshots
from .sending import FAILURES, READ_S, SILENCE_S

MAX_FAILURES = 6
"""After this many failed transfers in a row, the base may be the cause, so the next transfer copies everything."""


class SnapshotReceiver:
    """The part of a PoolKeeper that receives snapshots, for one epoch."""

    def __init__(self, context: Context, pools: RuntimePools, stack: str, contents: PoolContents) -> None:
        self._context = context
        self._pools = pools
        self._stack = stack
        self.contents = contents
        self.problem = ""
        self.current_ms: dict[SnapshotId, int] = {}
        """The newest snapshot that has arrived, with the latest time at which it still matched the source's data."""
        self._offer: OfferSnapshot | None = None
        self._base: SnapshotId | None = None
        self._program: CopyProgram | None = None
        self._taken = self._failures = self._heard_ns = 0
        self._has_arrived = False
        self._bytes = self._measured_ns = 0
        self._progress: tuple[int, int | None] = 0, None

    def measure_progress(self) -> tuple[int, int | None]:
        """Return how many MiB have arrived, and how many are expected. The values are only updated once a second,
        because each change causes a report."""
        now_ns = self._context.now_ns()
        if self._program is None or self._offer is None:
            self._progress = (0, None)
            self._measured_ns = now_ns
        elif now_ns - self._measured_ns >= NS_PER_S:
            done_mib = self._bytes >> 20
            self._measured_ns = now_ns
            self._progress = done_mib, None if self._base else max(done_mib, self._offer.used_mib)
        return self._progress

    def take_offer(self, offer: OfferSnapshot) -> None:
        """Begin the transfer of an offered snapshot or, if it has begun already, answer with its progress."""
        self._heard_ns = self._context.now_ns()
        with self._answering():
            if self._offer is None or self._offer.session != offer.session:
                self.close()
                self._offer = offer
                self._taken = 0
                self._has_arrived = False
                self.contents = self._pools.open(self._stack)
                if not offer.has_begun and str(offer.snapshot) not in self.contents.snapshots:
                    self._start_program(offer)

    def _start_program(self, offer: OfferSnapshot) -> None:
        common = [snapshot for snapshot in list_snapshots(self.contents) if snapshot in offer.bases]
        self._base = common[-1] if common and self._failures != MAX_FAILURES else None
        # A complete copy shares nothing with the previous one, which stays until it has arrived.
        self._pools.reserve(self._stack, offer.used_mib + (0 if self._base else self.contents.used_mib))
        self._program = self._pools.receive(self._stack, str(offer.snapshot))
        self._bytes = 0
        self._measured_ns = self._context.now_ns()

    def take_chunk(self, chunk: VolumeChunk) -> None:
        """Write a chunk. If an earlier chunk was lost, this one is ignored, and both are sent again."""
        if self._offer is not None and self._offer.session == chunk.session:
            with self._answering():
                if self._program is not None and chunk.number == self._taken:
                    self._program.write(chunk.data)
                    self._bytes += len(chunk.data)
                    self._taken = self._taken + 1
                    self._has_arrived = not chunk.data

    def finish_transfer(self) -> bool:
        """Confirm a snapshot that has arrived, once it is on the disk. Returns True while it is still being written."""
        if self._program is None or not self._has_arrived:
            return False
        with self._answering():
            if self._program.frame(READ_S) is not None:
                self.close()
                self.problem = ""
                self._failures = 0
                self.contents = self._pools.open(self._stack)
                # The base stays, in case the source does not learn of its successor.
                older = [str(snapshot) for snapshot in list_snapshots(self.contents)[:-1] if snapshot != self._base]
                if older:
                    self._pools.delete_snapshots(self._stack, tuple(older))
        return self._program is not None

    def end_if_silent(self) -> None:
        if self._context.now_ns() - self._heard_ns > SILENCE_S * NS_PER_S:
            self.close()

    @contextmanager
    def _answering(self) -> Iterator[None]:
        try:
            yield
        except FAILURES as error:
            self.problem = str(error)
            self._failures += self._program is not None or self._failures == MAX_FAILURES
            self.close()
        assert self._offer is not None
        is_complete = str(self._offer.snapshot) in self.contents.snapshots
        if is_complete and self._offer.current_ms:
            self.current_ms = {self._offer.snapshot: self._offer.current_ms}
        progress = ChunksTaken(
            session=self._offer.session,
            taken=self._taken,
            rounds=int(is_complete),
            is_interrupted=self._program is None and not is_complete,
        )
        self._context.send(self._offer.reply_to, SnapshotTaken(progress=progress, base=self._base))

    def close(self) -> None:
        program = self._program
        self._program = None
        if program is not None:
            program.close()
