"""Runs a scenario step by step, and returns the result."""

import time
from collections.abc import Iterator
from random import Random, SystemRandom
from typing import Any

import msgspec

from ..parsing.yaml_document import Mistake
from ..system import Event
from .chaos import play_chaos
from .document import WrongScenario
from .existing_cluster import check_outside
from .format import CHECKS, HOSTS_NEED_VIRTUAL_CLOCK, Breakage, Repeat, Scenario, Shape, Step, VolumeRestore
from .quantities import ns_of
from .simulation import Simulation
from .stage import Door, ScenarioFailed
from .tracing import Messages, Sent

TAIL = 12
"""The number of events before a failure that are reported."""
_OTHER_METHODS: dict[type, str] = {Breakage: "break_part", VolumeRestore: "restore_volume"}
"""The methods that are not named after their verb, by the type of their argument."""


class Failure(msgspec.Struct, frozen=True, kw_only=True):
    """Why a scenario failed: the property, the reason, the time (ns), the step, and the preceding events."""

    promise: str
    reason: str
    t_ns: int
    step: str
    line: int
    column: int
    before: tuple[Event, ...]
    seen: tuple[str, ...] = ()
    """For a condition that was not met: the values that it refers to."""
    action: str = ""
    """If the step itself has failed: what it does."""
    is_vacuous: bool = False
    """Whether the property has failed because it could not have been violated."""


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a run. On the virtual clock, equal scenarios, seeds and versions of the program give equal
    digests."""

    title: str
    file: str
    seed: int
    clock: str
    digest: str
    t_ns: int
    """The duration of the run, on the scenario's clock."""
    cpu_s: float
    events: tuple[Event, ...]
    failure: Failure | None
    messages: tuple[Sent, ...] = ()
    """The messages between nodes, if they were requested."""
    not_watched: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    """Caveats that limit what a passed run proves."""
    clock_of_file: str = "virtual"
    """The clock that the scenario specifies, which `clock` may have overridden."""
    url: str | None = None
    """The URL of an existing cluster, if there is one."""
    not_mended: tuple[str, ...] = ()
    """Faults that could not be undone in the existing cluster, because it did not respond."""
    outages: tuple[str, ...] = ()
    """Which hosts of the existing cluster are still off the network, and for how long."""
    warnings: tuple[str, ...] = ()
    """The checks that have passed before a fault or a change could take effect, and changes that did not settle."""
    sometimes: dict[str, bool] = {}
    """Whether the condition of each `sometimes` has held, by step. Only a campaign fails because of them."""

    @property
    def passed(self) -> bool:
        return self.failure is None


class Interrupted(KeyboardInterrupt):
    """A run was ended by Ctrl-C or a signal: the time (ns), the step, the URL of an existing cluster, and the faults
    that could not be undone there. For `outages`, see Outcome. The cause is the exception that ended it."""

    def __init__(
        self, t_ns: int, step: str, url: str | None, not_mended: tuple[str, ...], outages: tuple[str, ...] = ()
    ) -> None:
        super().__init__(f"ended at {t_ns / 1e9:.3f} s, {step}")
        self.t_ns = t_ns
        self.step = step
        self.url = url
        self.not_mended = not_mended
        self.outages = outages


def play(
    scenario: Scenario,
    *,
    seed: int | None = None,
    clock: str | None = None,
    with_messages: bool = False,
    door: Door | None = None,
) -> Outcome:
    """Run the scenario once. `seed` and `clock` override the file. If neither has a seed, it is random.

    If `door` is given, the scenario runs on the existing cluster that this function connects to (see Stage). Raises
    WrongScenario for steps that are not possible there, and Interrupted after Ctrl-C, once all faults have been undone.
    """
    if door is not None:
        check_outside(scenario)
        clock = "live"
    elif scenario.cluster.hosts is not None and clock == "live":
        raise WrongScenario([Mistake(file=scenario.file, line=1, column=1, message=HOSTS_NEED_VIRTUAL_CLOCK)])
    if seed is None:
        seed = scenario.seed if scenario.seed is not None else SystemRandom().getrandbits(32)
    return _Run(scenario, seed, clock or scenario.clock, with_messages, door).play()


class _Run:
    """One run of one scenario."""

    def __init__(self, scenario: Scenario, seed: int, clock: str, with_messages: bool, door: Door | None) -> None:
        self.door = door
        self.url: str | None = getattr(door, "url", None)
        self.with_messages = with_messages
        self.scenario = scenario
        self.seed = seed
        self.clock = clock
        self.step: Step | None = None

    def play(self) -> Outcome:
        began = time.process_time()
        always, shape = tuple(self.scenario.always), self.scenario.cluster
        sim = Simulation(seed=self.seed, clock=self.clock, always=always, cluster=shape, door=self.door)
        noticed: list[str] = []
        sim.warn = noticed.append
        messages = Messages(sim.system) if self.with_messages else None
        failure = None
        try:
            with sim:
                self._play_steps(sim)
        except ScenarioFailed as error:
            failure = self._failure(sim, error)
        except KeyboardInterrupt as error:
            where = "after the last step" if self.step is None else str(self.step)
            left = tuple(sim.not_mended()), tuple(sim.list_outages())
            raise Interrupted(sim.now_ns, where, self.url, *left) from error
        except Exception as error:  # An actor crashed, so the scenario has found a bug in the program.
            error.add_note(f"while playing {self.scenario.file} with seed {self.seed}")
            failure = self._crashed(sim, error)
        return Outcome(
            title=self.scenario.title,
            file=self.scenario.file,
            seed=self.seed,
            clock=self.clock,
            digest=sim.digest(),
            t_ns=sim.now_ns,
            cpu_s=time.process_time() - began,
            events=tuple(sim.events),
            failure=failure,
            messages=() if messages is None else tuple(messages.sent),
            not_watched=tuple(sim.watch.not_watched),
            notes=() if failure else tuple(self._list_notes(sim)),
            clock_of_file=self.scenario.clock,
            url=self.url,
            not_mended=tuple(sim.not_mended()),
            outages=tuple(sim.list_outages()),
            sometimes=self._collect_sometimes(sim),
            warnings=(*(() if failure else self.scenario.warnings), *dict.fromkeys(noticed)),
        )

    def _collect_sometimes(self, sim: Simulation) -> dict[str, bool]:
        """Return whether each `sometimes` has held. This includes the steps that a failed run has not reached, so that
        all seeds list the same steps."""
        names = [str(step) for step in self.scenario.steps if step.verb == "sometimes"]
        return {name: sim.sometimes_held.get(name, False) for name in names}

    def _list_notes(self, sim: Simulation) -> Iterator[str]:
        yield from sim.notes
        by_reason: dict[str, list[str]] = {}
        for name, reason in sim.watch.unexercised.items():
            by_reason.setdefault(reason, []).append(name)
        for reason, names in by_reason.items():
            yield f"not exercised, because {reason}: {', '.join(names)}"
        shape, steps = self.scenario.cluster, self.scenario.steps
        is_of_operator = any(step.verb == "deploy" for step in steps) or bool(shape.engine and shape.engine.per_node)
        has_lost_replicas = "tasks-lost" in sim.environment.recorder.kinds
        if is_of_operator and has_lost_replicas and shape.hosts is None and not shape.one_machine and not self.door:
            yield "replicas were replaced at once, as on one machine; real hosts take longer: see `cluster: {hosts: 3}`"

    def _play_steps(self, sim: Simulation) -> None:
        sim.emit("scenario-started", scenario=self.scenario.title, seed=self.seed, clock=self.clock)
        for condition in self.scenario.conditions:
            sim.always(condition)
        for step in self.scenario.steps:
            self.step = step
            sim._early_checks.step = str(step)
            play_step(sim, step)
        self.step = None
        if self.scenario.chaos is not None:
            with sim._early_checks.ignoring_faults():
                play_chaos(sim, self.scenario.chaos)
        sim.end()
        sim.emit("scenario-ended", passed=True)

    # -- failures

    def _failure(self, sim: Simulation, error: ScenarioFailed) -> Failure:
        broken = sim.watch.broken
        step = self.step
        where = "after the last step" if step is None else str(step)
        many = len(sim.events) if broken is None else broken.events
        return Failure(
            promise=where if broken is None else broken.promise,
            reason=str(error) if broken is None else broken.reason,
            t_ns=sim.now_ns if broken is None else broken.t_ns,
            step=where,
            line=0 if step is None else step.line,
            column=0 if step is None else step.column,
            before=tuple(sim.events[max(0, many - TAIL) : many]),
            seen=getattr(error, "seen", ()),
            action=step.action if broken is None and step is not None else "",
            is_vacuous=broken is not None and broken.is_vacuous,
        )

    def _crashed(self, sim: Simulation, error: Exception) -> Failure:
        reason = f"{type(error).__name__}: {error}"
        failed = self._failure(sim, ScenarioFailed(reason))
        return msgspec.structs.replace(failed, promise="no actor crashes", reason=reason, action="", is_vacuous=False)


def play_step(sim: Simulation, step: Step) -> None:
    """Carry out a step with its modifiers. Raises ScenarioFailed."""
    # Each step has its own random stream, which does not change when other steps are omitted.
    sim.random = Random(f"scenario/{sim.seed}/{step.number}")
    if step.at is not None:
        sim.pass_until(ns_of(step.at))
    repeat = step.repeat if isinstance(step.repeat, Repeat) else Repeat(times=step.repeat)
    for time_no in range(repeat.times):
        began_ns = sim.now_ns
        sim.emit("scenario-step", step=step.number, verb=step.verb, what=str(step))
        with sim.acting_in(step.in_ or sim.cluster):
            _carry_out(sim, step)
        if time_no + 1 == repeat.times:
            break
        if repeat.every is not None:
            sim.pass_until(began_ns + ns_of(repeat.every))
        elif step.for_ is not None:
            sim.pass_until(sim.now_ns + ns_of(step.for_))


def _carry_out(sim: Simulation, step: Step) -> None:
    """Call the method for the step's verb."""
    verb, argument = step.verb, step.argument
    words: dict[str, Any] = {}
    if step.for_ is not None:
        words["for_"] = step.for_
    if step.within is not None:
        words["within"] = step.within
    method = getattr(sim, _OTHER_METHODS.get(type(argument), verb))
    if verb == "sometimes":
        sim._play_sometimes(str(step), step.condition or argument, step.for_)
    elif verb in CHECKS:
        method(step.condition or argument, **words)
    elif step.project is not None:
        sim.deploy_project(step.project, **words)
    elif isinstance(argument, Shape):
        # The fields have the names of the method's parameters, except for `of`, which is always the first.
        fields = {name: value for name, value in msgspec.structs.asdict(argument).items() if value is not None}
        targets = [fields.pop("of")] if "of" in fields else []
        method(*targets, **fields, **words)
    else:
        method(argument, **words)
