"""Who has sent a request."""

from ..protocol.specs import Message


class Author(Message, frozen=True, kw_only=True, gc=False):
    """Who requests something: the name of their token, or `admin` for the server's own one."""

    name: str = ""
    stacks: tuple[str, ...] | None = None
    """The only stacks of this cluster that they may change. None: they may change everything."""
    reads_all: bool = True
    """If false, the author may only see their own `stacks`."""

    def sees_values_of(self, stack: str) -> bool:
        """Check whether the author may see the variables, commands and other values of a stack's services. `stack` is
        empty for a service without one."""
        return self.stacks is None or stack in self.stacks


NOBODY = Author()
"""Raftyard itself, or somebody whom the server does not know."""
