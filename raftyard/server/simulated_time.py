"""Serves a cluster on simulated time, which can be paused, sped up, advanced step by step, and turned back.

The actors run on the virtual clock in a single thread, which advances their time according to the speed. Requests are
handled between two of its turns. To turn time back, the cluster is built again from the same seed, and all requests
until then are repeated at the same simulated time. This results in the same cluster, which can then develop
differently.
"""

from collections.abc import Callable, Sequence
from functools import partial
from threading import Event, RLock, Thread
from typing import Any

from msgspec.structs import replace

from raftyard.actors.errors import Unavailable
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.real_time import monotonic
from raftyard.actors.requests import DescribeRollout, SubmitServiceCall
from raftyard.actors.system import Event as LogEvent, Promise, Virtual
from raftyard.api.schemas import ClockView

TURN_S = 0.02
"""The real time between two turns."""
SLICE_NS = 50_000_000
"""The simulated time after which the thread checks whether its turn is over."""
STEP_S = 1.0
"""The maximum duration of a step."""
MAX_CHANGE_S = 5.0
"""How far a change may advance paused time to get its answer."""


def with_traceless_reads(settings: OrchestratorSettings) -> OrchestratorSettings:
    """Change the settings of simulated clusters, so that reading them does not change what happens."""
    return replace(settings, raft=replace(settings.raft, unconfirmed_reads=True))


class SimulatedTime:
    """Replaces a `Live` system for `ActorClusters`, and implements `api.interface.Clock` for the server."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._lock = RLock()
        self._is_over = Event()
        self._changes: list[tuple[int, str, Any]] = []
        self._rewinds = 0
        self._speed = 1.0
        self.events = _Log()
        self._system = self._new()
        self._thread = Thread(target=self._run, name="raftyard-simulated-time", daemon=True)

    def _new(self) -> Virtual:
        system = Virtual(self._seed, with_digest=False)
        self.events.follow(system)
        return system

    def start(self, build: Callable[[Virtual], object]) -> None:
        """Start the actors with `build`, now and after each rewind, and advance their time."""
        self._build = build
        build(self._system)
        self._thread.start()

    def start_clusters(self, settings: OrchestratorSettings) -> None:
        """Start an orchestrator with these settings, as in `start`."""
        self.start(partial(start_orchestrator, settings=with_traceless_reads(settings)))

    # -- the part of System that ActorClusters needs

    @property
    def now_ns(self) -> int:
        """Simulated time since the start."""
        return self._system.now_ns

    @property
    def wall_ns(self) -> int:
        """The simulated date. Each rewind moves its start by a microsecond, so that clients can detect it."""
        return self._system.wall_ns + 1000 * self._rewinds

    def ask_later(self, name: str, message: Any, *, is_waiting: bool = False) -> Promise:
        """See System.ask_later. Requests are answered even while time is paused. Only a change can advance it."""
        if isinstance(message, SubmitServiceCall) and self._speed < 1:
            message = replace(message, waits_for_log=False)  # The commit could take any amount of real time.
        with self._lock:
            promise = self._system.ask_later(name, message)
            is_question = type(message).__name__.startswith(("Describe", "List", "AskNode"))
            if not is_question or isinstance(message, DescribeRollout):  # A verdict can add to the log.
                self._changes.append((self._system.now_ns, name, message))
            self._system.run(0.0)
            if not self._speed and is_question:
                promise.fail(Unavailable("the answer needs time, which is paused", hint="take a step, or let it run"))
            elif not self._speed:
                self._run_until(lambda: promise.kept, MAX_CHANGE_S)
            return promise

    def _run_until(self, is_done: Callable[[], bool], within_s: float) -> None:
        """Run until something is done, and then finish that instant, as a repetition of the run does."""
        self._system.run_until(is_done, within_s)
        self._system.run(0.0)

    def ask(self, name: str, message: Any, timeout_s: float = 5.0) -> Any:
        """See System.ask; the timeout is in real time."""
        promise = self.ask_later(name, message)
        answered = Event()
        promise.on_settled(lambda _: answered.set())
        if not answered.wait(timeout_s):
            raise TimeoutError
        return promise.result()

    def refuse_in_handler(self, doing: str) -> None:
        """See System.refuse_in_handler."""
        with self._lock:
            self._system.refuse_in_handler(doing)

    def close(self, timeout_s: float = 5.0) -> None:
        self._is_over.set()
        if self._thread.is_alive():
            self._thread.join(timeout_s)
        with self._lock:
            self._system.close()

    # -- api.interface.Clock ------------------------------------------------------------------------------------------

    def show(self) -> ClockView:
        return ClockView(clock="virtual", now_ns=self.now_ns, speed=self._speed, seed=self._seed)

    def set_speed(self, speed: float) -> None:
        """Set the number of simulated seconds per real second; 0 pauses."""
        self._speed = speed

    def step(self) -> None:
        """Continue to the next event, or for a second if there is none, and pause."""
        with self._lock:
            self._speed = 0.0
            before = self.events.last_seq
            self._run_until(lambda: self.events.last_seq > before, STEP_S)

    def rewind(self, to_ns: int) -> None:
        """Go back to an earlier time and pause. Later changes are undone."""
        with self._lock:
            self._speed = 0.0
            self._changes = [change for change in self._changes if change[0] <= to_ns]
            self._rewinds += 1
            self._system.close()
            self._system = self._new()
            self._build(self._system)
            for t_ns, name, message in self._changes:
                self._system.run(until_ns=t_ns)
                self._system.ask_later(name, message)
            self._system.run(until_ns=to_ns)

    def _run(self) -> None:
        before = monotonic()
        while not self._is_over.wait(TURN_S):
            now = monotonic()
            passed_ns = int(1e9 * self._speed * (now - before))
            before = now
            with self._lock:
                end = self._system.now_ns + passed_ns
                # If this machine cannot reach the speed, time passes as fast as it can.
                while self._speed and self._system.now_ns < end and monotonic() < now + 5 * TURN_S:
                    self._system.run(until_ns=min(end, self._system.now_ns + SLICE_NS))


class _Log:
    """`api.interface.EventLog` for the current system. Its subscribers remain after a rewind."""

    def __init__(self) -> None:
        self._subscribers: dict[int, Callable[[Any], None]] = {}
        self._next = 0

    def follow(self, system: Virtual) -> None:
        self._log = system.events
        self._log.observe(self._tell)

    def _tell(self, event: LogEvent) -> None:
        for subscriber in tuple(self._subscribers.values()):
            subscriber(event)

    @property
    def last_seq(self) -> int:
        return self._log.last_seq

    def since(self, seq: int = 0) -> Sequence[LogEvent]:
        return self._log.since(seq)

    def subscribe(self, callback: Callable[[Any], None]) -> Callable[[], None]:
        self._next += 1
        key = self._next
        self._subscribers[key] = callback
        return lambda: self._subscribers.pop(key, None) and None
