"""What can go wrong for a user of the actors, as one tree.

    RaftyardError
    ├── InvalidRequest       the request itself is invalid; `path` is the position
    ├── NotFound             nothing has that name
    │   ├── UnknownCluster   no cluster of that id
    │   ├── UnknownNode      no node of that name or address in the cluster
    │   ├── UnknownCall      no service call of that id is remembered
    │   ├── UnknownService   no service of that name
    │   └── UnknownStack     no stack of that name
    ├── NotPermitted         the token lacks a right
    ├── Conflict             the request conflicts with the current state
    │   ├── PortInUse        another program or node listens on that port
    │   ├── OutcomeUnknown   it is no longer known whether a command was applied
    │   ├── SessionExpired   the members have forgotten the session of a command
    │   └── StaleVersion     it has changed since it was read
    ├── ActorError           the actor system cannot do it: see system/errors.py
    ├── MachineRaised        the user's own machine raised it: `kind` and `text`
    ├── RolloutFailed        a change was accepted, but has failed; `causes` says why
    │   └── RolloutStuck     the failed version is still in place; also a TimedOut
    └── Unavailable          not now; `retry_after_s` says when to ask again
        ├── NoLeader         the request needs a leader, and there is none
        ├── QueueFull        the queue of service calls is full
        └── TimedOut         accepted, but not finished within the caller's time

Every message says what happened, to what, and what to do.
"""

import shlex
from collections.abc import Iterable
lazy from difflib import get_close_matches

__all__ = [
    "Conflict",
    "InvalidRequest",
    "MachineRaised",
    "NoLeader",
    "NotFound",
    "NotPermitted",
    "OutcomeUnknown",
    "PortInUse",
    "QueueFull",
    "RaftyardError",
    "RolloutFailed",
    "RolloutStuck",
    "SessionExpired",
    "StaleVersion",
    "TimedOut",
    "Unavailable",
    "UnknownCall",
    "UnknownCluster",
    "UnknownNode",
    "UnknownService",
    "UnknownStack",
]

UPGRADE_ALL_HOSTS = "upgrade all hosts"
"""The hint of the Conflict that says that a host is too old. Every release has it and clients rely on it, so it never
changes."""


class RaftyardError(Exception):
    """The base class: `str(error)` says what happened, and `hint` what to do. A traceback shows both. If the hint is
    about a request, `command` does the same on the command line."""

    def __init__(self, message: str, *, hint: str = "", command: str = "") -> None:
        super().__init__(message)
        self.hint = hint
        self.command = command
        if hint:
            self.add_note(hint)


class InvalidRequest(RaftyardError):
    """The request is wrong at `path`, a JSON path such as `$.containers[0].replicas`."""

    def __init__(self, message: str, *, path: str = "$", hint: str = "", command: str = "") -> None:
        super().__init__(message, hint=hint, command=command)
        self.path = path


class NotFound(RaftyardError):
    """Nothing has that name."""

    request_path = ""
    """In a client: the path that it has requested."""


class UnknownCluster(NotFound):
    """No cluster of that id."""


class UnknownNode(NotFound):
    """No node of that name or address in the cluster."""


class UnknownCall(NotFound):
    """No service call of that id is remembered."""


class UnknownService(NotFound):
    """No service of that name in the cluster."""


class UnknownStack(NotFound):
    """No stack of that name in the cluster."""


class NotPermitted(RaftyardError):
    """The token lacks a right."""


class Conflict(RaftyardError):
    """The request conflicts with the current state."""


class StaleVersion(Conflict):
    """The object has changed since it was read."""


class PortInUse(Conflict):
    """Another program or node already listens on `host:port`."""

    def __init__(self, host: str, port: int, *, hint: str = "") -> None:
        super().__init__(f"port {port} on {host} is in use", hint=hint or "choose another port")
        self.host = host
        self.port = port


class SessionExpired(Conflict):
    """The members have forgotten the session, so it is not known whether its command was applied before."""

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message, hint=hint or "check the state, then continue in a session with another name")


class OutcomeUnknown(Conflict):
    """The command was sent more than once, and its result is no longer known. It may have been applied."""

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message, hint=hint or "check the state before you send it again")


class MachineRaised(RaftyardError):
    """The user's own `apply` or `read` raised an exception of the class `kind` with this text."""

    def __init__(self, kind: str, text: str) -> None:
        super().__init__(f"{kind}: {text}", hint="the state machine's own result; the command counts as applied")
        self.kind = kind
        self.text = text


class Unavailable(RaftyardError):
    """Temporarily not possible. Try again after `retry_after_s` whole seconds."""

    def __init__(self, message: str, *, retry_after_s: int = 1, hint: str = "", command: str = "") -> None:
        super().__init__(message, hint=hint or f"retry in {retry_after_s} s", command=command)
        self.retry_after_s = retry_after_s


class NoLeader(Unavailable):
    """The request needs a leader, and the cluster currently has none."""


class QueueFull(Unavailable):
    """The queue of service calls is full."""


class TimedOut(Unavailable):
    """Accepted, but not completed in the caller's time. It continues."""


class RolloutFailed(RaftyardError):
    """A change was accepted, but has failed. `causes` has a word for each service or node, such as `rolled-back`."""

    causes: dict[str, str]


class RolloutStuck(RolloutFailed, TimedOut):
    """A rollout has failed, and the failed version is still in place. This is also a TimedOut, because that version
    would never become ready in time. Programs that roll back after a TimedOut therefore handle this case, too."""


def command_line(*words: str, cluster: str = "0") -> str:
    """The `command` of an error: `raftyard` with these arguments, for this cluster."""
    return shlex.join(("raftyard", *words, *(() if cluster == "0" else ("--cluster", cluster))))


def nearest_word(word: str, known: Iterable[str], min_similarity: float = 0.6) -> str:
    """Find the known word that the user probably meant, for a hint. Empty if none is similar."""
    return next(iter(get_close_matches(word[:200], tuple(known), n=1, cutoff=min_similarity)), "")


def nearest(word: str, known: Iterable[str]) -> str:
    """Suggest the most similar word, as in `; did you mean "heal"?`, or list the valid words if none is similar."""
    words = list(known)
    near = nearest_word(word, words)
    return f"; did you mean {near!r}?" if near else f"; known are {', '.join(words)}"


_KINDS: dict[str, type[RaftyardError]] = {
    kind.__name__: kind for kind in (Conflict, NoLeader, QueueFull, TimedOut, UnknownCluster, UnknownNode)
}


def as_values(error: RaftyardError) -> tuple[str, str, str]:
    """Convert an error to the form that messages carry: its class name, what happened, and what to do."""
    kind = type(error).__name__
    return (kind if kind in _KINDS else "Conflict", str(error), error.hint)


def from_values(values: tuple[str, str, str]) -> RaftyardError:
    """Rebuild an error from the result of `as_values`."""
    kind, text, hint = values
    return _KINDS[kind](text, hint=hint)
