"""Controls access: this machine needs no token, others need one, and web pages of other origins have no access.

The reasons for the checks (each attack worked in a real browser against a server without the check):

- Host: a page can point its own domain name to 127.0.0.1 (DNS rebinding). Only the Host header reveals this.
- Origin and Sec-Fetch-Site: a page can send forms and simple requests to localhost, but cannot hide its origin.
- Token: required from everyone who reaches an address that is not local.

The Guard also finds out who sends a request (access.py). What they may do depends on the operation (rights.py).
"""

import hmac
import ipaddress
from collections.abc import Callable, Collection, Iterable
from typing import Any
lazy from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from raftyard.actors.errors import RaftyardError

from .access import ADMIN, CURRENT, KEY, PREFIX, Caller, Tokens, caller_of
from .errors import (
    ASKS_FOR_TOKEN,
    Forbidden,
    Misdirected,
    Problem,
    Unauthorized,
    problem_of,
    token_has_ended,
)
from .formats.addresses import is_ip_address
from .formats.problems import problem_body, problem_headers, status_line
from .listening.deferred import same_caller
from .listening.environ import TAG
from .page import is_page

LOOPBACK_HOSTS = frozenset({"localhost", "127.0.0.1", "[::1]"})
SAFE_METHODS = frozenset({"GET", "HEAD", "OPTIONS"})
# Monitoring systems have no token, and learn only yes or no. The description of the API is the same on every server.
OPEN_PATHS = frozenset({"/healthz", "/readyz", "/openapi.json"})
HEADERS = [
    ("X-Content-Type-Options", "nosniff"),
    ("Referrer-Policy", "no-referrer"),
    ("Cross-Origin-Resource-Policy", "same-origin"),
    ("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'"),
    ("Cache-Control", "no-store"),
]


class UnsafeAddress(ValueError):
    """The server would be reachable from other machines without a token."""


class Guard:
    """Checks every request on every port before it is processed.

    `host` is the address that the server listens on. Unless it is a loopback address, a `token` is required, or
    UnsafeAddress is raised. `allowed_hosts` are additional names for the Host header (`raftyard.example`), and
    `allowed_origins` are web pages that may make changes (`https://raftyard.example`). `token` permits everything, and
    each of the named `tokens` permits what its rights allow.
    """

    def __init__(
        self,
        host: str = "127.0.0.1",
        token: str | None = None,
        allowed_hosts: Collection[str] = (),
        allowed_origins: Collection[str] = (),
        tokens: Tokens | None = None,
    ) -> None:
        self._is_local = is_loopback(host)
        if not self._is_local and not token:
            raise UnsafeAddress(
                f"listening on {host} allows access from other machines; set a token, or listen on 127.0.0.1"
            )
        self._token = token.encode() if token else None
        self._tokens = tokens
        self._hosts = LOOPBACK_HOSTS | {name.lower() for name in (host, *allowed_hosts)}
        self._origins = {origin.lower().rstrip("/") for origin in allowed_origins}

    @property
    def needs_token(self) -> bool:
        return self._token is not None

    def around(self, app: WSGIApplication) -> WSGIApplication:
        """Wrap `app`, which then only receives requests that pass. All responses have the security headers."""

        def guarded(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
            def start(status: str, headers: list[tuple[str, str]], *more: Any) -> Callable[[bytes], object]:
                own = {name.lower() for name, _ in headers}
                default = [header for header in HEADERS if header[0].lower() not in own]
                return start_response(status, headers + default, *more)

            try:
                self.check(environ)
            except Problem as problem:
                return refusal(problem, environ, start)
            caller = CURRENT.set(caller_of(environ))
            try:
                return app(environ, start)
            finally:
                CURRENT.reset(caller)

        return guarded

    def check(self, environ: WSGIEnvironment) -> None:
        """Check a request, and add its Caller to `environ`. Raises Misdirected, Forbidden, Unauthorized or Unavailable
        if the request is refused."""
        host = environ.get("HTTP_HOST", "")
        self._check_host(host)
        if environ["REQUEST_METHOD"] not in SAFE_METHODS:
            self._check_origin(environ, host)
        if not _is_open(environ):
            environ[KEY] = same_caller(lambda: self._caller(environ.get("HTTP_AUTHORIZATION", "")))

    def _check_host(self, host: str) -> None:
        name = _without_port(host.lower())
        # A domain name can point anywhere, but an address cannot. If others may reach the server, any address is
        # accepted.
        if name in self._hosts or (not self._is_local and is_ip_address(name.strip("[]"))):
            return
        raise Misdirected(
            f"the host name {host or '(none)'} does not belong to this server",
            f"use one of: {', '.join(sorted(self._hosts))}; or add the name to SERVER_NAMES, a setting of the server",
        )

    def _check_origin(self, environ: WSGIEnvironment, host: str) -> None:
        origin = environ.get("HTTP_ORIGIN")
        if origin is not None:
            own = f"{environ['wsgi.url_scheme']}://{host}"
            if origin.lower() != own.lower() and origin.lower() not in self._origins:
                raise Forbidden(
                    f"web pages of {origin} are not allowed to make changes", "add it to the allowed origins"
                )
        elif environ.get("HTTP_SEC_FETCH_SITE", "none") not in ("none", "same-origin"):
            raise Forbidden(
                "web pages of other origins are not allowed to make changes", "use curl, or this server's pages"
            )

    def _caller(self, authorization: str) -> Caller:
        scheme, _, token = authorization.partition(" ")
        token = token.strip() if scheme.lower() == "bearer" else ""
        if self._token is not None and hmac.compare_digest(token.encode("latin-1"), self._token):
            return Caller(ADMIN, is_owner=True)
        has_name = token.startswith(PREFIX) and self._tokens is not None
        known = self._find(token) if has_name else None
        if known is not None:
            return known
        if self._token is None and not has_name:
            return Caller(is_owner=True)
        if has_name:
            raise token_has_ended()
        hint = "send the header Authorization: Bearer TOKEN"
        raise Unauthorized("the token is missing or wrong", hint, headers=ASKS_FOR_TOKEN)

    def _find(self, token: str) -> Caller | None:
        tokens = self._tokens
        assert tokens is not None
        try:
            known = tokens.find(token)
        except RaftyardError as error:
            raise problem_of(error) from None
        if known is None:
            return None
        return Caller(known.name, frozenset(known.rights), is_valid=lambda: tokens.find(token) is not None)


def _is_open(environ: WSGIEnvironment) -> bool:
    path = environ.get("PATH_INFO", "").rstrip("/")
    return path in OPEN_PATHS or (environ.get(TAG) is None and is_page(environ))


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach a server that listens on `host`."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _without_port(host: str) -> str:
    name, colon, port = host.rpartition(":")
    return name if colon and port.isascii() and port.isdigit() else host


def refusal(problem: Problem, environ: WSGIEnvironment, start_response: Any) -> Iterable[bytes]:
    """Send the error response for a request that is refused before it reaches a resource."""
    body = problem_body(problem, environ.get("PATH_INFO", ""))
    start_response(status_line(problem.status), [*problem_headers(problem), ("Content-Length", str(len(body)))])
    return [] if environ["REQUEST_METHOD"] == "HEAD" else [body]
