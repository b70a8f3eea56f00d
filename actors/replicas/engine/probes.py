"""Health checks from outside a replica, by HTTP request or TCP connection. They are the same for all engines."""

from __future__ import annotations

import http.client
import socket
import time

from ...runtimes.interface import ObservedReplica
from ...state.specs.containers import Healthcheck

_BODY_SHOWN = 200


def probe(seen: ObservedReplica, check: Healthcheck) -> str:
    """Run an `http` or `tcp` check once. Returns an empty string if it passed, otherwise the problem. Blocks up to
    the timeout."""
    port, path = _where(seen, check)
    if port is None:
        return "the check names no port, and the replica publishes none"
    address = dict(seen.ports).get(port, port)
    what = f"GET {path} on port {port}" if check.http else f"a connection to port {port}"
    try:
        if not check.http:
            socket.create_connection((seen.address, address), check.timeout_s).close()
            return ""
        return _get(seen.address, address, path, check.timeout_s)
    except TimeoutError:
        return f"{what} timed out after {check.timeout_s:g} s"
    except (OSError, http.client.HTTPException) as error:
        return f"{what} failed: {getattr(error, 'strerror', None) or error or type(error).__name__}"


def _where(seen: ObservedReplica, check: Healthcheck) -> tuple[int | None, str]:
    """The port in the replica, and the path: `:8080/healthz`, or `/healthz` on the first published port."""
    if not check.http:
        return check.tcp, ""
    port, slash, path = check.http.partition("/")
    if port.startswith(":"):
        return int(port[1:]), slash + path or "/"
    return next((inside for inside, _ in seen.ports), None), "/" + check.http.lstrip("/")


def _get(host: str, port: int, path: str, timeout_s: float) -> str:
    connection = http.client.HTTPConnection(host, port, timeout=timeout_s)
    end_s = time.monotonic() + timeout_s
    try:
        connection.request("GET", path, headers={"User-Agent": "raftyard-healthcheck", "Connection": "close"})
        response = connection.getresponse()
        if 200 <= response.status < 400:
            return ""
        if connection.sock is not None:
            connection.sock.settimeout(max(end_s - time.monotonic(), 0.01))
        body = response.read(_BODY_SHOWN).decode(errors="replace").strip()
        return f"GET {path} answered {response.status} {response.reason}" + (f": {body}" if body else "")
    finally:
        connection.close()
