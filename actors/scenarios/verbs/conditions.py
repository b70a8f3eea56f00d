"""Verbs for conditions: now, in time, always, never, or sometimes."""

import re
from collections.abc import Callable, Collection
from functools import partial
from inspect import iscode
from pathlib import Path
from typing import Any, get_args

from ...faults.warnings import find_caller
from .. import _sometimes_collectors
from ..checkers.open_changes import has_update
from ..checkers.sometimes import Sometimes
from ..document import nearest
from ..expressions import Expression
from ..format import Expectation, Role, shown_argument
from ..operator_view import OperatorView, Status, StatusReader, Subject
from ..quantities import ns_of
from ..stage import CLUSTER, Fault, Stage, StepFailed
from ..views import ServiceView, View
from ..watch import NOTHING_CHECKED, Condition
from .truth_values import describe_fixed_result, find_fixed_part
from .view_before_fault import ViewBeforeFault

Test = Expression | Expectation | Callable[[Any], Any]
Wanted = str | Test
EVENTUALLY = "10s"
MAX_REPORT_NS = 1_000_000_000
"""How long `expect` waits for nodes to report that newly placed replicas are running."""
_OF_NODES = ("term", "leader", "commit", "applied", "last", "load", "capacity")
_OF_SERVICES = ("placed", "pending", "mode", "version", "update", "on", "usage")
_EVALUATION_ERRORS = (TypeError, ValueError, ArithmeticError, LookupError, AttributeError, NameError)


class _CannotEvaluate(Exception):
    """A condition cannot be evaluated now, for example because it compares the leader while there is none."""


def summary(view: View, fields: Collection[str] = ()) -> str:
    """Describe the cluster in one line: the role of each node, the running replicas, and any other `fields` of nodes
    and services that a condition reads."""
    of_nodes = [field for field in _OF_NODES if field in fields] or ["term"]
    of_services = [field for field in _OF_SERVICES if field in fields]
    nodes = [f"{node.name} {node.role}{_show_fields(node, of_nodes if node.term else [])}" for node in view.nodes[:9]]
    services = [
        f"{service.name} {service.running}/{service.replicas}{_ended(service)}{_show_fields(service, of_services)}"
        for service in view.services[:9]
    ]
    return f"now: {', '.join(nodes)}" + (f"; {', '.join(services)}" if services else "")


def _show_fields(subject: object, fields: list[str]) -> str:
    return "".join([f" {field}={getattr(subject, field)}" for field in fields])


def _list_fields(test: Test) -> Collection[str]:
    """List the attributes that a condition mentions."""
    if isinstance(test, Expression):
        return re.findall(r"\.(\w+)", test.text)
    codes = [test.__code__] if hasattr(test, "__code__") else []
    for code in codes:  # Comprehensions have code of their own.
        codes += filter(iscode, code.co_consts)
    return [name for code in codes for name in code.co_names]


def _ended(service: ServiceView) -> str:
    starting = max(0, service.placed - service.running)
    ended = ((starting, "not running yet"), (service.completed, "completed"), (service.given_up, "given up"))
    told = ", ".join(f"{many} {word}" for many, word in ended if many)
    return f" ({told})" if told else ""


class _Check:
    """A condition while a step uses it, with the names that it has looked up."""

    def __init__(self, test: Test) -> None:
        self.test = test
        self.fields = _list_fields(test)
        self.fixed_part = find_fixed_part(test.text) if isinstance(test, Expression) else None
        """Describes a part whose truth does not depend on the cluster. For a function, its results show that."""
        self.subjects: dict[Subject, None] = dict.fromkeys(test.subjects if isinstance(test, Expression) else ())
        if isinstance(test, Expectation):
            self.subjects = {("node", name): None for name in (test.leader, *(test.roles or ())) if name}

    def __str__(self) -> str:
        return _shown(self.test)

    @property
    def counts_replicas(self) -> bool:
        """Whether the condition reads how many replicas there are."""
        if isinstance(self.test, Expectation):
            return bool(self.test.replicas)
        return not {"running", "placed", "on", "load"}.isdisjoint(self.fields)

    @property
    def judges_effects(self) -> bool:
        """Whether the condition reads what visitors and operators see."""
        names = self.test.uses if isinstance(self.test, Expression) else self.fields
        return not {"served", "status", "lost"}.isdisjoint(names)

    @property
    def is_about_services(self) -> bool:
        """Whether the condition is about services, so that waiting for it may amount to waiting for a change."""
        names = self.test.uses if isinstance(self.test, Expression) else self.fields
        return self.counts_replicas or self.judges_effects or not {"service", "services", "happened"}.isdisjoint(names)

    def summarize(self, view: Any) -> str:
        """Describe the cluster in an OperatorView, with the values that the condition has read."""
        parts = [summary(view, self.fields)]
        for function, name in tuple(self.subjects):
            if function == "lost" and view.has_hosts:
                parts.append(f"lost({repr(name) if name else ''}) is {view.lost(name):g}")
        if isinstance(self.test, Expression):
            kinds = dict.fromkeys(re.findall(r"""happened\(['"]([\w-]+)""", self.test.text))
            parts += [f"happened({kind!r}) is {view.happened(kind)}" for kind in kinds]
            if "status" in self.test.uses:
                parts.append(f"status: {view.status.headline}")
        return "; ".join(parts)


class ConditionVerbs(Stage):
    """The verbs that check conditions. A condition is an expression as in a scenario file or, in Python, a function of
    the view. A condition fails if it refers to a node, service, domain or volume that has never existed."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._status_readers: dict[str, StatusReader] = {}
        self.sometimes_held: dict[str, bool] = {}
        """Whether each `sometimes` has held so far, by a name that is the same for all seeds."""
        self._views_before_fault: dict[str, ViewBeforeFault] = {}
        """What conditions saw just before the latest series of faults, by cluster."""

    def expect(self, /, wanted: Wanted | None = None, **expected: Any) -> None:
        """The condition must be true now: `expect("leader is not None")`, `expect(replicas={"web": 10})`. Raises
        StepFailed."""
        self.need_cluster()
        check = self._prepare(wanted, expected)
        if isinstance(check.test, Expectation) and (replicas := check.test.replicas):
            self.pass_until(self.now_ns + MAX_REPORT_NS, lambda: not _is_starting(replicas, self.view))
        self._judge("expect", "", check, self._why_not(check), has_waited=False)

    def eventually(self, /, wanted: Wanted | None = None, *, within: str | float = EVENTUALLY, **expected: Any) -> None:
        """Wait until the condition is true. Raises StepFailed if this does not happen in time."""
        check, within_ns = self._prepare(wanted, expected), ns_of(within)
        # Everything that a condition sees only changes through a step of a member or an event, except for the time.
        is_quick = not self.is_live and not _may_see_time(check.test)

        has_waited = False

        def holds() -> bool:
            nonlocal has_waited
            if is_quick and not self.watch.is_dirty:
                return False
            self.watch.is_dirty = False
            is_true = self._is_true(check)
            has_waited |= not is_true
            return is_true

        self.watch.is_dirty = True
        why = None if self.pass_until(self.now_ns + within_ns, holds) else self._why_not(check)
        if has_waited and check.is_about_services:
            # An update passes through the numbers with which it has begun.
            is_by_chance = isinstance(check.test, Expectation) and has_update(self.view)
            if not is_by_chance:
                self._open_changes.note_wait()
        self._judge("eventually", f"not true within {within_ns / 1e9:g} s: ", check, why, has_waited=has_waited)

    def _judge(self, verb: str, prefix: str, check: _Check, why: str | None, *, has_waited: bool) -> None:
        """Fail the step if `why` gives a reason. Otherwise, look for signs that the condition has passed by accident.
        If it refers to something that does not exist yet, that may be intended, so it only fails if that thing never
        appears."""
        unknown = self._find_unknown_subject(check)
        if why is not None:
            reasons = "; ".join(filter(None, (why, unknown)))
            raise StepFailed(f"{verb}: {prefix}{reasons}", _seen(check.test, self.view))
        if unknown is not None:
            self._demand(f"{verb}: {check}", lambda: None, lambda: self._why_vacuous(check))
        if check.is_about_services:
            self._open_changes.note_examined()
        self._early_checks.note_check(
            f"{verb}: {check}", partial(self._held_before_fault, check), has_waited=has_waited
        )
        self._warn_if_not_begun(verb, check)
        self._warn_if_trivial(verb, check)

    def _warn_if_not_begun(self, verb: str, check: _Check) -> None:
        """Warn if a condition has passed before the preceding change could take effect."""
        if not (check.counts_replicas or check.judges_effects):
            return
        is_awaited = verb == "eventually"
        change = self._open_changes.find_not_begun(counts_replicas=not check.judges_effects, is_awaited=is_awaited)
        if change is not None:
            when = f"{self.now - change.made_s:.3f} s after {change.verb}, which may have had no effect yet"
            self.warn(f"{verb}: {check} passed {when}; first wait for the change, with `within` or a condition")

    def _warn_if_trivial(self, verb: str, check: _Check) -> None:
        """Warn if a part of the condition is always the same, or it loops over an empty collection."""
        if check.fixed_part is not None:
            self._warn_unless_failed(f"{verb}: {check} may check less than it says, because {check.fixed_part}")
        if not isinstance(check.test, Expression):
            return
        had_services = self.environment.recorder.subjects.get((self.cluster, "service"))
        for name in check.test.loops_over:
            if not (name == "services" and had_services) and not getattr(self.view, name):
                self.warn(f"{verb}: {check} passed, but the cluster has had no {name}, so {NOTHING_CHECKED}")

    def never(self, /, wanted: Wanted | None = None, *, for_: str | float | None = None, **expected: Any) -> Fault:
        """From now on, the condition must not become true. The check lasts for `for_`, or until the returned object is
        undone."""
        check = self._prepare(wanted, expected)
        unclear: str | None = None
        was_evaluated = False

        def why() -> str | None:
            nonlocal unclear, was_evaluated
            try:
                holds = self._holds(check)
            except _CannotEvaluate as error:
                unclear = str(error)
                return None
            was_evaluated = True
            return f"the condition became true; {self._describe_state(check)}" if holds else None

        def why_vacuous() -> str | None:
            if was_evaluated or unclear is None:
                return self._why_vacuous(check)
            return f"{unclear}, not even once, so {NOTHING_CHECKED}"

        held = self._demand_lasting("never", check, why, why_vacuous)
        if for_ is not None:
            self.later(ns_of(for_), held.undo)
        return held

    def always(self, /, wanted: Wanted | None = None, **expected: Any) -> Fault:
        """From now on, the condition must stay true. The check lasts until the returned object is undone."""
        check = self._prepare(wanted, expected)
        return self._demand_lasting("always", check, lambda: self._why_not(check), lambda: self._why_vacuous(check))

    def sometimes(
        self, /, wanted: Wanted | None = None, *, for_: str | float | None = None, **expected: Any
    ) -> Sometimes:
        """From now on, record whether the condition becomes true. This lasts for `for_`, or until the returned object
        is undone. A single run does not fail if the condition never holds, but pytest with `--scenario-seeds` fails if
        it holds with none of the seeds."""
        check = self._prepare(wanted, expected)
        # The line tells equal conditions apart, even if some seeds skip one of them.
        frame, _ = find_caller()
        place = f"{Path(frame.f_code.co_filename).name}:{frame.f_lineno}"
        where = "" if self.cluster == CLUSTER else f" in {self.cluster}"
        return self._watch_sometimes(f"{place} (sometimes: {check}{where})", check, for_, _sometimes_collectors)

    def _play_sometimes(self, name: str, wanted: Test, for_: str | None) -> None:
        """Carry out a `sometimes` step of a scenario file. Its result is reported in the `Outcome`."""
        self._watch_sometimes(name, self._prepare(wanted, {}), for_, [])

    def _watch_sometimes(
        self, name: str, check: _Check, for_: str | float | None, collectors: list[dict[str, bool]]
    ) -> Sometimes:
        for_ns = None if for_ is None else ns_of(for_)
        records = [self.sometimes_held, *collectors]
        for record in records:
            record.setdefault(name, False)
        has_held = False

        def evaluate() -> None:
            nonlocal has_held
            if not has_held and self._is_true(check):
                has_held = True
                for record in records:
                    record[name] = True

        def why_vacuous() -> str | None:
            evaluate()
            if has_held:
                self._warn_if_trivial("sometimes", check)
                return self._why_vacuous(check)
            if unknown := self._find_unknown_subject(check):
                self.warn(f"sometimes: {check} did not hold, and {unknown}")
            return None

        evaluate()
        watched = self._demand(f"sometimes: {check}", evaluate, why_vacuous)
        if for_ns is not None:
            self.later(for_ns, watched.undo)
        return Sometimes(watched.undo, name, lambda: has_held)

    def _demand_lasting(self, verb: str, check: _Check, why: Condition, why_vacuous: Condition) -> Fault:
        """Watch a `never` or `always`, which has to outlast the faults that it is about."""

        def judge_at_end() -> str | None:
            self._warn_if_not_begun(verb, check)
            self._warn_if_trivial(verb, check)
            return why_vacuous()

        name = f"{verb}: {check}"
        watched, number = self._demand(name, why, judge_at_end), self.new_number()
        self._early_checks.begin_lasting(number, name)

        def release() -> None:
            watched.undo()
            self._early_checks.end_lasting(number)

        return Fault(release)

    def _demand(self, name: str, why: Condition, why_vacuous: Condition) -> Fault:
        """Watch a condition until the returned Fault is undone. `name` includes the condition's text, because each
        condition is a separate property."""
        number = self.watch.demand(name, self._here(why), why_vacuous=self._here(why_vacuous))
        return Fault(lambda: self.watch.release(number))

    def log(self, text: str) -> None:
        """Write a message to the event log."""
        self.emit("scenario-log", text=text)

    def status(self) -> Status:
        """Return what `raftyard status` says now. After this call, conditions that are written as functions can read
        the status, too."""
        self.need_cluster()
        reader = self._status_readers.setdefault(self.cluster, StatusReader(self))
        reader.read_now()
        return reader.status

    def look_after(self) -> bool:
        """See Stage.look_after. Keeps the status current."""
        for reader in self._status_readers.values():
            reader.read_when_due()
        return super().look_after()

    def _read_status(self) -> Status:
        if self.cluster not in self._status_readers:
            raise LookupError("the status has not been read; call status() first, or write the condition as a text")
        return self._status_readers[self.cluster].status

    def _prepare(self, wanted: Wanted | None, expected: dict[str, Any]) -> _Check:
        test = _condition(wanted, expected)
        if isinstance(test, Expression) and "status" in test.uses:
            self.status()
        return _Check(test)

    def _why_vacuous(self, check: _Check) -> str | None:
        unknown = self._find_unknown_subject(check)
        return unknown and f"{NOTHING_CHECKED}: {unknown}"

    def _find_unknown_subject(self, check: _Check) -> str | None:
        if not check.subjects:
            return None
        try:
            return OperatorView(self, self._read_status, check.subjects).find_unknown_subject()
        except LookupError as error:
            return str(error)

    def prepare_fault(self) -> None:
        """Save a copy of what conditions see before the fault. Requesting the status would change the run, so it is
        assumed to be ok unless a condition already reads it."""
        if not self._early_checks.begins_series():
            return
        self._views_before_fault = {}
        for cluster in self.watch.clusters:
            reader = self._status_readers.get(cluster)
            status = Status("ok", "") if reader is None else reader.status
            with self.acting_in(cluster):
                self._views_before_fault[cluster] = ViewBeforeFault(self, status)

    def _held_before_fault(self, check: _Check) -> bool:
        test = check.test
        view: Any = self._views_before_fault.get(self.cluster)
        if view is None:
            return False
        try:
            return _unmet(test, view, lambda _: "") is None if isinstance(test, Expectation) else bool(test(view))
        except _EVALUATION_ERRORS:
            return False

    def _is_true(self, check: _Check) -> bool:
        try:
            return self._holds(check)
        except _CannotEvaluate:
            return False

    def _why_not(self, check: _Check) -> str | None:
        try:
            return self._why(check, check.summarize)
        except _CannotEvaluate as error:
            return str(error)

    def _holds(self, check: _Check) -> bool:
        # Most conditions are evaluated many times before they hold, and a summary would take longer than they do.
        return self._why(check, lambda _: "") is None

    def _why(self, check: _Check, summarize: Callable[[View], str]) -> str | None:
        view: Any = OperatorView(self, self._read_status, check.subjects)
        if isinstance(check.test, Expectation):
            return _unmet(check.test, view, summarize)
        try:
            holds = check.test(view)
        except _EVALUATION_ERRORS as error:
            raise _CannotEvaluate(f"{check} cannot be evaluated: {error}") from None
        if type(holds) is not bool and not isinstance(check.test, Expression):
            check.fixed_part = check.fixed_part or describe_fixed_result(holds, check.test)
        if holds:
            return None
        return f"{check} is false; {summarize(view)}"

    def _describe_state(self, check: _Check) -> str:
        return check.summarize(OperatorView(self, self._read_status, {}))


def _condition(wanted: Wanted | None, expected: dict[str, Any]) -> Test:
    if wanted is None:
        for word in expected:
            if word not in Expectation.__struct_fields__:
                raise TypeError(f"unknown condition {word!r}{nearest(word, Expectation.__struct_fields__)}")
        made = Expectation(**expected)
        if made == Expectation() or made.replicas == {} or made.roles == {}:
            raise ValueError("no condition given; write one, or use replicas, leader, leaders, nodes or roles")
        for role in (made.roles or {}).values():
            if role not in get_args(Role):
                raise ValueError(f"there is no role {role!r}{nearest(str(role).lower(), get_args(Role))}")
        return made
    return Expression(wanted) if isinstance(wanted, str) else wanted


def _may_see_time(condition: Test) -> bool:
    """Whether the condition may change through the passing of time alone. This is assumed of any function, because the
    values that it reads are unknown."""
    if isinstance(condition, Expression):
        return not {"now", "status", "served", "lost"}.isdisjoint(condition.uses)
    return not isinstance(condition, Expectation)


def _is_starting(replicas: dict[str, int], view: View) -> bool:
    """Check whether all these replicas are placed, but some do not run yet."""
    services = [(view.service(name), count) for name, count in replicas.items()]
    are_placed = all(service.placed == count for service, count in services)
    return are_placed and any(service.running < count for service, count in services)


def _unmet(expected: Expectation, view: View, summarize: Callable[[View], str]) -> str | None:
    for service, replicas in (expected.replicas or {}).items():
        seen = view.service(service)
        if (count := seen.placed if seen.placed != replicas else seen.running) != replicas:
            return f"expected {replicas} replicas of {service}, found {count}; {summarize(view)}"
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


def _seen(condition: Test, view: View) -> tuple[str, ...]:
    """Return the existing services that the condition refers to, and `a leader` if one has been elected. Without these,
    the same condition would fail for a different reason."""
    text = _shown(condition)
    is_about_all = re.search(r"\bservices\b", text) is not None
    names = [
        service.name for service in view.services if is_about_all or re.search(rf"\b{re.escape(service.name)}\b", text)
    ]
    return (*names, "a leader") if any(node.term for node in view.nodes) else tuple(names)


def _shown(condition: Any) -> str:
    if isinstance(condition, Expectation):
        return shown_argument(condition)
    return condition.text if isinstance(condition, Expression) else getattr(condition, "__name__", "it")
