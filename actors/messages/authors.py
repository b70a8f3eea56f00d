"""Who has sent a request."""

from ..protocol.specs import Message


class Author(Message, frozen=True, kw_only=True, gc=False):
    """Who requests something: the name of their token, or `admin` for the server's own one."""

    name: str = ""
    stacks: tuple[str, ...] | None = None
    """The only stacks of this cluster that they may change. None: they may change everything."""
    reads_all: bool = True
    """If false, the author may only see their own `stacks`."""


NOBODY = Author()
"""Raftyard itself, or somebody whom the server does not know."""
