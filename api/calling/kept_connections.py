"""Persistent connections to a server, for clients that send a request for every keystroke."""

import ssl
import threading
from http.client import HTTPConnection, HTTPException, HTTPResponse

from .exchange import HttpRequest, connection_for, exchange


class KeptConnections:
    """Keeps one connection for each thread. The server may close it at any time, so every request may be sent twice."""

    def __init__(self) -> None:
        self._own = threading.local()

    def send(self, request: HttpRequest, timeout_s: float | None, context: ssl.SSLContext | None) -> HTTPResponse:
        """Send a request on this thread's connection, and again on a new connection if that fails. Raises
        HTTPException, OSError."""
        kept: HTTPConnection | None = getattr(self._own, "connection", None)
        if kept is not None and kept.sock is not None:
            try:
                kept.sock.settimeout(timeout_s)
                return exchange(kept, request)
            except HTTPException, OSError:
                kept.close()
        self._own.connection = kept = connection_for(request, timeout_s, context)
        return exchange(kept, request)
