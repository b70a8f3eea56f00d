"""The exceptions of the actor system.

ActorError
├── NameTaken       spawn: another actor has this name
├── NoSuchActor     ask, stop, spawn under a parent: no actor has this name
├── MailboxFull     ask: too many messages are waiting
├── AskTimeout      ask: no answer in time (also a TimeoutError)
├── ActorCrashed    ask: the actor crashed before it answered
├── AskInHandler    waiting inside a handler: a bug in the program, on both clocks
│   └── Deadlock    Pykka actors wait for each other in virtual time
└── SystemClosed    the system has been closed
"""

from ..errors import RaftyardError

BLOCKING = "blocking on a future, as in get(), ask() or stop(),"


class ActorError(RaftyardError):
    """The base class of all exceptions that the actor system raises on purpose."""


class OnPurpose(ActorError):
    """The error with which `crash` and `kill` end an actor."""


class NameTaken(ActorError):
    """Another running actor has this name."""

    def __init__(self, name: str) -> None:
        super().__init__(f"an actor named {name!r} is running already; stop it first or choose another name")
        self.name = name


class NoSuchActor(ActorError):
    """No actor has this name: it was never started, was stopped, or was given up after crashes. With `was_handled`,
    the actor handled the request, but ended before it answered."""

    def __init__(
        self, name: str, why: str = "it was never started, or it has ended", *, was_handled: bool = False
    ) -> None:
        super().__init__(f"there is no actor named {name!r}; {why}")
        self.name = name
        self.was_handled = was_handled


class MailboxFull(ActorError):
    """The actor has too many waiting messages. Try again later."""

    def __init__(self, name: str, capacity: int) -> None:
        super().__init__(f"{name!r} has {capacity} messages waiting, which is the maximum; try again in a moment")
        self.name = name
        self.capacity = capacity


class AskTimeout(ActorError, TimeoutError):
    """There was no answer in time. The message may still be handled."""


class ActorCrashed(ActorError):
    """The actor crashed before it answered. The log contains the traceback."""

    def __init__(self, name: str, error: BaseException | None = None) -> None:
        detail = f": {type(error).__name__}: {error}" if error is not None else ""
        super().__init__(f"{name!r} crashed before it answered{detail}; its traceback is in the log")
        self.name = name
        self.error = error


class AskInHandler(ActorError):
    """Waiting inside a handler would block the actor. Send a message and handle its answer instead."""

    def __init__(self, doing: str) -> None:
        super().__init__(
            f"{doing} inside a handler would make the actor wait for others; "
            "send a message, and handle the answer as another message"
        )


class Deadlock(AskInHandler):
    """In virtual time, a wait can never end. The message says who waits for whom."""

    def __init__(self, what: str, hint: str | None = None) -> None:
        hint = hint or "give one of the waits a timeout, or send a message without waiting for its answer"
        ActorError.__init__(self, f"a deadlock: {what}", hint=hint)


class Interrupted(BaseException):
    """Ends a waiting handler, whose actor has been crashed with `fault`, or whose system is closing."""

    def __init__(self, fault: BaseException | None) -> None:
        super().__init__(fault or "the system is closing")
        self.fault = fault


class SystemClosed(ActorError):
    """The system has been closed and accepts no more actors or requests. With `is_forked`, the system is still running,
    but in the process from which this one was forked."""

    def __init__(self, *, is_forked: bool = False) -> None:
        self.is_forked = is_forked
        if is_forked:
            super().__init__(
                "this process was forked from the one in which the actor system runs, and has none of its threads",
                hint="start the system, and open groups and clusters, after the fork and in one process only; or let "
                "the workers connect to the process that has them, with Yard.connect or ReplicatedClient",
            )
        else:
            super().__init__("this actor system has been closed; start another one")
