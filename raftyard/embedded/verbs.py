"""The verbs of a Yard. Changes are those of `Client`; faults and conditions are those of `Simulation`."""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import wraps
from operator import methodcaller
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.scenarios import Fault, Simulation
from raftyard.actors.scenarios.format import GROUPS
from raftyard.actors.scenarios.quantities import ns_of
from raftyard.actors.scenarios.views import View
from raftyard.actors.units import s_from_ns
from raftyard.api.calling.http_client import Answer
from raftyard.api.client import Client, Within

from ..server.notices import log_notice
from .arguments import StrPath
from .stages import LiveStage, VirtualStage

_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")


def _staged(
    verb: Callable[Concatenate[Simulation, _Arguments], _Result], *, needs_process: bool = False
) -> Callable[Concatenate[Verbs, _Arguments], _Result]:
    """Make a method of Simulation one of Yard. needs_process: it only works where the cluster runs."""

    @wraps(verb)
    def call(self: Verbs, /, *args: _Arguments.args, **kwargs: _Arguments.kwargs) -> _Result:
        if needs_process:
            self._need_process(verb.__name__)
        return self._on_stage(lambda simulation: verb(simulation, *args, **kwargs))

    return call


class Verbs(Client, ABC):
    """Where both have a verb, it accepts the arguments of both."""

    @abstractmethod
    def _open_stage(self) -> LiveStage | VirtualStage:
        """Return what applies faults and conditions to this cluster."""

    @abstractmethod
    def _need_process(self, what: str) -> object:
        """Raise InvalidRequest if the cluster runs in another process."""

    def _on_stage(self, act: Callable[[Simulation], _Result]) -> _Result:
        stage = self._open_stage()
        with stage.lock:
            result = act(stage.simulation)
        if isinstance(result, Fault):
            return cast("_Result", _LockedFault(result, stage))
        return result

    # -- faults and conditions

    isolate = _staged(Simulation.isolate)
    partition = _staged(Simulation.partition)
    delay = _staged(Simulation.delay)
    loss = _staged(Simulation.loss)
    duplicate = _staged(Simulation.duplicate)
    reorder = _staged(Simulation.reorder)
    heal = _staged(Simulation.heal)
    calm = _staged(Simulation.calm)
    settle = _staged(Simulation.settle)
    crash = _staged(Simulation.crash, needs_process=True)
    restart = _staged(Simulation.restart, needs_process=True)
    pause = _staged(Simulation.pause, needs_process=True)
    resume = _staged(Simulation.resume, needs_process=True)
    wipe = _staged(Simulation.wipe, needs_process=True)
    clock = _staged(Simulation.clock, needs_process=True)
    disk = _staged(Simulation.disk, needs_process=True)
    engine = _staged(Simulation.engine, needs_process=True)
    expect = _staged(Simulation.expect)
    eventually = _staged(Simulation.eventually)
    never = _staged(Simulation.never)
    always = _staged(Simulation.always)
    read = _staged(Simulation.read)
    write = _staged(Simulation.write)
    log = _staged(Simulation.log)
    leader = _staged(Simulation.leader)
    digest = _staged(Simulation.digest)

    @property
    def view(self) -> View:
        """The cluster as conditions see it."""
        return self._on_stage(lambda simulation: simulation.view)

    def cut(self, links: str | Iterable[str], *, for_: Within = None) -> Fault:  # type: ignore[override]
        """Cut links: `a-b` in both directions, `a->b` in one, `a` to and from all other nodes, or `all`."""
        return self._on_stage(lambda simulation: simulation.cut(_listed(links), for_=for_))

    def restore(self, links: str | Iterable[str] = "all") -> None:
        """Restore links, whoever cut them."""
        self._on_stage(lambda simulation: simulation.restore(_listed(links)))

    def wait(self, changed: Answer | list[Answer] | str | float, *, within: str | float = "5m") -> None:
        """Let some time pass, as in `wait("5s")`, or wait for the change that a verb has returned."""
        if isinstance(changed, dict | list):
            super().wait(changed, within=within)
        else:
            self._sleep(s_from_ns(ns_of(changed)))

    # -- services

    def deploy(
        self,
        document: Mapping[str, Any] | StrPath | Sequence[StrPath],
        *,
        name: str | None = None,
        env_files: StrPath | Sequence[StrPath] = (),
        profiles: str | Iterable[str] = (),
        within: Within = None,
    ) -> Answer:
        """Deploy a Compose file, several that are merged, or a decoded document. By default, the stack has the name
        that Compose gives the project, or the `stack` of the document."""
        if not isinstance(document, Mapping):
            from raftyard.cli.compose.sources import Sources

            from .compose_files import read_project

            files, profiles = _paths(document), tuple(_listed(profiles))
            sources = Sources(files=files, env_files=_paths(env_files), profiles=profiles, url=self.url)
            document = read_project(self, sources, name)
        elif env_files or profiles:
            raise InvalidRequest("env_files and profiles only apply to files", hint="pass the path of a Compose file")
        elif name is None and "stack" not in document:
            raise InvalidRequest("the stack has no name", hint='pass one, as in name="shop"')
        deployed = super().deploy(document if name is None else {**document, "stack": name})
        for warning in deployed["warnings"]:
            log_notice(f"stack {deployed['name']}: {warning['path']}: {warning['message']}")
        for danger in deployed.get("dangers", ()):
            log_notice(danger["sentence"])
        self._until_there("deploy", [deployed], within)
        return deployed

    def undeploy(self, stacks: str | Iterable[str], *, within: Within = None) -> list[Answer]:
        """Remove stacks with all their services."""
        names = _listed(stacks)
        services = [service["name"] for name in names for service in self.ask("GET", f"stacks/{name}")["services"]]
        answers = super().undeploy(names)
        self._wait_until_removed("undeploy", set(services), within)
        return answers

    def delete(self, services: str | Iterable[str], *, within: Within = None) -> list[Answer]:
        """Stop and remove services."""
        names = _listed(services)
        answers = super().delete(names)
        self._wait_until_removed("delete", set(names), within)
        return answers

    def _wait_until_removed(self, verb: str, names: set[str], within: Within) -> None:
        self._wait_for(verb, within, lambda: names.isdisjoint(service["name"] for service in self.services()))

    def rebalance(
        self, max_moves: int = 100, *, max_parallel: int = 1, dry_run: bool = False, within: Within = None
    ) -> Answer:
        """Move at most this many replicas to even out the load. Returns the plan or, with `within`, its result."""
        plan = super().rebalance(max_moves, max_parallel=max_parallel, dry_run=dry_run)
        if dry_run or within is None or plan["state"] == "even":
            return plan
        self._wait_for("rebalance", within, lambda: self.ask("GET", "rebalance")["state"] != "running")
        return self.ask("GET", "rebalance")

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
        names = self._select_nodes(nodes)
        limits: dict[str, Any] = {"max_parallel": max_parallel, "deadline": deadline, "move_volumes": move_volumes}
        if for_ is not None:
            return self._on_stage(lambda simulation: simulation.drain(names, for_=for_, within=within, **limits))
        super().drain(names, within=within, **limits)

        def activate_nodes() -> None:
            self.activate(names)

        return Fault(activate_nodes, f"drain {', '.join(names)}")

    def activate(self, nodes: str | Iterable[str]) -> list[Answer]:
        """Let nodes accept replicas again."""
        return super().activate(self._select_nodes(nodes))

    def label(self, labels: Mapping[str, Mapping[str, str | None]]) -> list[Answer]:
        """Set labels by node. None removes a label; others are unchanged."""
        answers = []
        for target, changes in labels.items():
            answers += super().label(dict.fromkeys(self._select_nodes(target), changes))
        return answers

    def add(self, name: str | None = None, *, capacity: int | None = None, within: Within = None) -> str:
        """Add a node, and return its name."""
        added = super().add(name, capacity=capacity)
        self._wait_for("add", within, lambda: any(node["id"] == added and node["accessible"] for node in self.nodes()))
        return added

    def remove(self, nodes: str | Iterable[str], *, within: Within = None) -> list[Answer]:
        """Remove nodes after moving their replicas."""
        names = self._select_nodes(nodes)
        answers = super().remove(names)
        for name in names:
            self._on_stage(methodcaller("forget", name))
        self._wait_for("remove", within, lambda: all(node["id"] not in names for node in self.nodes()))
        return answers

    def transfer(self, node: str | None = None, *, within: Within = None) -> Answer:
        """Transfer leadership to a node, or to the most up-to-date one."""
        target = self._on_stage(methodcaller("node_of", node, "transfer: select")) if node in GROUPS else node
        answer = super().transfer(target)
        self._wait_for("transfer", within, lambda: bool(leader := self.view.leader) and target in (None, leader))
        return answer

    def _select_nodes(self, nodes: str | Iterable[str]) -> list[str]:
        names = _listed(nodes)
        return names if set(names).isdisjoint(GROUPS) else self._on_stage(lambda simulation: simulation.nodes_of(names))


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


def _listed(names: str | Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _paths(paths: StrPath | Sequence[StrPath]) -> tuple[str, ...]:
    return (os.fspath(paths),) if isinstance(paths, str | os.PathLike) else tuple(os.fspath(path) for path in paths)
