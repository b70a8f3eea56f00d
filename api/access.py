"""Describes who sends a request, and what they may do. The Guard identifies the caller, and rights.py decides on that
basis."""

from collections.abc import Callable, Iterable
from contextvars import ContextVar
from secrets import token_urlsafe
from typing import Literal, NamedTuple, Protocol
lazy from wsgiref.types import WSGIEnvironment

PREFIX = "raftyard_"
"""The prefix of named tokens, which lets secret scanners recognise them."""
DEPLOY = "deploy:"
KEY = "raftyard.caller"
"""The key of the Caller in a request's WSGI environ."""
ADMIN = "admin"
"""The name of whoever has the server's own token."""

Need = Literal["nothing", "read", "own-read", "own-deploy", "own-part", "own-requests", "own-exec", "exec", "admin"]
"""The permission that a route requires.

nothing: no token, because the Guard requires none for these paths (security.py). own-read, own-deploy: the right to
read or change the stack or service in the path; the right to deploy that stack is also enough. own-part: the answer is
limited to the stacks that the caller may see. own-exec: the rights to deploy the stack of the service in the path, and
to run commands. exec: the right to run commands, either in all replicas or only in the caller's stacks, which the
cluster checks. own-requests: the right to deploy a stack; the answer then only contains requests to that stack.
"""


class KnownToken(Protocol):
    """A valid token of the cluster."""

    @property
    def name(self) -> str: ...
    @property
    def rights(self) -> tuple[str, ...]: ...


class Tokens(Protocol):
    """The tokens of the cluster. Can be used by any thread."""

    def find(self, token: str) -> KnownToken | None:
        """Look up a token. None if it is not valid. Raises RaftyardError if that is not known yet."""

    def proof_keys(self) -> Iterable[str]:
        """The keys of all valid tokens (certificate_proof.key_of). Raises RaftyardError if they are not known yet."""


class Caller(NamedTuple):
    """The person or program that sends a request. `rights` come from a token: `read`, `admin`, `exec`,
    `deploy:STACK` and `deploy:CLUSTER/STACK`."""

    name: str = ""
    rights: frozenset[str] = frozenset()
    is_owner: bool = False
    """Whether the caller has the server's own token, or the server requires none. Such a caller may do everything."""
    is_valid: Callable[[], bool] = lambda: True
    """Checks whether the caller's token is still valid, for streaming responses."""

    @property
    def is_admin(self) -> bool:
        return self.is_owner or "admin" in self.rights

    def stacks_in(self, cluster: str) -> tuple[str, ...] | None:
        """Return the stacks of a cluster that the caller may change, or None if the caller may change everything."""
        if self.is_admin:
            return None
        named = [right.removeprefix(DEPLOY) for right in sorted(self.rights) if right.startswith(DEPLOY)]
        places = [(name if "/" in name else f"0/{name}").partition("/") for name in named]
        return tuple([stack for place, _, stack in places if place == cluster])

    @property
    def reads_all(self) -> bool:
        return self.is_admin or "read" in self.rights

    @property
    def commands_all(self) -> bool:
        """Whether the caller may run commands in all replicas, and not just in the stacks that they deploy."""
        deploys = any(right.startswith(DEPLOY) for right in self.rights)
        return self.is_admin or ("exec" in self.rights and (self.reads_all or not deploys))


CURRENT: ContextVar[Caller | None] = ContextVar("caller", default=None)
"""Who has sent the request that this thread answers. The implementation of `interface.Clusters` adds this to messages,
so that no operation can forget it."""


def new_token() -> str:
    """A random token."""
    return f"{PREFIX}{token_urlsafe(32)}"


def caller_of(environ: WSGIEnvironment) -> Caller:
    """Return the caller whom the Guard has identified. Without one, nothing is allowed."""
    caller = environ.get(KEY)
    return caller if isinstance(caller, Caller) else Caller()
