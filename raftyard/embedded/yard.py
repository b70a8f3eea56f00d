"""Yard: opens, connects to and closes a cluster. Its verbs are in verbs.py."""

import atexit
import os
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from http.client import HTTPResponse
from threading import Lock
from typing import Any, Literal, Self, Unpack, cast
lazy from wsgiref.types import WSGIApplication

import msgspec

from raftyard.actors.errors import InvalidRequest, NoLeader, TimedOut, Unavailable, UnknownService
from raftyard.actors.messages.stack_bodies import StrPath
from raftyard.actors.real_time import is_frozen
from raftyard.actors.rollouts.changes import Change
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.system import Live, System, SystemClosed
from raftyard.actors.units import s_from_ns
from raftyard.api.calling.arguments import Within
from raftyard.api.calling.exchange import HttpRequest
from raftyard.api.calling.http_client import TIMEOUT_S, Answer
from raftyard.api.calling.output import LogLine
from raftyard.api.formats.addresses import in_url
lazy from raftyard.actors.scenarios import Simulation
lazy from raftyard.actors.scenarios.format import ClusterShape
lazy from raftyard.cli.client.remote_cluster import Api, RemoteCluster, RemoteDoor

from ..server.assembly import Advice, Assembly
from ..server.errors import CannotStart
from ..server.hosts import Found, Join
from ..server.notices import Tell, log_notice
from ..server.setting_values import ALL_ADDRESSES
from ..server.settings import Settings
from ..server.tokens import find_token
from .arguments import ADVICE, name_arguments, read_arguments
from .verbs import Verbs
from .wsgi import DirectResponse, MountedApp
lazy from .setting_types import YardSettings
lazy from .stages import LiveStage, TrackedChange, VirtualStage

Runtime = Literal["simulated", "container", "process"]
ELECTION_S = 5.0
"""How long the start, and each request, waits for a leader."""
LOCK_WAIT_S = 70.0
"""How long the start waits for another process to release `data`. During a reload, gunicorn lets an old worker with
an endless response live for a minute, and ends the whole site if the new one fails to start."""
FOLLOW_S = 0.25
"""In virtual time: the interval at which new events and logs are read."""
MAX_QUIET_S = 300.0
"""In virtual time: how long logs are followed without a new line."""


class Yard(Verbs):
    """A cluster in this program or, with `Yard.connect`, on a server. Any thread may use it.

        with Yard(nodes=3, runtime="process", data="state") as yard:
            yard.deploy("compose.yaml", name="shop", within="30s")
            app = yard.wsgi_app

    `runtime` is "simulated", "container", "process", or the list ["container", "process"]. With `data`, the cluster is
    stored in that directory, and real replicas keep running after `close`. `port` serves REST and the dashboard; 0
    selects a free one. With the virtual `clock`, time only passes while a verb waits, `seed` determines everything,
    `shape` is the `cluster` of a scenario file, and `one_clock` makes the timers, threads and clocks of your
    program follow virtual time, too. Further arguments are the settings of `raftyard serve` in lower case.

    Raises TypeError and ValueError for invalid arguments, and CannotStart.
    """

    _cleanup: ExitStack
    _server: Assembly | None = None
    """The server in this process. None after `connect`."""
    _stage: LiveStage | VirtualStage | None = None
    """Applies faults and checks conditions. In real time, it is only created when a verb needs it."""
    _virtual: VirtualStage | None = None
    """In virtual time, this is `_stage`. In real time, it is None."""

    def __init__(
        self,
        nodes: int | None = None,
        *,
        runtime: Runtime | Sequence[Runtime] = "simulated",
        data: StrPath | None = None,
        port: int | None = None,
        clock: Literal["live", "virtual"] = "live",
        seed: int = 1,
        shape: Mapping[str, Any] | None = None,
        one_clock: bool | None = None,
        **settings: Unpack[YardSettings],
    ) -> None:
        checked = read_arguments(data, {"nodes": nodes, "runtime": runtime, "port": port, "clock": clock, **settings})
        self._prepare(seed)
        if checked.clock == "virtual":
            sizes = {"nodes": checked.nodes, "capacity": checked.capacity}
            cluster = msgspec.convert(sizes | dict(shape or {}), ClusterShape)
            checked = msgspec.structs.replace(checked, nodes=cluster.nodes)
            self._stage = self._virtual = VirtualStage(cluster, seed, False if one_clock is False else None)
        elif shape is not None:
            raise ValueError('shape describes a simulation; add clock="virtual"')
        elif one_clock:
            raise ValueError('one_clock needs virtual time; add clock="virtual"')
        if checked.runtime and is_frozen():
            raise CannotStart("real replicas need a running clock; pass tick=True to freezegun or time-machine")
        try:
            self._start(checked, ADVICE, has_ports=port is not None, lock_wait_s=LOCK_WAIT_S)
        except CannotStart as error:
            raise CannotStart(name_arguments(error)) from None
        with ExitStack() as on_failure:
            on_failure.callback(self._release)
            with suppress(Unavailable):  # As one of several hosts, it may have to wait for the others.
                self.ask("GET", "services", limit=1)
            if one_clock and self._virtual is not None:
                self._virtual.begin_one_clock()  # Only now, because the start waits for real threads.
            on_failure.pop_all()

    def _start(
        self,
        settings: Settings,
        advice: Advice,
        *,
        has_ports: bool = True,
        order: Found | Join | None = None,
        tell: Tell = log_notice,
        lock_wait_s: float = 0.0,
    ) -> Assembly:
        """Start the cluster in this program, without waiting for a leader. Raises CannotStart."""
        server = Assembly(
            settings,
            advice,
            order=order,
            has_ports=has_ports,
            simulated=self._virtual,
            tell=tell,
            lock_wait_s=lock_wait_s,
        )
        self._server = server
        self._app = MountedApp(server.server.app, None if settings.data_dir is None else DataFolder(settings.data_dir))
        self._cleanup.callback(server.close)
        self._cleanup.callback(self._app.end_streams)
        atexit.register(self._release)
        super().__init__(token=server.settings.token)
        host = "localhost" if settings.default_host in ALL_ADDRESSES else in_url(settings.default_host)
        scheme = "https" if server.is_reachable and host != "localhost" else "http"
        self.url = f"{scheme}://{host}:{server.settings.port}" if has_ports else ""
        return server

    @classmethod
    def connect(
        cls,
        url: str = "http://localhost:8000",
        *,
        cluster: str | None = None,
        token: str | None = None,
        timeout_s: float = TIMEOUT_S,
        seed: int = 1,
    ) -> Self:
        """Control the cluster of a running server. If the same user runs that server on this machine, its generated
        token is found automatically."""
        yard = cls.__new__(cls)
        yard._prepare(seed)
        Verbs.__init__(yard, url, cluster=cluster, timeout_s=timeout_s)
        yard.token = token or find_token(yard.url)
        return yard

    def _prepare(self, seed: int) -> None:
        self._seed = seed
        self._cleanup = ExitStack()
        self._lock = Lock()
        self._process = os.getpid()
        self._is_closed = False
        self._drains = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None:
            self.close()
            self._check_conditions()
        else:
            self._release()

    def close(self) -> None:
        """Undo all faults, and stop a cluster that runs in this program. Further calls have no effect.

        In virtual time, changes settle first, and conditions are checked until then. That can raise ScenarioFailed.
        """
        try:
            if self._virtual is not None and not self._is_closed and os.getpid() == self._process:
                self._virtual.end()
        finally:
            self._release()

    def _release(self) -> None:
        """Close without final checks, as after an error or at the end of the program."""
        if os.getpid() != self._process:
            return  # The replicas and the data belong to the process from which this one was forked.
        with self._lock:
            self._is_closed = True
            cleanup = self._cleanup.pop_all()
        atexit.unregister(self._release)
        cleanup.close()

    @property
    def wsgi_app(self) -> WSGIApplication:
        """The REST API and the dashboard, for any web server and under any prefix."""
        self._need_process("wsgi_app")
        return self._app

    def end_streams(self) -> None:
        """End all responses of `wsgi_app` that follow events or logs, now and later. Call this when your web server
        begins to stop, because it would wait for them forever."""
        self._need_process("end_streams")
        self._app.end_streams()

    @property
    def system(self) -> System:
        """The actor system, for events, typed requests and your own actors."""
        system = self._need_process("system").system
        return cast("Live", system) if self._virtual is None else self._virtual.simulation.system

    # -- how the verbs reach the cluster

    def ask_server(self, method: str, path: str, body: Any = None, **options: Any) -> Answer:
        """Send a request, and return the answer. A request that is safe to repeat waits for a leader."""
        may_repeat = method in ("GET", "PUT", "PATCH") and options.get("version") is None
        request = partial(super().ask_server, method, path, body, **options)
        if not may_repeat:
            return request()
        return self._connection.send_until(self._now_s() + ELECTION_S, request, (NoLeader,))

    def _begin_change(self, verb: str, within: Within) -> Change:
        change = super()._begin_change(verb, within)
        if self._virtual is None:
            return change
        self._check_is_open()
        return TrackedChange(self._connection, verb, change.within_s, self._virtual)

    def _leave_open(self, verb: str, read_progress: Callable[[Simulation], str | None] | None = None) -> None:
        if self._virtual is not None:
            self._virtual.leave_open(verb, read_progress)

    def _sent(self, request: HttpRequest, timeout_s: float | None) -> HTTPResponse:
        """Send a request. A server in this process is called directly, without a socket."""
        self._check_is_open()
        if self._server is None:
            return super()._sent(request, timeout_s)
        response = DirectResponse(self._app, request)
        if self._virtual is not None:
            self._check_conditions()
        return cast("HTTPResponse", response)

    def _await_events(self, query: Answer, wait_s: float) -> Answer | None:
        if self._server is not None and self._app.has_ended_streams:
            return None
        try:
            if self._virtual is None:
                return super()._await_events(query, wait_s)
            self._sleep(min(wait_s, FOLLOW_S))
            return self.ask("GET", "events", **query)
        except SystemClosed:
            return None

    def _follow_logs(self, path: str, query: Answer) -> Generator[LogLine]:
        if self._virtual is None:
            return super()._follow_logs(path, query)
        first = self.ask("GET", path, **query)["results"]
        query = query | {"tail": None}
        return self._poll_logs(path, query, first, self.ask("GET", path, **query)["results"])

    def _poll_logs(self, path: str, query: Answer, new: list[LogLine], known: list[LogLine]) -> Generator[LogLine]:
        """Follow logs in virtual time by polling. The server's stream would advance the clock in another thread.
        `new` are the lines to yield first, and `known` all lines that exist already."""
        quiet_s = 0.0
        while quiet_s < MAX_QUIET_S:
            yield from new
            quiet_s = 0.0 if new else quiet_s + FOLLOW_S
            try:
                self._sleep(FOLLOW_S)
                lines = self.ask("GET", path, **query)["results"]
            except UnknownService, SystemClosed:
                return
            seen = {tuple(line.values()) for line in known}
            new = [line for line in lines if tuple(line.values()) not in seen]
            known += new
        hint = "simulated replicas write nothing, and those on a simulated engine only when they start and end"
        raise TimedOut(f"logs: no new line in {MAX_QUIET_S:g} s of virtual time", hint=hint)

    def _now_s(self) -> float:
        return super()._now_s() if self._virtual is None else s_from_ns(self._virtual.now_ns)

    def _sleep(self, for_s: float) -> None:
        if self._stage is None:
            super()._sleep(for_s)
        else:
            # A remainder below the resolution of the virtual clock would never pass.
            self._on_stage(lambda simulation: simulation.wait(max(for_s, 1e-9)))

    def _open_stage(self) -> LiveStage | VirtualStage:
        self._check_is_open()
        with self._lock:
            if self._stage is None:
                self._stage = self._start_live_stage()
                self._cleanup.callback(self._stage.close)
            return self._stage

    def _start_live_stage(self) -> LiveStage:
        if self._server is not None:
            assert isinstance(self._server.system, Live)
            return LiveStage(self._server.system, self._seed, lambda *_: None)
        api = Api(f"{self.url}/clusters/{self.cluster}", self.token)
        api.last_seq()  # Raises here if the server refuses, and not inside an actor.
        self._process = os.getpid()
        atexit.register(self._release)
        after_system = self._cleanup.enter_context(ExitStack())
        system = self._cleanup.enter_context(Live())
        stage = LiveStage(system, self._seed, RemoteDoor(api))
        for actor in map(system.peek, system.names()):
            if isinstance(actor, RemoteCluster):
                after_system.callback(actor.join_threads)
        return stage

    def _need_process(self, what: str) -> Assembly:
        if self._server is None:
            hint = "start one with Yard() instead of Yard.connect()"
            raise InvalidRequest(f"{what} needs a cluster that runs in this program", hint=hint)
        return self._server

    def _check_is_open(self) -> None:
        if self._is_closed:
            raise SystemClosed
        if self._server is not None:
            if os.getpid() != self._process:
                raise SystemClosed(is_forked=True)
            self._server.system.refuse_in_handler("a verb of Yard")

    def _check_conditions(self) -> None:
        if self._stage is not None:
            self._stage.simulation.check()
