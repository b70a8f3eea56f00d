"""Where a replica is reached."""

from ...messages import Message


class Backend(Message, frozen=True, kw_only=True, order=True, gc=False):
    """The address of a replica, as seen from this machine."""

    host: str
    port: int
    proxy_protocol: bool = False
    """Whether it expects the client's address in the PROXY protocol, version 1."""
