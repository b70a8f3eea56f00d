"""The verbs of a Yard. It changes a cluster like a `Client`, and has the faults and conditions of a `Simulation`.

Scenarios are imported on first use, because a server needs none of them, and they take 0.2 s and several megabytes.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial, wraps
from operator import methodcaller
from types import MethodType
from typing import Any, Concatenate, cast

from raftyard.actors.faults.selection import words_of
from raftyard.actors.faults.targets import list_affected
from raftyard.actors.rollouts.changes import ONCE, Change
from raftyard.actors.units import s_from_ns
from raftyard.api.calling.arguments import listed
from raftyard.api.client import Changed, Client, Within
lazy from raftyard.actors.responses import (
    CallView,
    Done,
    NodeFacts,
    ServiceDetail,
    StackDetail,
    TransferView,
    VolumeUsed,
)
lazy from raftyard.actors.scenarios import Fault, Simulation
lazy from raftyard.actors.scenarios.format import GROUPS
lazy from raftyard.actors.scenarios.quantities import ns_of
lazy from raftyard.actors.scenarios.views import View

from ..server.notices import log_notice
lazy from .stages import LiveStage, VirtualStage, act_on_stage


class _Staged[**Arguments, Result]:
    """A descriptor that exposes a method of Simulation as a method of Yard. With `needs_process`, the method fails on a
    Yard from `Yard.connect`."""

    def __init__(
        self,
        select: Callable[[type[Simulation]], Callable[Concatenate[Simulation, Arguments], Result]],
        *,
        needs_process: bool = False,
    ) -> None:
        self._select, self._needs_process = select, needs_process

    def __get__(self, yard: Verbs | None, owner: type | None = None) -> Callable[Arguments, Result]:
        verb = self._select(Simulation)

        @wraps(verb)
        def call(yard: Verbs, /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
            if self._needs_process:
                yard._need_process(verb.__name__)
            return yard._on_stage(lambda simulation: verb(simulation, *args, **kwargs))

        return cast("Callable[Arguments, Result]", call if yard is None else MethodType(call, yard))


class Verbs(Client, ABC):
    """The base class with the verbs of a Yard. A verb that exists in both `Client` and `Simulation` accepts the
    arguments of both."""

    _stage: LiveStage | VirtualStage | None
    _drains: dict[str, list[int]]
    """The numbers of the drains without an end, by node. A drain by name has no number."""

    @abstractmethod
    def _open_stage(self) -> LiveStage | VirtualStage:
        """Return the stage, which applies faults to this cluster and checks its conditions."""

    @abstractmethod
    def _need_process(self, what: str) -> object:
        """Raise InvalidRequest if the cluster runs in another process."""

    @abstractmethod
    def _leave_open(self, verb: str, read_progress: Callable[[Simulation], str | None] | None = None) -> None:
        """In virtual time, make `close` wait for a change that has no verdict. Without `read_progress`, it waits for
        the replicas."""

    def _on_stage[Result](self, act: Callable[[Simulation], Result]) -> Result:
        return act_on_stage(self._open_stage(), act)

    # -- faults and conditions

    isolate = _Staged(lambda verbs: verbs.isolate)
    partition = _Staged(lambda verbs: verbs.partition)
    delay = _Staged(lambda verbs: verbs.delay)
    loss = _Staged(lambda verbs: verbs.loss)
    duplicate = _Staged(lambda verbs: verbs.duplicate)
    reorder = _Staged(lambda verbs: verbs.reorder)
    heal = _Staged(lambda verbs: verbs.heal)
    calm = _Staged(lambda verbs: verbs.calm)
    settle = _Staged(lambda verbs: verbs.settle)
    crash = _Staged(lambda verbs: verbs.crash, needs_process=True)
    restart = _Staged(lambda verbs: verbs.restart, needs_process=True)
    pause = _Staged(lambda verbs: verbs.pause, needs_process=True)
    resume = _Staged(lambda verbs: verbs.resume, needs_process=True)
    wipe = _Staged(lambda verbs: verbs.wipe, needs_process=True)
    clock = _Staged(lambda verbs: verbs.clock, needs_process=True)
    disk = _Staged(lambda verbs: verbs.disk, needs_process=True)
    engine = _Staged(lambda verbs: verbs.engine, needs_process=True)
    expect = _Staged(lambda verbs: verbs.expect)
    eventually = _Staged(lambda verbs: verbs.eventually)
    never = _Staged(lambda verbs: verbs.never)
    sometimes = _Staged(lambda verbs: verbs.sometimes)
    always = _Staged(lambda verbs: verbs.always)
    read = _Staged(lambda verbs: verbs.read)
    write = _Staged(lambda verbs: verbs.write)
    log = _Staged(lambda verbs: verbs.log)
    leader = _Staged(lambda verbs: verbs.leader)
    digest = _Staged(lambda verbs: verbs.digest)

    @property
    def view(self) -> View:
        """The cluster as conditions see it."""
        return self._on_stage(lambda simulation: simulation.view)

    def cut(self, links: str | Iterable[str], *, for_: Within = None) -> Fault:  # type: ignore[override]
        """Cut links: `a-b` in both directions, `a->b` in one, `a` to and from all other nodes, or `all`."""
        return self._on_stage(lambda simulation: simulation.cut(listed(links), for_=for_))

    def restore(self, links: str | Iterable[str] = "all") -> None:
        """Restore links, whoever cut them."""
        self._on_stage(lambda simulation: simulation.restore(listed(links)))

    def wait(self, changed: Changed | str | float, *, within: str | float = "5m") -> None:
        """Let some time pass, as in `wait("5s")`, or wait for the change that a verb has returned."""
        if isinstance(changed, Mapping | Sequence) and not isinstance(changed, str):
            super().wait(changed, within=within)
        else:
            self._sleep(s_from_ns(ns_of(changed)))

    # -- services

    def submit(self, body: Mapping[str, Any], *, within: Within = None) -> CallView:
        """Submit a service call."""
        call = super().submit(body, within=within)
        if within is None:
            self._leave_open("submit", lambda simulation: simulation._read_call_progress(call["service_id"]))
        return call

    def run_now(self, services: str | Iterable[str]) -> list[ServiceDetail]:
        """Run cron services now, whatever their schedules say."""
        names = listed(services)
        answers = super().run_now(names)
        self._leave_open("run_now", lambda simulation: simulation._read_run_progress(names))
        return answers

    def _report_deployment(self, deployed: StackDetail) -> None:
        for warning in deployed.get("warnings", ()):
            log_notice(f"stack {deployed['name']}: {warning['path']}: {warning['message']}")
        self._report_dangers([deployed])

    def _report_dangers(self, changed: Sequence[CallView | ServiceDetail | StackDetail | Done]) -> None:
        for answer in changed:
            for danger in answer.get("dangers", ()):
                log_notice(danger["sentence"])

    # -- nodes, which may also be selected with words such as `leader`

    def drain(  # type: ignore[override]
        self,
        nodes: str | Iterable[str],
        *,
        max_parallel: int = 0,
        deadline: Within = None,
        move_volumes: bool = False,
        for_: Within = None,
        within: Within = None,
    ) -> Fault:
        """Move the replicas of nodes elsewhere, and assign no new ones: for some time, until `activate`, or until the
        result is undone."""
        names = listed(nodes)
        if any(map(_is_group, names)):
            names = self._on_stage(partial(self._select_undrained, names))
        limits: dict[str, Any] = {"max_parallel": max_parallel, "deadline": deadline, "move_volumes": move_volumes}
        if for_ is not None:
            return self._on_stage(lambda simulation: simulation.drain(names, for_=for_, within=within, **limits))
        self._remember_drain(names)
        super().drain(names, within=within, **limits)

        def activate_nodes() -> None:
            self.activate(names)

        return Fault(activate_nodes, f"drain {', '.join(names)}")

    def activate(self, nodes: str | Iterable[str]) -> list[NodeFacts]:
        """Let nodes accept replicas again."""
        names = listed(nodes)
        if any(map(_is_group, names)):
            names = self._on_stage(partial(self._select_drained, names))
        answers = super().activate(names)
        for name in names:
            self._drains.pop(name, None)
        if self._stage is not None:
            self._on_stage(methodcaller("_forget_drains", names))
        return answers

    def _select_undrained(self, target: list[str], simulation: Simulation) -> list[str]:
        drained = [*self._drains, *list_affected(simulation._affected.drained)]
        return simulation._select_unaffected("drain", target, drained)

    def _select_drained(self, target: list[str], simulation: Simulation) -> list[str]:
        """Select the nodes for `activate`. A word means the nodes that it has drained, with or without `for_`."""
        lasting = {name: list(numbers) for name, numbers in simulation._affected.drained.items() if numbers}
        for name, numbers in self._drains.items():
            lasting.setdefault(name, []).extend(numbers)
        names = simulation.nodes_to_mend(target, lasting)
        if target != ["all"] and lasting.keys().isdisjoint(names):
            simulation._warn_of_step(
                f"activate {', '.join(target)}", f"ends no drain of this Yard on {', '.join(names)}"
            )
        return names

    def _remember_drain(self, names: list[str]) -> None:
        """Let `activate` find these nodes by the words that have selected them, and other drains skip them."""

        def remember(simulation: Simulation) -> None:
            number = simulation.new_number()
            simulation.remember_words(number, names)
            for name in names:
                self._drains[name].append(number)

        for name in names:
            self._drains.setdefault(name, [])
        if words_of(names):
            self._on_stage(remember)

    def label(self, labels: Mapping[str, Mapping[str, str | None]]) -> list[NodeFacts]:
        """Set labels by node. None removes a label; others are unchanged."""
        answers = []
        for target, changes in labels.items():
            answers += super().label(dict.fromkeys(self._select_nodes(target), changes))
        self._leave_open("label")
        return answers

    def remove(self, nodes: str | Iterable[str], *, within: Within = None) -> list[Done]:
        """Remove nodes after moving their replicas. A word means the nodes that it has crashed or paused."""
        names = listed(nodes)
        if any(map(_is_group, names)):
            names = self._on_stage(methodcaller("_select_stopped", names))
        return super().remove(names, within=within)

    def _remove_node(self, change: Change, name: str) -> Done:
        answer = super()._remove_node(change, name)
        self._on_stage(methodcaller("forget", name))
        self._drains.pop(name, None)
        return answer

    def transfer(self, node: str | None = None, *, within: Within = None) -> TransferView:
        """Transfer leadership to a node, or to the most up-to-date one."""
        target = self._on_stage(methodcaller("node_of", node, "transfer: select")) if _is_group(node) else node
        change = self._begin_change("transfer", within)
        answer = change.send(partial(super().transfer, target), ONCE)
        change.await_condition(lambda: bool(leader := self.view.leader) and target in (None, leader))
        return answer

    def use_volume(self, volume: str, node: str, *, accept_loss: bool = False) -> VolumeUsed:
        """Continue with the data that a node has of a volume. Raises Conflict unless it is the newest, or you
        `accept_loss`."""
        target = self._on_stage(methodcaller("node_of", node, "use_volume: select")) if _is_group(node) else node
        answer = super().use_volume(volume, target, accept_loss=accept_loss)
        self._leave_open("use_volume")
        return answer

    def _select_nodes(self, nodes: str | Iterable[str]) -> list[str]:
        names = listed(nodes)
        return self._on_stage(lambda simulation: simulation.nodes_of(names)) if any(map(_is_group, names)) else names


def _is_group(name: str | None) -> bool:
    return name in GROUPS
