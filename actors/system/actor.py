"""The base class of Raftyard's actors, and of the actors that its users write."""

from typing import Any, ClassVar, Literal, NoReturn, Self

import pykka

from .pykka_bridge import Inbox, Reply, Stopped
lazy from .context import Context


class Actor(pykka.Actor):
    """A mailbox and a handler. Messages are handled one at a time, so a handler needs no locks.

    A subclass overrides `on_receive`, and only uses `self.context` for time, randomness, messages, timers and other
    actors. The same class then works live and in virtual time. An exception in a handler is a crash: the system logs
    it, and restarts the actor with the same arguments and an empty mailbox.

    Start an actor with `spawn` of the system or of a context. `self.context` is available from `on_start` on, not in
    `__init__`.
    """

    mailbox_capacity: ClassVar[int] = 10_000
    """The maximum number of waiting messages. Further ones from other actors are dropped and counted, and `ask`
    raises MailboxFull."""

    overflow: ClassVar[Literal["drop_new", "drop_old"]] = "drop_new"
    """Which message is dropped when the mailbox is full."""

    dedicated_thread: ClassVar[bool] = False
    """On the live clock, the actor has its own thread, because it blocks (disk, engine, socket)."""

    may_block: ClassVar[bool] = False
    """Whether a handler occasionally takes long, but so rarely that a dedicated thread would cost more than it helps.
    On the live clock, the other actors then soon continue on an additional thread."""

    is_urgent: ClassVar[bool] = False
    """On the live clock, the actor runs before all others that wait for a shared thread. Use this for only a few
    actors."""

    borrows_threads: ClassVar[bool] = False
    """Whether `System.send_and_run` may run the actor in the sender's thread. Its handlers must never block."""

    may_be_abandoned: ClassVar[bool] = False
    """Whether a live system that is closing waits only briefly for this actor's running handler, because the handler
    depends on a program that may never answer. Requires `dedicated_thread`."""

    context: Context
    _pykka_actor: pykka.Actor | None = None
    """The ordinary Pykka actor that this actor hosts, if any."""

    def __init__(self) -> None:
        """Does nothing and need not be called. The system sets all attributes of the actor after `__init__`.

        Pykka's own `__init__` is not called on purpose, because it creates a random ID and an event for every actor.
        """

    def on_start(self) -> None:
        """Called once before the first message, like a handler."""

    def on_stop(self) -> None:
        """Called after the last message when the actor stops. After a crash, `on_failure` is called instead."""

    def on_receive(self, message: Any) -> Any:
        """Handle a message. The return value answers an `ask`. If it is a Promise, the answer follows when that is
        resolved."""
        self.context.log.warning("unexpected message type=%s", type(message).__name__)

    def intake(self, message: Any) -> bool:
        """Optional: examine a message while it is being sent, before it is queued. True: it was handled and is not
        queued.

        This runs in the sender's thread, possibly before `on_start`, but never at the same time as this actor's
        handlers. It must be fast and must not block. Messages through `deliver` or `ask` are not examined.
        """
        return False

    def statistics(self) -> dict[str, int | float | str]:
        """Return this actor's own counters. The system adds the counters that every actor has."""
        return {}

    # The rest makes this a pykka.Actor, so that references, proxies and futures work: see pykka_bridge.py.

    @classmethod
    def start(cls, *args: Any, **kwargs: Any) -> NoReturn:
        """Not supported, because an actor needs a system and a name."""
        raise TypeError(f"start {cls.__name__} with spawn: system.spawn({cls.__name__}, 'a name', ...)")

    def stop(self) -> None:
        """Stop this actor after the current message."""
        self.context.stop()

    @property
    def actor_urn(self) -> str:  # type: ignore[override]
        """The actor's name, which is reproducible, unlike Pykka's random IDs."""
        return self.context.name

    @property
    def actor_inbox(self) -> Inbox:  # type: ignore[override]
        """The queue for messages from Pykka's references."""
        return self._create_actor_inbox()

    @property
    def actor_stopped(self) -> Stopped:  # type: ignore[override]
        """Whether this incarnation has ended, as an object that Pykka's references accept."""
        return Stopped(self.context)

    @property
    def actor_ref(self) -> pykka.ActorRef[Self]:
        """A Pykka reference to this incarnation. After a restart, a new one is needed, so names are preferable."""
        return pykka.ActorRef(self)

    def _create_actor_inbox(self) -> Inbox:  # type: ignore[override]
        return Inbox(self.context)

    @staticmethod
    def _create_future() -> Reply:
        return Reply()

    def _start_actor_loop(self) -> None:
        raise TypeError("an actor runs in its system, not in a loop of its own")
