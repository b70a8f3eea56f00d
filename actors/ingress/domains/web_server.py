"""The web server in front of services with domains: what it serves, and its interface.

It accepts HTTP and HTTPS, and forwards requests to published ports, behind which the proxy selects healthy replicas.
Changes of replicas therefore do not concern it.
"""

from collections.abc import Callable, Mapping
from typing import Protocol

import msgspec

from ...state.specs.service import Domain
from ...storage.simulated_disk import SimulatedDisk
from ..simulated_daemon import SimulatedDaemon
from .readiness import Readiness


class Route(msgspec.Struct, frozen=True, kw_only=True, order=True):
    """Requests for a domain, or for a path of it, go to this address. Port 0: nothing answers there yet."""

    domain: str
    path: str
    host: str
    port: int
    settings: Domain | None = None
    is_strict: bool = False
    """Whether requests must be spelled so that no replica can mistake them for requests to another route."""
    owner: str = ""
    """The route's service, as `requests/haproxy_log.py` encodes it for the request log."""


class WebServerAway(Exception):
    """The web server cannot serve. The message says why, and what to do. `lacks` is a program that has to be
    installed."""

    def __init__(self, reason: str, lacks: str = "") -> None:
        super().__init__(reason)
        self.lacks = lacks


class WebServerBroken(WebServerAway):
    """The web server itself has failed, rather than lacking something that the user has to provide."""


class WebServer(Protocol):
    """The interface of a web server. All methods block, so they are called from a separate thread. They raise
    WebServerAway, and OSError if the disk takes no writes. Even then, `serve` leaves no route open without its new
    guard."""

    report_fault: Callable[[str], None]
    """Set by the owner, and called repeatedly while a method waits for a web server that does not answer."""

    def served(self) -> tuple[Route, ...]:
        """Return the routes of the last `serve`, also if that was before a restart of this program."""
        ...

    def serve(self, routes: tuple[Route, ...], certificates: Mapping[str, str]) -> Mapping[str, str]:
        """Serve exactly these routes, with these certificates by domain, each with its chain and key as PEM. Without
        routes, the web server ends. Returns why it has refused certificates, by domain; the others are served."""
        ...

    def readiness(self) -> Readiness:
        """Return the health URL's last configured answer, even if it was set before a restart of this program. This
        call is cheap."""
        ...

    def set_readiness(self, readiness: Readiness) -> None:
        """Change what the health URL answers."""
        ...

    def is_running(self) -> bool:
        """Whether the process that the last `serve` has found still exists. Much cheaper than asking it."""
        ...

    def publish_authority(self, certificate: str) -> None:
        """Store the certificate of the cluster's own authority where users find it."""
        ...

    def close(self) -> None:
        """Detach from the web server, because this program is ending. It keeps running, unless there is no data
        directory."""
        ...


class SimulatedWebServer(SimulatedDaemon):
    """A web server in memory, which shows what visitors would be served."""

    def __init__(self, *routes: Route, disk: SimulatedDisk | None = None) -> None:
        super().__init__("the simulated web server")
        self._disk = disk or SimulatedDisk()
        self.routes = routes
        self.certificates: Mapping[str, str] = {}
        self._readiness = Readiness()

    def served(self) -> tuple[Route, ...]:
        return () if self._find_fault() else self.routes

    def serve(self, routes: tuple[Route, ...], certificates: Mapping[str, str]) -> Mapping[str, str]:
        if not routes:
            self.kill()
        elif fault := self._find_fault():
            raise WebServerBroken(fault)
        elif routes != self.routes and (error := self._disk.write_error) is not None:
            # Like HAProxy, it can change addresses and remove routes without a new configuration.
            known = [(route.domain, route.path, route.settings, route.is_strict) for route in self.routes]
            self.routes = tuple(
                [route for route in routes if (route.domain, route.path, route.settings, route.is_strict) in known]
            )
            raise error
        self.routes = routes
        self.certificates = certificates
        return {}

    def readiness(self) -> Readiness:
        return self._readiness

    def set_readiness(self, readiness: Readiness) -> None:
        self._readiness = readiness

    def is_running(self) -> bool:
        return bool(self.routes) and not self.is_away

    def publish_authority(self, certificate: str) -> None:
        """See WebServer.publish_authority."""

    def close(self) -> None:
        """See WebServer.close."""

    def kill(self) -> None:
        super().kill()
        self.routes = ()
        self.certificates = {}
        self._readiness = Readiness()
