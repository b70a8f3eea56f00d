"""Verbs for conditions: now, in time, or never."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from .document import nearest
from .expressions import Expression
from .format import Expectation, shown_argument
from .quantities import ns_of
from .stage import Fault, Stage, StepFailed
from .views import ServiceView, View

Wanted = str | Expression | Expectation | Callable[[View], Any]
EVENTUALLY = "10s"


class _CannotBeTold(Exception):
    """At least not now, for example because there is no leader, and the condition compares its name with a number."""


def summary(view: View) -> str:
    """The state of the cluster in one line: the role and term of each node, and the placed replicas."""
    nodes = [f"{node.name} {node.role}" + (f" {node.term}" if node.term else "") for node in view.nodes[:9]]
    services = [f"{service.name} {service.placed}/{service.replicas}{_ended(service)}" for service in view.services[:9]]
    return f"now: {', '.join(nodes)}" + (f"; {', '.join(services)}" if services else "")


def _ended(service: ServiceView) -> str:
    ended = ((service.completed, "completed"), (service.given_up, "given up"))
    told = ", ".join(f"{many} {word}" for many, word in ended if many)
    return f" ({told})" if told else ""


class ConditionVerbs(Stage):
    """A condition is an expression as in a scenario file or, in Python, a function of the view."""

    def expect(self, /, wanted: Wanted | None = None, **expected: Any) -> None:
        """The condition must be true now: `expect("leader is not None")`, `expect(replicas={"web": 10})`. Raises
        StepFailed."""
        self.need_cluster()
        condition = _condition(wanted, expected)
        why = self._why_not(condition)
        if why is not None:
            raise StepFailed(f"expect: {why}", _seen(condition, self.view))

    def eventually(
        self, /, wanted: Wanted | None = None, *, within: str | float = EVENTUALLY, **expected: Any
    ) -> None:
        """Wait until the condition is true. Raises StepFailed if this does not happen in time."""
        condition, within_ns = _condition(wanted, expected), ns_of(within)
        # Everything that a condition sees only changes through a step of a member or an event, except for the time.
        is_quick = not self.is_live and not _may_see_time(condition)

        def holds() -> bool:
            if is_quick and not self.watch.is_dirty:
                return False
            self.watch.is_dirty = False
            try:
                return self._holds(condition)
            except _CannotBeTold:
                return False

        self.watch.is_dirty = True
        if not self.pass_until(self.now_ns + within_ns, holds):
            why = self._why_not(condition)
            if why is not None:
                raise StepFailed(
                    f"eventually: not true within {within_ns / 1e9:g} s: {why}", _seen(condition, self.view)
                )

    def never(
        self, /, wanted: Wanted | None = None, *, for_: str | float | None = None, **expected: Any
    ) -> Fault:
        """From now on, the condition must not become true, for some time or until the result is undone."""
        condition = _condition(wanted, expected)
        cluster = self.cluster
        unclear: str | None = None
        was_told = False

        def why() -> str | None:
            nonlocal unclear, was_told
            with self.acting_in(cluster):
                try:
                    holds = self._holds(condition)
                except _CannotBeTold as error:
                    unclear = str(error)
                    return None
            was_told = True
            return "the condition became true" if holds else None

        def why_vacuous() -> str | None:
            return None if was_told or unclear is None else f"{unclear}, not even once, so nothing was checked"

        # Includes the text, because each condition is a separate property.
        number = self.watch.demand(f"never: {_shown(condition)}", why, at_last=why_vacuous)
        held = Fault(lambda: self.watch.release(number))
        if for_ is not None:
            self.later(ns_of(for_), held.undo)
        return held

    def always(self, /, wanted: Wanted | None = None, **expected: Any) -> Fault:
        """From now on, the condition must be true until the result is undone."""
        condition = _condition(wanted, expected)
        cluster = self.cluster

        def why() -> str | None:
            with self.acting_in(cluster):
                return self._why_not(condition)

        number = self.watch.demand(f"always: {_shown(condition)}", why)
        return Fault(lambda: self.watch.release(number))

    def log(self, text: str) -> None:
        """Write a message to the event log."""
        self.emit("scenario-log", text=text)

    def _why_not(self, condition: Expression | Expectation | Callable[[View], Any]) -> str | None:
        try:
            return self._why(condition)
        except _CannotBeTold as error:
            return str(error)

    def _holds(self, condition: Expression | Expectation | Callable[[View], Any]) -> bool:
        # Most conditions are evaluated many times before they hold, and a summary would take longer than they do.
        return self._why(condition, lambda _: "") is None

    def _why(
        self,
        condition: Expression | Expectation | Callable[[View], Any],
        summarize: Callable[[View], str] = summary,
    ) -> str | None:
        view = self.view
        if isinstance(condition, Expectation):
            return _unmet(condition, view, summarize)
        try:
            holds = condition(view)
        except (TypeError, ValueError, ArithmeticError, LookupError, AttributeError, NameError) as error:
            raise _CannotBeTold(f"{_shown(condition)} cannot be evaluated: {error}") from None
        return None if holds else f"{_shown(condition)} is false; {summarize(view)}"


def _condition(
    wanted: Wanted | None, expected: dict[str, Any]
) -> Expression | Expectation | Callable[[View], Any]:
    if wanted is None:
        for word in expected:
            if word not in Expectation.__struct_fields__:
                raise TypeError(f"unknown condition {word!r}{nearest(word, Expectation.__struct_fields__)}")
        made = Expectation(**expected)
        if made == Expectation() or made.replicas == {} or made.roles == {}:
            raise ValueError("no condition given; write one, or use replicas, leader, leaders, nodes or roles")
        return made
    return Expression(wanted) if isinstance(wanted, str) else wanted


def _may_see_time(condition: Expression | Expectation | Callable[[View], Any]) -> bool:
    """The values that a function reads are unknown."""
    if isinstance(condition, Expression):
        return re.search(r"\bnow\b", condition.text) is not None
    return not isinstance(condition, Expectation)


def _unmet(expected: Expectation, view: View, summarize: Callable[[View], str]) -> str | None:
    for service, replicas in (expected.replicas or {}).items():
        placed = view.service(service).placed
        if placed != replicas:
            return f"expected {replicas} replicas of {service}, found {placed}; {summarize(view)}"
    if expected.leader is not None and view.leader != expected.leader:
        return f"expected leader {expected.leader}, found {view.leader or 'none'}"
    leaders = sum(node.role == "leader" for node in view.nodes)
    if expected.leaders is not None and leaders != expected.leaders:
        return f"expected {expected.leaders} leaders, found {leaders}; {summarize(view)}"
    if expected.nodes is not None and len(view.nodes) != expected.nodes:
        return f"expected {expected.nodes} nodes, found {len(view.nodes)}"
    for name, role in (expected.roles or {}).items():
        found = view.node(name).role
        if found != role:
            return f"expected {name} to be {role}, found {found}"
    return None


def _seen(condition: Expression | Expectation | Callable[[View], Any], view: View) -> tuple[str, ...]:
    """The services that the condition is about, as far as there are any, and `a leader` once one was elected: without
    them it would fail for another reason."""
    text = _shown(condition)
    is_about_all = re.search(r"\bservices\b", text) is not None
    names = [one.name for one in view.services if is_about_all or re.search(rf"\b{re.escape(one.name)}\b", text)]
    return (*names, "a leader") if any(node.term for node in view.nodes) else tuple(names)


def _shown(condition: Any) -> str:
    if isinstance(condition, Expectation):
        return shown_argument(condition)
    return condition.text if isinstance(condition, Expression) else getattr(condition, "__name__", "it")
