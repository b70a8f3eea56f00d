"""A cell contains everything that the system knows about one name. Its actor may be replaced, but the cell remains
until the end."""

from collections import deque
from collections.abc import Callable
from enum import Enum
from queue import SimpleQueue
from threading import Lock, RLock
from typing import Any, Literal

from .messages import Restart
from .promise import Promise
lazy from .actor import Actor
lazy from .context import Context, Timer
lazy from .stack import Stack


class Control(Enum):
    """Control messages of the system."""

    START = "start"
    STOP = "stop"
    CRASH = "crash"  # the message is the error
    WIND_DOWN = "wind down"  # a child has ended: continue with the stop or restart that waits for it
    RESTART = "restart"
    OFFER = "offer"  # an ordinary message that `intake` has not examined yet
    PAUSE = "pause"  # from now on, keep messages instead of handling them
    RESUME = "resume"  # handle the kept messages in order, before those in the mailbox


class State(Enum):
    """The state of a cell. Only a running one accepts ordinary messages."""

    RUNNING = "running"
    STOPPING = "stopping"
    RESTARTING = "restarting"
    ENDING = "ending"  # like stopping, but without an actor that could be notified
    ENDED = "ended"


WINDING_DOWN = (State.STOPPING, State.RESTARTING, State.ENDING)


# The sender: a name, None for code outside of actors, or while tracing (name, number of the message being handled).
type Origin = str | tuple[str, int] | None
# Marks special messages: the promise of an `ask`, a timer, or a control message.
type Via = Promise | Timer | Control | None
# message, sender, the event that led to it, its special marker. A tuple, because one is created for every message.
type Item = tuple[Any, Origin, int | None, Via]

REFUSE = -1  # For `bound`: nothing fits, even if the mailbox is empty.


class Cell:
    """A name with its actor, its mailbox, its position in the tree, and its counters."""

    __slots__ = (
        "actor",
        "args",
        "bound",
        "capacity",
        "children",
        "cls",
        "context",
        "crash_times",
        "crashes",
        "dropped",
        "end",
        "gate",
        "handled",
        "has_intake",
        "has_started",
        "held",
        "incarnation",
        "intake",
        "kwargs",
        "lock",
        "mailbox",
        "marks",
        "name",
        "number",
        "open_asks",
        "parent",
        "receive",
        "restart",
        "runq",
        "slow",
        "stack",
        "state",
        "watchers",
        "watching",
    )

    actor: Actor
    context: Context
    receive: Callable[[Any], Any]
    intake: Callable[[Any], bool] | None  # only for classes that override it, while the actor is running
    lock: RLock | None  # live, with intake: held while the actor's code is running
    gate: Any  # live: a lock that is held while the cell is queued for a thread or running on one
    runq: SimpleQueue[Cell | None] | None  # live: the queue in which the cell waits for a thread

    def __init__(
        self,
        name: str,
        number: int,
        cls: type[Actor],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        restart: Restart,
        parent: Cell | None,
        has_intake: bool,
    ) -> None:
        self.name = name
        self.number = number
        self.cls = cls
        self.args = args
        self.kwargs = kwargs
        self.restart = restart
        self.parent = parent
        self.children: dict[str, Cell] | None = None  # in the order of their start
        self.watchers: dict[str, None] | None = None  # names, in the order in which they started to watch
        self.watching: dict[str, None] | None = None  # the names that this actor watches
        self.open_asks: dict[Promise, None] | None = None  # requests whose promises are not resolved yet
        self.mailbox: deque[Item] = deque()
        self.capacity = cls.mailbox_capacity
        self.bound = REFUSE
        self.state = State.RESTARTING
        self.end: Literal["stopped", "gave-up"] = "stopped"
        self.incarnation = 0
        self.crash_times: tuple[int, ...] = ()
        self.has_started = False  # whether on_start of this incarnation succeeded
        self.handled = 0
        self.dropped = 0
        self.crashes = 0
        self.slow = 0
        self.held: list[Item] | None = None  # the messages that arrived during a pause
        self.has_intake = has_intake
        self.intake = None
        self.lock = None
        self.marks: dict[type, bytes] = {}  # virtual: what each class of messages adds to the digest
        self.stack: Stack | None = None  # virtual: where the handlers of an ordinary Pykka actor run
        self.gate = Lock()
        self.runq = None

    @property
    def refuses(self) -> bool:
        """Whether the mailbox rejects all messages. A paused actor's mailbox still accepts them."""
        return self.state is not State.RUNNING

    @property
    def waiting(self) -> int:
        """The number of messages in the mailbox, including the messages that are buffered during a pause."""
        # The mailbox first: a message that is moved in between is counted twice rather than not at all.
        in_mailbox = len(self.mailbox)
        held = self.held
        return in_mailbox if held is None else in_mailbox + len(held)
