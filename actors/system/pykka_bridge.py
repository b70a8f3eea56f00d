"""Lets Pykka's references, asks and proxies use the mailboxes of our actors. docs/decisions/pykka.md says which
internals of Pykka this needs, and why."""

import logging
from dataclasses import dataclass, field
from typing import Any

import pykka
lazy from pykka._envelope import Envelope

from ..crashes import record_crash
from .errors import AskInHandler
from .promise import Promise, failed_promise
lazy from .actor import Actor
lazy from .cell import Cell
lazy from .context import Context
lazy from .system import System

_logger = logging.getLogger("raftyard")
pykka_logger = logging.getLogger("pykka")
"""The logger for ordinary Pykka actors. It gets Pykka's own messages, because programs configure this logger, and their
tests read it."""


@dataclass(frozen=True)
class FromPykka:
    """A message from a Pykka reference or proxy."""

    message: Any
    has_caller: bool
    visits: dict[str, int] = field(default_factory=dict, compare=False, repr=False)
    """The visits by which polling is detected in virtual time; see one_clock/polling.py."""

    @property
    def is_stop(self) -> bool:
        """Whether `ActorRef.stop` has sent it."""
        return isinstance(self.message, pykka.messages._ActorStop)

    def handle(self, name: str, actor: Actor) -> Any:
        """Do what a proxy asks for, or call `on_receive`. As in Pykka, an exception goes to the caller, and only
        crashes the actor if nobody waits for the answer."""
        try:
            return actor._handle_receive(self.message)
        except Exception as error:
            if not self.has_caller:
                raise
            return error_for_caller(name, actor, error)


def error_for_caller(name: str, actor: Actor, error: Exception) -> Promise:
    """Make the answer to a request whose handler has raised an exception."""
    if type(error) is AskInHandler:
        # The same code works in Pykka, so its author has no reason to look at the future.
        _logger.error("a handler cannot wait name=%s", name, exc_info=error)
        record_crash(name, error)
    elif actor._pykka_actor is not None:
        pykka_logger.info("Exception returned from %s to caller:", actor._pykka_actor, exc_info=error)
    else:
        _logger.info("exception returned to the caller name=%s", name, exc_info=error)
    return failed_promise(error)


def handles_own_failures(plain: pykka.Actor) -> bool:
    """Check whether an ordinary Pykka actor overrides the method that logs an exception and stops the actor."""
    return type(plain)._handle_failure is not pykka.Actor._handle_failure


def log_failure(plain: pykka.Actor, error: BaseException) -> None:
    """Log an exception of an ordinary Pykka actor that no caller receives."""
    if not handles_own_failures(plain):
        pykka_logger.error("Unhandled exception in %s:", plain, exc_info=error)


class Reply(pykka.ThreadingFuture[Any]):
    """A Pykka future whose `get` waits on the system's clock."""

    _awaited: tuple[System, Promise, Cell | None] | None = None

    def follow(self, system: System, promise: Promise, answerer: Cell | None) -> None:
        """Resolve with the result of `promise`. Pykka creates futures without arguments, so this is set later."""
        self._awaited = system, promise, answerer
        promise.on_settled(self._settle)

    def get(self, *, timeout: float | None = None) -> Any:
        """The answer. Raises pykka.Timeout after `timeout` seconds on the system's clock."""
        if self._awaited is not None:
            system, promise, answerer = self._awaited
            system.await_promise(promise, timeout, answerer)
        return super().get(timeout=timeout)

    @property
    def is_answer(self) -> bool:
        """Whether an actor resolves it. Pykka also uses this class for the results of `map` and the like."""
        return self._awaited is not None

    def _settle(self, promise: Promise) -> None:
        if promise.error is None:
            self.set(promise.value)
        else:
            self.set_exception((type(promise.error), promise.error, promise.error.__traceback__))


class Inbox:
    """Accepts Pykka's envelopes. Our own messages do not use this."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def put(self, envelope: Envelope[Any], /) -> None:
        """Queue the message as a request. After a `tell`, nobody waits for the answer."""
        context, promise = self._context, Promise()
        if isinstance(envelope.reply_to, Reply):
            envelope.reply_to.follow(context.system, promise, context.cell)
        if context.is_current:
            message = FromPykka(envelope.message, has_caller=envelope.reply_to is not None)
            context.system.post_request(context.cell, message, promise)
        else:
            promise.fail(pykka.ActorDeadError(f"{context.name} has ended"))

    def get(self) -> Envelope[Any]:
        """Never used, because the system reads the mailbox."""
        raise NotImplementedError("the system takes messages out of a mailbox, not the inbox")

    def empty(self) -> bool:
        """Whether no message is waiting."""
        return self._context.depth == 0


class Stopped:
    """The part of threading.Event that Pykka's references use. A real Event would take 1 KiB per actor."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def is_set(self) -> bool:
        """Whether the incarnation has ended."""
        return not self._context.is_current
