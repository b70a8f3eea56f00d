"""A line of the request log, as REST describes it and `Client` returns it."""

from typing import TypedDict


class RequestLine(TypedDict):
    """A request to a domain. Text has only printable ASCII, other bytes are percent-encoded, and `-` is unknown."""

    time: str
    """When it ended, in UTC."""
    name: str
    """The name of the replica that handled the request, or else of its service."""
    text: str
    """The fields from `visitor` to `size_bytes` in one line."""
    visitor: str
    domain: str
    method: str
    path: str
    """Without the query string."""
    status: int
    """499 if the visitor has left before the answer began, and 502 if the replica has broken it off."""
    duration_ms: int
    size_bytes: int
    """The size of the answer, with its headers."""
    stack: str | None
    service: str | None
    replica: str | None
    host: str | None
    """The host that received the request."""
    forwarded_to: str | None
    """The host that the request was forwarded to, if the replica itself is not known."""
