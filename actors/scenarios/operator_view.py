"""What conditions see besides the cluster's own state: its status, what is served, and what data is lost."""

from collections.abc import Callable
from typing import Any, NamedTuple

from ..messages import cluster_actor
from ..requests import DescribeHealth
from ..system import ActorError, Promise
from ..system.promise import failed_promise
from .condition_words import NO_ANSWER_KIND
from .document import nearest
from .hosts.group import SimulatedHosts
from .hosts.visitors import is_domain_served, is_service_served
from .stage import ANSWER_S, Stage
from .views import ServiceView

STATUS_NS = 1_000_000_000
"""The interval at which the status is polled, once a condition uses it."""
MAX_STATUS_WAIT_NS = 10_000_000_000

Subject = tuple[str, str]
"""The function of a condition, and the name that it was given: `("service", "shop_web")`."""


class Status(NamedTuple):
    """See `StatusView`."""

    level: str
    headline: str
    problems: tuple[str, ...] = ()


NO_ANSWER = Status("error", "No server answers.", (NO_ANSWER_KIND,))


class StatusReader:
    """Asks a cluster for its status again and again, as an operator with `raftyard status` would."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._cluster = stage.cluster
        self.status = NO_ANSWER
        self._asked: Promise | None = None
        self._due_ns = 0

    def read_now(self) -> None:
        """Request the status, and wait for the answer."""
        asked = self._ask()
        self._stage.pass_until(self._stage.now_ns + round(ANSWER_S * 1e9), lambda: asked.kept)

    def read_when_due(self) -> None:
        if self._stage.now_ns >= self._due_ns:
            if self._asked is not None and not self._asked.kept:
                self.status = NO_ANSWER
            self._ask()

    def _ask(self) -> Promise:
        stage = self._stage
        try:
            asked = stage.system.ask_later(cluster_actor(self._cluster), DescribeHealth())
        except ActorError as error:
            asked = failed_promise(error)
        self._asked, self._due_ns = asked, stage.now_ns + MAX_STATUS_WAIT_NS
        asked.on_settled(self._take_answer)
        return asked

    def _take_answer(self, answer: Promise) -> None:
        if answer is self._asked:
            health = None if answer.error else answer.value
            kinds = () if health is None else tuple([problem["kind"] for problem in health["problems"]])
            self.status = NO_ANSWER if health is None else Status(health["level"], health["headline"], kinds)
            self._due_ns = self._stage.now_ns + STATUS_NS


class OperatorView:
    """The `View` of a stage's current cluster, with the rest of a condition's vocabulary. `subjects` collects the
    names that are looked up."""

    def __init__(self, stage: Stage, read_status: Callable[[], Status], subjects: dict[Subject, None]) -> None:
        self._stage = stage
        self._view = stage.view
        self._read_status = read_status
        self._subjects = subjects

    def __repr__(self) -> str:
        return repr(self._view)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._view, name)

    @property
    def status(self) -> Status:
        return self._read_status()

    @property
    def has_hosts(self) -> bool:
        return self._stage.hosts is not None

    def service(self, name: str) -> ServiceView:
        self._subjects["service", name] = None
        return self._view.service(name)

    def served(self, name: str, by: str | None = None) -> bool:
        """Check whether a domain or a service answers through all hosts that visitors reach, or `by` one host."""
        hosts = self._need_hosts("served")
        self._subjects["served", name] = None
        visited = hosts.list_reachable()
        if by is not None:
            visited = [host for host in hosts.hosts if host.has_power and (by == host.name or by in host.home.nodes)]
        is_served = is_domain_served if name in self.list_known("domain") else is_service_served
        return is_served(hosts, name, visited)

    def lost(self, name: str | None = None) -> float:
        """Return the seconds of writes that a volume or service has lost, or the most that any has."""
        self._subjects["lost", name or ""] = None
        return self.measure_losses().get(name or "", 0.0)

    def measure_losses(self) -> dict[str, float]:
        everywhere = [service.name for service in self._view.services if service.mode.startswith("global")]
        losses = self._need_hosts("lost").lost_data.measure_losses(everywhere)
        return losses | {"": max(losses.values())} if losses else {}

    def _need_hosts(self, function: str) -> SimulatedHosts:
        if self._stage.hosts is None:
            raise LookupError(f"{function}() needs separate hosts; start the cluster with `hosts`")
        return self._stage.hosts

    def list_known(self, kind: str) -> dict[str, None]:
        return self._stage.environment.recorder.subjects.setdefault((self._stage.cluster, kind), {})

    def find_unknown_subject(self) -> str | None:
        """Say which of the `subjects` has never existed. A condition about it cannot check anything."""
        services = self.list_known("service")
        for function, name in self._subjects:
            if function in ("node", "host"):
                hosts = self._stage.hosts.hosts if self._stage.hosts and function == "host" else ()
                known = [*self.list_known("node"), *self._stage.names(), *[host.name for host in hosts]]
                if name not in known:
                    return f"there has never been a {function} {name!r}{nearest(name, dict.fromkeys(known))}"
            elif function == "lost":
                written = [known for known in self.measure_losses() if known]
                if not written:
                    return "no replica has written to any volume"
                if name and name not in written:
                    return f"no replica has written to a volume {name!r}{nearest(name, written)}"
            elif name not in services and name not in (domains := self.list_known("domain")):
                services |= dict.fromkeys([service.name for service in self._view.services])
                if name not in services:
                    what = "service" if function == "service" else "domain or service"
                    return f"there has never been a {what} {name!r}{_suggest_name(name, [*services, *domains])}"
        return None


def _suggest_name(name: str, known: list[str]) -> str:
    """Suggest a known name. First try it with a stack's prefix, which is easily forgotten."""
    for candidate in known:
        if candidate.endswith(f"_{name}"):
            return f"; did you mean {candidate!r}?"
    return nearest(name, known[:100]) if known else ""
