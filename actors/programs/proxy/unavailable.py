"""Answers HTTP requests for which there is no replica, so that visitors get a page instead of a closed connection."""

import re

from .agreed import NO_REPLICA
from .domain_clients import header_naming
from .tunnel import Stream

_REQUEST = re.compile(rb"(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) [/*]")
_TEXT = b"The service is not available. Try again in a moment.\n"
_HEAD = (
    b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n"
    b"Cache-Control: no-store\r\nConnection: close\r\n%s\r\n" % (len(_TEXT), header_naming(NO_REPLICA))
)


def say_unavailable(client: Stream, question: bytes) -> None:
    """Answer with status 503 if the client has sent an HTTP request. `question` is what was read of it before."""
    try:
        # Closing a socket with unread data would reset the connection, and the answer could be lost.
        request = _REQUEST.match(question or client.recv(1 << 20))
        if request is not None:
            client.send(_HEAD if request[1] == b"HEAD" else _HEAD + _TEXT)
    except OSError:
        pass  # It has sent nothing, or has disconnected.
