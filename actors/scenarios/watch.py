"""Checks the properties of a scenario during a run, and records the first violation with its time."""

from collections.abc import Callable, Iterable
from threading import RLock
from typing import Any

import msgspec

from ..raft.core import Raft
from ..raft.events import Ready
from ..raft.membership import name_of
from ..system import Event
from .checkers.base import Checker, PromiseBroken
from .checkers.registry import CHECKERS
from .environment import Recorder
from .histories import History
from .inside import Inside

Condition = Callable[[], str | None]
"""Why the property is violated. None while it holds."""


NOTHING_CHECKED = "nothing was checked"
"""Appears in the failure reason of a property that could not have been violated."""


class Broken(msgspec.Struct, frozen=True, kw_only=True):
    """A violated property: its name, the reason, the time, and the number of events until then."""

    promise: str
    reason: str
    t_ns: int
    events: int
    is_vacuous: bool = False


class _NothingChecked(PromiseBroken):
    """A property could not have been violated."""


class Watch:
    """The checkers of one run. On the live clock (`is_live`), they cannot read the state of actors. For a cluster in
    another program (`is_outside`), only its answers and events are available. `guards` are checkers of cluster 0 that
    nobody has asked for by name."""

    def __init__(
        self,
        names: Iterable[str],
        inside: Inside,
        recorder: Recorder,
        history_of: Callable[[str], History],
        *,
        is_live: bool,
        is_outside: bool = False,
        guards: Iterable[type[Checker]] = (),
        forget: Callable[[str], object] = lambda _: None,
    ) -> None:
        self.broken: Broken | None = None
        self.is_dirty = True
        """Whether anything may have changed since this was set to False."""
        self.not_watched: list[str] = []
        """Properties that cannot be checked on this clock, or from outside."""
        self.unexercised: dict[str, str] = {}
        """The properties that had no occasion to be violated, with the reason. Known after the end."""
        self._inside = inside
        self._recorder = recorder
        self._is_live = is_live
        self._lock = RLock()
        self._changed: dict[tuple[str, str], None] = {}
        self._conditions: dict[int, tuple[str, Condition, Condition | None]] = {}
        self._next = 0
        self._has_ended = False
        self.checkers: list[Checker] = []
        self._history_of = history_of
        self._forget = forget
        """Called when a nested cluster has ended. A later one with its name has a separate history."""
        self._names = list(names)
        self._insides = {inside.cluster: inside}
        for name in self._names:
            checker = CHECKERS[name]
            if (is_live and not checker.for_live_too) or (is_outside and not checker.from_outside_too):
                self.not_watched.append(name)
            else:
                self.checkers.append(CHECKERS[name](inside, history_of(inside.cluster)))
        self.checkers += [guard(inside, history_of(inside.cluster)) for guard in guards]
        self._gone: list[Checker] = []
        self._wire()
        inside.system.events.observe(self._on_event)

    def _wire(self) -> None:
        """Determine which checkers receive what, after the checkers have changed."""
        self._stepped = self._by_cluster("stepped")
        self._stepped_anywhere = self._those_with("stepped", [c for c in self.checkers if c.of_all_clusters])
        self._looked = self._by_cluster("looked")
        self._passed = self._those_with("passed", self.checkers)
        self._happened = self._those_with("happened", self.checkers)

    def _by_cluster(self, method: str) -> dict[str, list[Any]]:
        return {
            cluster: self._those_with(
                method, [c for c in self.checkers if c.of_all_clusters or c.inside.cluster == cluster]
            )
            for cluster in self._insides
        }

    def _those_with(self, method: str, checkers: list[Checker]) -> list[Any]:
        """Return `method`, bound, for each of the checkers that override it."""
        return [
            getattr(checker, method)
            for checker in checkers
            if getattr(type(checker), method) is not getattr(Checker, method)
        ]

    def _follow_clusters(self, event: Event) -> None:
        """Create the checkers of a nested cluster when it starts, and remove them when it stops."""
        cluster = event.cluster
        gone: list[Checker] = []
        if cluster is None or not cluster.startswith(f"{self._inside.cluster}."):
            return
        if event.kind == "cluster-started":
            inside = self._insides[cluster] = Inside(self._inside.system, cluster)
            self.checkers += [
                CHECKERS[name](inside, self._history_of(cluster))
                for name in self._names
                if name not in self.not_watched and not CHECKERS[name].of_all_clusters
            ]
        elif event.kind == "cluster-stopped":
            self._insides.pop(cluster, None)
            gone = [c for c in self.checkers if c.inside.cluster == cluster]
            self.checkers = [c for c in self.checkers if c.inside.cluster != cluster]
            self._forget(cluster)
            self._changed = {key: None for key in self._changed if key[0] != cluster}
        else:
            return
        self._wire()
        self._gone += gone
        for checker in gone:
            checker.ended()

    @property
    def clusters(self) -> list[str]:
        """The cluster and those nested in it that currently exist."""
        return list(self._insides)

    def is_watching(self, name: str) -> bool:
        """Check whether a property was asked for, and its verdict is still open."""
        return name in self._names and self.broken is None and not self._has_ended

    # -- observations

    def observe(self, core: Raft, event: Any, ready: Ready) -> None:
        """For `OrchestratorSettings.observe`: a member has stepped."""
        self.is_dirty = True
        if self.broken is not None or self._has_ended:
            return
        try:
            with self._lock:
                if not self._is_live:
                    self.look()
                for stepped in self._stepped.get(core.cluster, self._stepped_anywhere):
                    stepped(core, event, ready)
                if ready.apply is not None or ready.install is not None:
                    self._changed[core.cluster, name_of(core.member)] = None
        except AssertionError as error:
            self.note(error)

    def look(self) -> None:
        """Check the changed states and the conditions. Raises PromiseBroken."""
        if self._changed and self._looked:
            for cluster, member in self._changed:
                inside = self._insides.get(cluster)
                node = None if inside is None else inside.member(member)
                if node is not None and node.applied:
                    for looked in self._looked[node.cluster]:
                        looked(node)
        self._changed = {}
        if not self._is_live:
            self._check_conditions()

    def _check_conditions(self) -> None:
        for name, condition, _ in tuple(self._conditions.values()):
            why = condition()
            if why is not None:
                raise PromiseBroken(name, why)

    def passed(self, t_ns: int) -> None:
        """Called between steps of time."""
        if self.broken is not None:
            return
        if self._is_live:
            # Without the lock, because the required data comes from the nodes, which wait for it in each step.
            try:
                self._check_conditions()
            except AssertionError as error:
                self.note(error)
        try:
            with self._lock:
                if not self._is_live:
                    for passed in self._passed:
                        passed(t_ns)
                self.look()
        except AssertionError as error:
            self.note(error)

    def _on_event(self, event: Event) -> None:
        self.is_dirty = True
        if self.broken is not None or self._has_ended:
            return
        try:
            with self._lock:
                self._follow_clusters(event)
                for happened in self._happened:
                    happened(event)
        except AssertionError as error:
            self.note(error)

    def end(self) -> None:
        """The last check. Afterwards, nothing is checked, because a regular stop violates no property."""
        if self.broken is None and not self._has_ended:
            try:
                if not self._is_live:
                    self.look()
                for checker in self.checkers:
                    checker.ended()
                for number in tuple(self._conditions):
                    self.release(number)
                self._find_idle_checkers()
            except AssertionError as error:
                self.note(error)
        self._has_ended = True

    def _find_idle_checkers(self) -> None:
        """Find the properties whose checkers had nothing to check. A property counts as checked if it was checked in
        any cluster. Raises PromiseBroken."""
        for name in self._names:
            checkers = [checker for checker in (*self.checkers, *self._gone) if checker.name == name]
            obstacles = [why for checker in checkers if (why := checker.why_impossible())]
            if checkers and len(obstacles) == len(checkers):
                raise _NothingChecked(name, f"{NOTHING_CHECKED}: {obstacles[0]}")
            reasons = [why for checker in checkers if (why := checker.why_unexercised())]
            if checkers and len(reasons) == len(checkers):
                self.unexercised[name] = reasons[0]

    # -- conditions

    def demand(self, name: str, condition: Condition, *, why_vacuous: Condition | None = None) -> int:
        """Check a condition from now on, and return a number to pass to `release`. On release, `why_vacuous` is asked
        whether the condition could have failed at all."""
        self._next += 1
        self._conditions[self._next] = (name, condition, why_vacuous)
        return self._next

    def release(self, number: int) -> None:
        """Stop checking the condition."""
        name, _, why_vacuous = self._conditions.pop(number, ("", None, None))
        if why_vacuous is not None and (why := why_vacuous()) is not None:
            self.note(_NothingChecked(name, why))

    def note(self, error: AssertionError) -> None:
        """Record that a property was violated. Only the first violation counts. The caller must not hold `_lock`: a
        thread that emits an event holds the lock of the event log and waits for `_lock`, so emitting an event here
        could deadlock."""
        promise, reason = (
            (error.promise, error.reason) if isinstance(error, PromiseBroken) else (type(error).__name__, str(error))
        )
        with self._lock:
            if self.broken is not None:
                return
            self.broken = Broken(
                promise=promise,
                reason=reason,
                t_ns=self._inside.system.now_ns,
                events=len(self._recorder.events),
                is_vacuous=isinstance(error, _NothingChecked),
            )
        self._inside.system.events.emit("promise-broken", cluster=self._inside.cluster, promise=promise, reason=reason)
