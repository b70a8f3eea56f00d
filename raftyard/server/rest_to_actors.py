"""Connects REST to the actors: requests become messages, and errors of the actors become problems.

HTTP thread ── ActorClusters.method ── System.ask ──> Orchestrator, Cluster, Node
Cluster     ── PortKeeper.open/close ───────────────> Server
"""

from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property, lru_cache
from threading import Lock
from typing import Any

from msgspec.structs import replace

from raftyard.actors import errors
from raftyard.actors.frontdoor.base.refusals import unknown_cluster
from raftyard.actors.frontdoor.clusters.failed import without_nodes
from raftyard.actors.messages import ORCHESTRATOR, Author, cluster_actor
from raftyard.actors.messages.event_kinds import EVENT_KINDS
from raftyard.actors.messages.replicas import MAX_END_WAIT_S
from raftyard.actors.requests import (
    AddNodeRequest,
    CreateClusterRequest,
    DescribeCluster,
    DescribeLogs,
    DescribeMetrics,
    DescribeRequests,
    ListClusters,
    RemoveClusterRequest,
)
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.system import ActorError, MailboxFull, NoSuchActor, Promise, System, SystemClosed
from raftyard.api import interface
from raftyard.api.access import CURRENT
from raftyard.api.errors import (
    Conflict,
    Invalid,
    NotFound,
    PortInUse,
    Problem,
    TimedOut,
    Unavailable,
    problem_of,
)
from raftyard.api.field_error import FieldError
from raftyard.api.formats.body import check_is_local
from raftyard.api.interface import ANSWER_S
from raftyard.api.listening import deferred
from raftyard.api.schemas import NewCluster
from raftyard.api.server import Server

from .simulated_time import SimulatedTime

READY_S = 2.0
Answer = dict[str, Any]


_END_S = ANSWER_S + MAX_END_WAIT_S
"""The timeout for requests that may have to wait until the replicas of a cluster have ended."""


class ActorClusters:
    """`api.interface.Clusters`, implemented with actors. Can be used by any thread outside of actors."""

    def __init__(self, system: System | SimulatedTime, data: DataFolder | None = None) -> None:
        """Give the REST API access to the clusters of a system. `data` is where the clusters are stored."""
        self._system = system
        self._data = data

    @property
    def _started_at(self) -> str:
        """The time from which events are counted. It is the same in every response, even if the machine's clock
        changes."""
        if isinstance(self._system, SimulatedTime):
            return _utc(self._system.wall_ns - self._system.now_ns)  # changes with each rewind
        return self._began_at

    @cached_property
    def _began_at(self) -> str:
        return _utc(self._system.wall_ns - self._system.now_ns)

    # -- clusters -----------------------------------------------------------------------------------------------------

    def clusters(self) -> list[Answer]:
        """List all clusters, in the form that `cluster` returns with `stats`, ordered by ID."""
        shown = []
        for cluster in self._ask(ORCHESTRATOR, ListClusters()):
            try:
                shown.append(self.cluster(cluster, "stats", interface.Page()))
            except NotFound:
                continue  # Removed after the list was created.
            except _Starting as starting:
                shown.append({**without_nodes(cluster, "STARTING", str(starting)), **self.times()})
        return shown

    def cluster(self, cluster: str, view: interface.View, page: interface.Page) -> Answer:
        """Describe a cluster with its nodes, connections, services and leader."""
        last_seq = self._system.events.last_seq  # read first: the response includes the effect of all events up to it
        question = DescribeCluster(detail=view, offset=page.offset, limit=page.limit)
        shown: Answer = self.ask(cluster, question)
        return shown | self.times() | {"last_seq": last_seq}

    def create_cluster(self, request: NewCluster) -> Answer:
        made = self._ask(ORCHESTRATOR, CreateClusterRequest(cluster=request.id, nodes=_wanted(request)), _END_S)
        return self.cluster(made["id"], "stats", interface.Page())

    def replace_cluster(self, cluster: str, request: NewCluster) -> Answer:
        """Replace a cluster with a new one that has the same ID."""
        order = CreateClusterRequest(cluster=cluster, nodes=_wanted(request), replace=True)
        replaced = self._ask(ORCHESTRATOR, order, _END_S)
        return self.cluster(cluster, "stats", interface.Page()) | {"removed_services": replaced["removed_services"]}

    def delete_cluster(self, cluster: str) -> Answer:
        """End the nodes, replicas, ports and domains of a cluster, and remove it."""
        removed: Answer = self._ask(ORCHESTRATOR, RemoveClusterRequest(cluster=cluster), _END_S)
        return removed

    # -- logs ---------------------------------------------------------------------------------------------------------

    def logs(self, cluster: str, query: DescribeLogs) -> interface.LogLines:
        """Read the output of replicas."""
        return _log_lines(query, self.ask(cluster, query))

    def logs_later(
        self, cluster: str, query: DescribeLogs, done: Callable[[interface.LogLines | Problem], None]
    ) -> None:
        """Request the output of replicas without waiting for it."""

        def answered(promise: Promise) -> None:
            error = promise.error
            done(_log_lines(query, promise.value) if error is None else _problem(error, ANSWER_S))

        try:
            self._system.ask_later(cluster_actor(cluster), query).on_settled(answered)
        except NoSuchActor:
            done(problem_of(unknown_cluster(cluster)))
        except ActorError as error:
            done(_problem(error, ANSWER_S))

    # -- health -------------------------------------------------------------------------------------------------------

    def is_ready(self) -> bool:
        """Whether cluster 0 has a leader."""
        try:
            shown = self.ask("0", DescribeCluster(detail="nodes", limit=1), within_s=READY_S)
        except Problem:
            return False
        return bool(shown["leader"])

    def metrics(self) -> interface.HostMetrics:
        """Return what this host knows of all clusters."""
        known = []
        for cluster in self._ask(ORCHESTRATOR, ListClusters()):
            with suppress(NotFound, _Starting):
                known.append(self.ask(cluster, DescribeMetrics()))
        return interface.HostMetrics(known, None if self._data is None else self._data.disk_use())

    # -- events -------------------------------------------------------------------------------------------------------

    def event_log(self, cluster: str | None) -> interface.EventLog:
        """Return the event log of the whole system."""
        if cluster is not None and cluster not in (known := self._ask(ORCHESTRATOR, ListClusters())):
            raise _no_cluster(cluster, known)
        return self._system.events

    def times(self) -> Answer:
        """Describe the clock that events are counted on, and its current time."""
        return {"started_at": self._started_at, "now_ns": self._system.now_ns}

    def event_kinds(self) -> Collection[str]:
        return EVENT_KINDS

    # -- requests -----------------------------------------------------------------------------------------------------

    def ask(self, cluster: str, message: Any, within_s: float = ANSWER_S) -> Any:
        """Send a message to a cluster's actor, and return the answer."""
        try:
            return self._ask(cluster_actor(cluster), message, within_s)
        except _Gone:
            known = self._ask(ORCHESTRATOR, ListClusters())
            if cluster in known:
                # The front door is being started or restarted, and will respond in a moment.
                raise _Starting(f"cluster {cluster!r} is starting", "retry in 1 s", retry_after_s=1) from None
            raise _no_cluster(cluster, known) from None

    def _ask(self, actor: str, message: Any, within_s: float = ANSWER_S) -> Any:
        caller = CURRENT.get()
        if caller is not None and "by" in message.__struct_fields__:
            stacks = caller.stacks_in(actor.removeprefix(cluster_actor("")))
            message = replace(message, by=Author(name=caller.name, stacks=stacks, reads_all=caller.reads_all))
        try:
            if not deferred.is_served():
                return self._system.ask(actor, message, timeout_s=within_s)
            return deferred.wait_for(lambda: self._system.ask_later(actor, message, is_waiting=True), within_s).result()
        except NoSuchActor:
            raise _Gone(actor) from None
        except (errors.RaftyardError, TimeoutError) as error:
            raise _problem(error, within_s) from None


def _no_cluster(cluster: str, known: Collection[str]) -> Problem:
    return problem_of(errors.UnknownCluster(f"no cluster {cluster!r}", hint=f"available clusters: {', '.join(known)}"))


class _Starting(Unavailable):
    """The actor of a cluster is being started."""


class _Gone(Exception):
    """No actor has this name."""


class PortKeeper:
    """`actors.cluster.Ports`, implemented by the web server. Opens each port once, however often the same node asks."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._owners: dict[int, interface.NodePort] = {}
        self._lock = Lock()

    def open(self, host: str, port: int, cluster: str, address: str) -> None:
        """Open the port of this node. Raises `errors.PortInUse`."""
        owner = interface.NodePort(cluster, address)
        with self._lock:
            if self._owners.get(port) == owner:
                return
            try:
                self._server.open(port, owner)
            except PortInUse as error:
                raise errors.PortInUse(host, port, hint=error.hint) from None
            except Conflict as error:
                raise errors.Conflict(error.detail, hint=error.hint) from None
            self._owners[port] = owner

    def close(self, host: str, port: int) -> None:
        with self._lock:
            if self._owners.pop(port, None) is not None:
                self._server.close(port)


def _log_lines(query: DescribeLogs, page: Answer) -> interface.LogLines:
    if isinstance(query, DescribeRequests):
        requests = [{"time": _utc(line.pop("time_ns"))} | line for line in page["lines"]]
        return interface.LogLines(**page)._replace(lines=requests, omitted=tuple(page["omitted"]))
    lines = [
        {
            "time": _utc(line["time_ns"]),
            "name": line["name"],
            "service": line["service"],
            "slot": line["slot"],
            "task": line["task"],
            "node": line["node"],
            "version": line.get("version") or None,
            "stream": "stderr" if line["is_error"] else "stdout",
            "text": line["text"],
        }
        for line in page["lines"]
    ]
    return interface.LogLines(**page)._replace(lines=lines, omitted=tuple(page["omitted"]))


def _utc(time_ns: int) -> str:
    """Format a time according to RFC 3339, with nanoseconds."""
    return f"{_utc_second(time_ns // 1_000_000_000)}.{time_ns % 1_000_000_000:09}Z"


@lru_cache(1)
def _utc_second(time_s: int) -> str:
    """Format a second. The result is cached, because lines of a log often have the same second."""
    return datetime.fromtimestamp(time_s, UTC).isoformat().removesuffix("+00:00")


def _wanted(request: NewCluster) -> tuple[AddNodeRequest, ...]:
    if isinstance(request.nodes, int):
        return (AddNodeRequest(capacity=request.capacity),) * request.nodes
    for i, node in enumerate(request.nodes):
        for field in ("labels", "resources", "gpu_model"):
            if getattr(node, field):
                raise Invalid(
                    f"{field} is not supported for the nodes of a new cluster",
                    "omit it, and set it with PATCH /clusters/{cluster}/nodes/{node} afterwards",
                    errors=(FieldError(path=f"$.nodes[{i}].{field}", message="comes later"),),
                )
        check_is_local(node, f"$.nodes[{i}]")
    return tuple(
        AddNodeRequest(name=node.id, host=node.host, port=node.port, capacity=node.capacity or request.capacity)
        for node in request.nodes
    )


def _problem(error: BaseException, within_s: float) -> Problem:
    """Convert an error of a cluster, or of its actors, to a response."""
    match error:
        case MailboxFull():
            return Unavailable("too many requests are waiting", "retry in 1 s", retry_after_s=1)
        case TimeoutError():
            hint = "it may still take effect; check before you repeat it"
            return TimedOut(f"no answer within {within_s:g} s", hint)
        case SystemClosed(is_forked=True):
            return Unavailable(str(error), error.hint, retry_after_s=60)
        case SystemClosed():
            hint = "restart it, and check whether the request took effect"
            return Unavailable("the program is stopping", hint, retry_after_s=5)
        case errors.RaftyardError() if not isinstance(error, ActorError):
            return problem_of(error)
    return Unavailable("a component failed and is restarting", "retry in 1 s", retry_after_s=1)
