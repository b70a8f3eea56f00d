"""Applies the faults and conditions of scenarios to the cluster of a Yard, on either clock and from any thread."""

import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from threading import Condition, Event, RLock, Thread, local
from typing import Any, cast

from msgspec.structs import replace

from raftyard.actors.messages import LinkPolicy
from raftyard.actors.orchestrator import OrchestratorSettings
from raftyard.actors.rollouts.changes import Change, Connection
from raftyard.actors.scenarios import Fault, ScenarioFailed, Simulation
from raftyard.actors.scenarios.environment import LiveEnvironment, VirtualEnvironment
from raftyard.actors.scenarios.format import ClusterShape
from raftyard.actors.scenarios.quantities import epoch_ns_of
from raftyard.actors.scenarios.stage import Door
from raftyard.actors.scenarios.verbs.changes import StepChange
from raftyard.actors.system import AskTimeout, Live, Promise, SystemClosed, Virtual
from raftyard.actors.units import ns_from_s
from raftyard.api.errors import Conflict

from ..server.simulated_time import SimulatedTime, with_traceless_reads

TURN_S = 0.1
"""In real time: the interval at which timed faults and lasting conditions are checked."""
MAX_ANSWER_S = 60.0
"""In virtual time: how long a request to a port may advance the clock."""


class LiveStage:
    """A Simulation of a cluster that exists already. A thread ends timed faults while the program does other things."""

    def __init__(self, system: Live, seed: int, door: Door) -> None:
        self.lock = RLock()
        self.simulation = simulation = Simulation(
            seed=seed,
            clock="live",
            always=(),
            door=door,
            environment=lambda alarm: _SharedEnvironment(system, alarm, Condition(self.lock)),
        )
        simulation.orchestrator_settings = replace(simulation.orchestrator_settings, link=LinkPolicy())
        simulation.start()
        self._is_closed = Event()
        self._thread = Thread(target=self._end_due_faults, name="raftyard-faults", daemon=True)
        self._thread.start()

    def _end_due_faults(self) -> None:
        while not self._is_closed.wait(TURN_S):
            with self.lock:
                try:
                    self.simulation.wait(0)
                except ScenarioFailed as error:
                    logging.getLogger("raftyard").error("%s", error)
                if self.simulation.watch.broken is not None:
                    self.simulation.undo_faults()
                    return

    def close(self) -> None:
        """Undo all faults."""
        self._is_closed.set()
        self._thread.join()
        with self.lock:
            self.simulation.undo_faults()


class _SharedEnvironment(LiveEnvironment):
    """An environment that releases the stage's lock while a verb waits, so that other threads can run their verbs."""

    def __init__(self, system: Live, alarm: Callable[[], bool], turn: Condition) -> None:
        super().__init__(system.seed, alarm, system)
        self._turn = turn

    def _pause(self, for_s: float) -> None:
        with self._turn:
            self._turn.wait(for_s)


class VirtualStage(SimulatedTime):
    """A Simulation that is served over REST. Its time only passes while a verb or a request waits."""

    def __init__(self, shape: ClusterShape, seed: int, one_clock: bool | None) -> None:
        epoch_ns = epoch_ns_of(shape.wall_clock)
        self.simulation = Simulation(
            seed=seed,
            cluster=shape,
            environment=lambda alarm: VirtualEnvironment(
                seed, alarm, raise_crashes=False, epoch_ns=epoch_ns, one_clock=one_clock
            ),
        )
        super().__init__(seed)
        self.lock = _TurnLock(self._lock, self._system)
        self._speed = 0.0

    def _new(self) -> Virtual:
        system = self.simulation.system
        assert isinstance(system, Virtual)
        self.events.follow(system)
        return system

    def begin_one_clock(self) -> None:
        """See Virtual.begin_one_clock."""
        self._system.begin_one_clock()

    def refuse_in_handler(self, doing: str) -> None:
        """See System.refuse_in_handler. The program's threads are no handlers, although they run inside the system."""
        if not self._system.takes_turns:
            super().refuse_in_handler(doing)

    def start_clusters(self, settings: OrchestratorSettings) -> None:
        """Start the cluster of the simulation. It takes nothing from this machine, so that runs are reproducible."""
        names = "host", "port", "first_port", "ports", "tokens", "keeps_history"
        served = {name: getattr(settings, name) for name in names}
        own = with_traceless_reads(self.simulation.orchestrator_settings)
        self.simulation.orchestrator_settings = replace(own, **served)
        self.simulation.start()

    def ask(self, name: str, message: Any, timeout_s: float = 5.0) -> Any:
        """Advance the clock until there is an answer."""
        return self._run_request(name, message, timeout_s).result()

    def ask_later(self, name: str, message: Any, *, is_waiting: bool = False) -> Promise:
        """Send a request, and advance the clock until it is answered, because nothing else would advance it."""
        return self._run_request(name, message, MAX_ANSWER_S)

    def _run_request(self, name: str, message: Any, timeout_s: float) -> Promise:
        with self.lock:
            promise = self._system.ask_later(name, message)
            with suppress(ScenarioFailed):  # The Yard raises it, outside of the request.
                self.simulation.pass_until(self.now_ns + ns_from_s(timeout_s), lambda: promise.kept)
            promise.fail(AskTimeout(f"{name!r} did not answer within {timeout_s:g} s"))
            return promise

    def leave_open(self, verb: str, read_progress: Callable[[Simulation], str | None] | None) -> None:
        """Register a change that has no verdict, so that `end` waits for it. `end` waits until `read_progress` reports
        nothing left or, if that is None, until the replicas have settled."""
        with self.lock:
            change = StepChange(self.simulation, verb, None)
            if read_progress is None:
                change.leave_replicas_open()
            else:
                change.leave_open(partial(read_progress, self.simulation))

    def end(self) -> None:
        """Let changes settle, and make the final checks unless one has failed already. Raises ScenarioFailed."""
        with self.lock, suppress(SystemClosed):
            if self.simulation.watch.broken is None:
                self.simulation.end_with_yard()

    def set_speed(self, speed: float) -> None:
        if speed:
            raise _clock_is_taken()

    def rewind(self, to_ns: int) -> None:
        raise _clock_is_taken()


class _TurnLock:
    """The lock of a virtual stage. Threads that take turns pass it, because they only run while the thread that runs
    the system waits for them, and that thread may hold the lock."""

    def __init__(self, lock: RLock, system: Virtual) -> None:
        self._lock, self._system = lock, system
        self._entered = local()

    def __enter__(self) -> None:
        # Remembered, because a thread that blocks stops taking turns.
        is_needed = not self._system.takes_turns
        if is_needed:
            self._lock.acquire()
        vars(self._entered).setdefault("acquired", []).append(is_needed)

    def __exit__(self, *_: object) -> None:
        if self._entered.acquired.pop():
            self._lock.release()


class TrackedChange(Change):
    """A change that a virtual Yard sends over REST. Its simulation tracks it like a step of a scenario, so that checks
    cannot pass before it has taken effect, and the Yard does not close before it has settled."""

    def __init__(self, connection: Connection, verb: str, within_s: float | None, stage: VirtualStage) -> None:
        super().__init__(connection, verb, within_s)
        self._lock = stage.lock
        with self._lock:
            self._step = StepChange(stage.simulation, verb, within_s)

    @property
    def needs_verdict(self) -> bool:
        return True

    def await_verdict(self, read: Callable[[float | None], Any], error_of: Any) -> Any:
        with self._lock:
            self._step.track(partial(self._step.read_verdict_progress, read))
        return super().await_verdict(read, error_of)

    def await_rebalance(self, plan: dict[str, Any], read: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        with self._lock:
            self._step.track(lambda: "replicas still move" if read()["state"] == "running" else None)
        return super().await_rebalance(plan, read)


def act_on_stage[Result](stage: LiveStage | VirtualStage, act: Callable[[Simulation], Result]) -> Result:
    """Call a verb of the stage's simulation, from any thread."""
    with stage.lock:
        result = act(stage.simulation)
    return cast("Result", _LockedFault(result, stage)) if isinstance(result, Fault) else result


class _LockedFault(Fault):
    """A fault that any thread may undo."""

    def __init__(self, fault: Fault, stage: LiveStage | VirtualStage) -> None:
        super().__init__(fault.undo, str(fault))
        self._fault, self._lock = fault, stage.lock

    def undo(self) -> None:
        with self._lock:
            super().undo()

    @property
    def is_mended(self) -> bool:
        return self._fault.is_mended

    def __getattr__(self, name: str) -> Any:
        """Pass on what a subclass of Fault adds, such as `has_held`."""
        return getattr(self._fault, name)


def _clock_is_taken() -> Conflict:
    return Conflict("a program controls this clock", "call yard.wait there, or use raftyard serve --clock virtual")
