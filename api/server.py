"""One web server for many ports: an event loop, a thread pool, and ports that open and close while requests are
processed.

    server = Server(app, "127.0.0.1")
    server.start()
    server.open(8000)                                   # raises PortInUse
    server.open(8001, NodePort("0", "localhost:8001"))  # requests on this port have this tag in their environ
    server.close(8001)
    server.stop(grace_s=5)

Waitress gives each server its own loop and pool, about a dozen threads per port. Here, all listeners share one loop
and one pool, so 200 ports need 200 sockets and no threads. This needs internals of waitress, which
docs/decisions/waitress.md lists. A failed bind leaves an incomplete listener in its map, which ends the loop.
Therefore, sockets are bound here.
"""

import errno
import socket
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any
lazy from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from waitress.server import TcpWSGIServer  # type: ignore[import-untyped]

from raftyard.actors.portable.sockets import allow_quick_restart, open_file_limit
from raftyard.actors.real_time import monotonic

from .errors import Conflict, PortInUse
from .listening.connection import Channel, with_streams
from .listening.deferred import Deadlines
from .listening.environ import TAG
from .listening.event_loop import Loop
from .listening.thread_pool import Pool
lazy from .listening.encrypted_connection import EncryptableChannel, ServerCertificate

MAX_BODY_BYTES = 1 << 20
MAX_HEADER_BYTES = 32 << 10
# Waitress counts the listeners as connections.
MAX_CONNECTIONS = 20_000
# Open files that connections leave for the rest of the program: databases, logs, engines.
OTHER_FILES = 256
# When there are too many connections, any that has been idle for this long is closed.
SPARE_IDLE_S = 5
BACKLOG = 1024
IDLE_TIMEOUT_S = 60
KEEPALIVE = {"TCP_KEEPIDLE": 60, "TCP_KEEPINTVL": 15, "TCP_KEEPCNT": 4}
POLL_INTERVAL_S = 0.005
# Even after the grace period, idle threads get this long to notice the end.
IDLE_THREADS_END_S = 0.1
# How long an answer that no longer waits for anything may take.
RELEASED_S = 1.0


class Server:
    """Serves `app`, a WSGI application, on any number of ports of an IP address. Can be used by any thread. With a
    `certificate`, all of them answer HTTPS as well."""

    def __init__(
        self,
        app: WSGIApplication,
        host: str = "127.0.0.1",
        threads: int = 8,
        certificate: ServerCertificate | None = None,
        *,
        join_app: Callable[[float], None] | None = None,
    ) -> None:
        self.host = host
        self._join_app = join_app
        """Waits at most this many seconds for the application's own threads, once all connections are closed."""
        self._certificate = certificate
        self.app = app
        self._threads = threads
        self._settings = _settings()
        self._loop = Loop()
        self._listeners: dict[int, _Listener] = {}
        self._lock = threading.Lock()
        self._pool = Pool()
        self._deadlines = Deadlines()
        # The two steps of stopping: no more ports are opened, and then the loop ends.
        self._is_closed = False
        self._has_ended = False
        self._loop_thread = threading.Thread(target=self._run, name="raftyard-http", daemon=True)

    def start(self) -> None:
        """Start to respond. Ports can be opened before; their clients wait."""
        self._pool.start(self._threads)
        # Another thread may be opening a port. The loop must not see an incomplete listener.
        with self._lock:
            self._loop_thread.start()

    def open(self, port: int, tag: object = None) -> int:
        """Open `port`, or a free one for 0, and return it. Its requests have `tag` in environ[TAG].

        Raises PortInUse, also if this server has opened it, and Conflict if the system refuses for another reason.
        """
        if self._is_closed:
            raise RuntimeError("the server has been stopped; create a new one")
        sock = _bound_socket(self.host, port)
        actual_port = int(sock.getsockname()[1])
        listener = self._in_loop(lambda: self._listen(sock, tag))
        with self._lock:
            self._listeners[actual_port] = listener
        return actual_port

    def close(self, port: int) -> None:
        """Close a port. Requests in progress are completed, and idle connections are closed."""
        with self._lock:
            listener = self._listeners.pop(port, None)
        if listener is not None:
            self._in_loop(listener.drain)

    def ports(self) -> tuple[int, ...]:
        """The ports that are open, in order."""
        with self._lock:
            return tuple(sorted(self._listeners))

    def stop(self, grace_s: float = 5.0, release: Callable[[], None] | None = None) -> None:
        """Close all ports, wait at most `grace_s` for requests in progress, and end the threads. Can be called again.

        `release` is called if some requests take longer: it ends what they wait for, so that they are answered.
        """
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
        for port in self.ports():
            self.close(port)
        deadline = self._wait_for_answers(grace_s)
        if release is not None and self._open_channels():
            release()
            deadline = self._wait_for_answers(RELEASED_S)
        self._end(max(0.0, deadline - monotonic()))

    def _wait_for_answers(self, within_s: float) -> float:
        """Wait up to `within_s` seconds for all connections to close. Returns the deadline of this wait."""
        deadline = monotonic() + within_s
        while self._open_channels() and monotonic() < deadline:
            time.sleep(POLL_INTERVAL_S)
        return deadline

    def _end(self, grace_s: float) -> None:
        with self._lock:
            is_running = self._loop_thread.ident is not None
            self._has_ended = True
        if is_running:
            self._pool.shutdown(timeout=max(grace_s, IDLE_THREADS_END_S))
            self._loop.call(lambda: None)
            self._loop_thread.join()
        for thing in tuple(self._loop.values()):
            if isinstance(thing, Channel):
                # Unlike close, this wakes a worker that waits until it can write.
                thing.handle_close()
            else:
                thing.close()
        self._loop.close()
        if self._join_app is not None:
            self._join_app(IDLE_THREADS_END_S)

    def _run(self) -> None:
        while not self._has_ended:
            self._loop.turn()
            self._deadlines.ring()
        self._loop.make_calls()

    def _listen(self, sock: socket.socket, tag: object) -> _Listener:
        app = self._tagged(tag)
        return _Listener(app, self._loop, sock, self._pool, self._settings, self._deadlines, self._certificate)

    def _tagged(self, tag: object) -> WSGIApplication:
        app = with_streams(self.app)

        def tagged(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
            environ[TAG] = tag
            return app(environ, start_response)

        return tagged

    def _in_loop[T](self, work: Callable[[], T]) -> T:
        """Call `work` on the loop's thread, which owns the map, and return its result or raise its exception."""
        with self._lock:
            if self._loop_thread.ident is None or self._has_ended:
                return work()
            done: Future[T] = Future()
            self._loop.call(lambda: _settle(done, work))
        return done.result()

    def _open_channels(self) -> int:
        return self._in_loop(lambda: sum(isinstance(thing, Channel) for thing in self._loop.values()))


class _Listener(TcpWSGIServer):  # type: ignore[misc]
    """A port, which accepts connections for the shared loop and passes requests to the shared pool."""

    is_draining = False

    def __init__(
        self,
        app: WSGIApplication,
        loop: Loop,
        sock: socket.socket,
        pool: Pool,
        settings: dict[str, Any],
        deadlines: Deadlines,
        certificate: ServerCertificate | None,
    ) -> None:
        where = (sock.family, sock.type, sock.proto, sock.getsockname())
        super().__init__(app, loop, _sock=sock, dispatcher=pool, sockinfo=where, bind_socket=False, **settings)
        self.trigger.close()
        self.loop = loop
        self.deadlines = deadlines
        self.certificate = certificate
        self.channel_class = Channel if certificate is None else EncryptableChannel

    def readable(self) -> bool:
        is_listening: bool = super().readable()
        if self.in_connection_overflow:
            self._close_idle(time.time() - SPARE_IDLE_S)
        return is_listening

    def maintenance(self, now: float) -> None:
        """Close connections whose clients have been silent for too long. Waitress would also close streams that have
        nothing to send, because it considers their requests complete."""
        for channel in tuple(self.active_channels.values()):
            if channel.last_activity < now - IDLE_TIMEOUT_S and channel.waits_for_client():
                channel.will_close = True

    def _close_idle(self, since: float) -> None:
        for channel in tuple(self.active_channels.values()):
            if channel.is_idle() and channel.last_activity < since:
                channel.will_close = True
                self.loop.check(channel)

    def add_task(self, task: Channel) -> None:
        """Queue a request for a worker thread. On the loop's thread, this is postponed until the loop has done its
        other work, because another thread cannot run Python code until the loop waits anyway."""
        if self.loop.is_current:
            self.loop.call(lambda: self.task_dispatcher.add_task(task))
        else:
            self.task_dispatcher.add_task(task)

    def pull_trigger(self) -> None:
        """Do nothing. Waitress calls this to wake the loop after each response, but our connections only wake it when
        needed (Loop.check)."""

    def drain(self) -> None:
        """Accept connections that the system has already established, stop listening, and let all of them finish."""
        for _ in range(BACKLOG):
            known = len(self.active_channels)
            self.handle_accept()
            if len(self.active_channels) == known:
                break
        self.is_draining = True
        self.close()
        for channel in tuple(self.active_channels.values()):
            channel.finish()


def _settle[T](done: Future[T], work: Callable[[], T]) -> None:
    try:
        done.set_result(work())
    except BaseException as error:
        done.set_exception(error)


def _bound_socket(host: str, port: int) -> socket.socket:
    sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM)
    try:
        if sock.family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)  # `::` includes all IPv4 addresses.
        allow_quick_restart(sock)
        _detect_lost_clients(sock)
        sock.bind((host, port))
        # Two sockets that do not listen yet can share a port. The second one fails when it starts to listen.
        sock.listen(BACKLOG)
    except OverflowError:
        sock.close()
        hint = "choose a port between 1024 and 65535"
        raise Conflict(f"cannot listen on {host}:{port}: invalid port", hint, port=port) from None
    except OSError as error:
        sock.close()
        if error.errno == errno.EADDRINUSE:
            raise PortInUse(host, port) from None
        hint = (
            f"{host} is not an address of this machine; use one of its own"
            if error.errno == errno.EADDRNOTAVAIL
            else "choose a port between 1024 and 65535"
        )
        raise Conflict(f"cannot listen on {host}:{port}: {error.strerror}", hint, port=port) from error
    return sock


def _detect_lost_clients(listener: socket.socket) -> None:
    """Turn on keep-alive probes, because a stream without data would never notice that its client has lost power or its
    network. Accepted connections inherit these options."""
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in KEEPALIVE.items():
        with suppress(AttributeError, OSError):  # Not all systems have all of them.
            listener.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def _most_connections() -> int:
    """Return the connection limit: the limit on open files, minus a reserve for the process's other files. Further
    clients wait until a connection closes."""
    return max(16, min(MAX_CONNECTIONS, open_file_limit() - OTHER_FILES))


def _settings() -> dict[str, Any]:
    """Return the settings for waitress, named as the arguments of `waitress.serve`. Its settings for threads and the
    timeout would have no effect here."""
    return {
        "listen": "127.0.0.1:0",
        "ident": None,
        "backlog": BACKLOG,
        # Otherwise, waitress assumes that the loop uses select(), and drops connections from file descriptor 1024 on.
        "asyncore_use_poll": True,
        "connection_limit": _most_connections(),
        "max_request_body_size": MAX_BODY_BYTES + 1,  # Waitress rejects this size as well.
        "max_request_header_size": MAX_HEADER_BYTES,
    }
