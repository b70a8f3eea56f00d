"""Runs ordinary Pykka actors, such as subclasses of `pykka.ThreadingActor`, unchanged in our systems.

Each has a `PlainHost`, which is one of our actors and passes everything on. Pykka's `start` knows no system, so three
of its methods are wrapped once a program uses this. They behave as before, except in a thread that starts actors in
a system. docs/decisions/pykka.md has the reasons.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, lru_cache, wraps
from random import Random
from threading import Lock, Semaphore, local
from types import TracebackType
from typing import Any
from uuid import UUID

import pykka
from pykka._envelope import Envelope

from .actor import Actor
from .errors import BLOCKING, ActorCrashed, Interrupted, NoSuchActor
from .messages import Restart
from .promise import Promise
from .pykka_bridge import FromPykka, Reply, handles_own_failures, pykka_logger
from .stack import interruptible
from .standard_waits import find_simulation, list_own_systems, wait_for_notification
from .waits import Awaited
lazy from .context import Context
lazy from .system import System

_HONOURED_HOOKS = ("_handle_receive", "_handle_failure")
_REFUSED_HOOKS = [
    name
    for name in vars(pykka.Actor)
    if name.startswith("_")
    and not name.startswith("__")
    and name not in _HONOURED_HOOKS
    and callable(getattr(pykka.Actor, name))
]
"""Pykka's other private methods. A system never calls them, so a class that overrides one would behave differently."""


class _ThisThread(local):
    system: System | None = None
    """The system in which Pykka actors that this thread creates will run."""


_thread = _ThisThread()


@contextmanager
def starting_in(system: System) -> Iterator[None]:
    """Within this block, Pykka actors that this thread starts run in the system."""
    _wrap_pykka()
    before, _thread.system = _thread.system, system
    try:
        yield
    finally:
        _thread.system = before


class PlainHost(Actor):
    """Runs one Pykka actor. `_host_class` derives a class with its name, for logs and statistics."""

    mailbox_capacity = sys.maxsize  # As in Pykka, nothing is dropped.
    dedicated_thread = True
    _pykka_actor: pykka.Actor

    def __init__(self, plain: pykka.Actor) -> None:
        inbox = getattr(plain, "actor_inbox", None)
        if not (isinstance(inbox, _Inbox) and isinstance(plain.actor_ref, _Ref)):
            raise _not_adopted(type(plain))
        self._pykka_actor, self._inbox = plain, inbox
        self._has_started = False
        self._has_handled_failure = False

    def connect(self) -> None:
        """Make the actor reachable through its references and Pykka's registry. Further calls have no effect."""
        self._inbox.connect(self.context, self._pykka_actor.actor_ref)

    def on_start(self) -> None:
        self.connect()
        self.context.system.allow_waiting()
        try:
            with starting_in(self.context.system), interruptible():
                self._pykka_actor.on_start()
        except Exception as error:
            if not self.survives(error):
                raise
        self._has_started = True

    def on_receive(self, message: Any) -> Any:
        return self._handle_receive(message)

    def _handle_receive(self, message: Any) -> Any:
        with starting_in(self.context.system), interruptible():
            return self._pykka_actor._handle_receive(message)

    def on_stop(self) -> None:
        self._disconnect()
        if self._has_started:
            pykka_logger.debug("Stopped %s", self._pykka_actor)
            try:
                with starting_in(self.context.system), interruptible():
                    self._pykka_actor.on_stop()
            except Exception as error:
                if handles_own_failures(self._pykka_actor):
                    self._pykka_actor._handle_failure(type(error), error, error.__traceback__)
                raise

    def survives(self, error: Exception) -> bool:
        """If the class has its own `_handle_failure`, call it as Pykka would, and return whether the actor lives on."""
        plain = self._pykka_actor
        if not handles_own_failures(plain) or self._has_handled_failure:
            return False
        self._has_handled_failure = True
        try:
            with starting_in(self.context.system), interruptible():
                self._call_failure_hooks(error)
        except BaseException as failure:
            if not isinstance(failure, Interrupted):
                pykka_logger.exception("Unhandled exception in %s:", plain)
            return False
        self._has_handled_failure = plain.actor_stopped.is_set()
        return not plain.actor_stopped.is_set()

    def _call_failure_hooks(self, error: Exception) -> None:
        plain = self._pykka_actor
        plain._handle_failure(type(error), error, error.__traceback__)
        if self._has_started:
            try:
                plain.on_failure(type(error), error, error.__traceback__)
            except Exception:
                plain._handle_failure(*sys.exc_info())

    def on_failure(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            with starting_in(self.context.system), suppress(Interrupted), interruptible():
                # Pykka calls no hook after a failure of on_start.
                if not self._has_started or self._has_handled_failure:
                    self._disconnect()
                elif isinstance(error, Exception) or isinstance(self, _SpawnedHost):
                    self._disconnect()
                    self._pykka_actor.on_failure(kind, error, trace)
                else:
                    self._stop_all(error)
        except Exception:
            pykka_logger.exception("Unhandled exception in %s:", self._pykka_actor)

    def _stop_all(self, error: BaseException | None) -> None:
        """Do what Pykka does after `sys.exit()` in a handler."""
        pykka_logger.debug("%r in %s. Stopping all actors.", error, self._pykka_actor)
        try:
            self.on_stop()
        finally:
            pykka.ActorRegistry.stop_all()

    def _disconnect(self) -> None:
        self.connect()  # Otherwise, the thread that spawns it could register it after its end.
        pykka.ActorRegistry.unregister(self._pykka_actor.actor_ref)
        self._pykka_actor.actor_stopped.set()

    @property
    def actor_ref(self) -> pykka.ActorRef[Any]:
        return self._pykka_actor.actor_ref


class _SpawnedHost(PlainHost):
    """Creates its Pykka actor, and another one after each crash."""

    def __init__(self, system: System, cls: type[pykka.Actor], args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        with starting_in(system):
            super().__init__(cls(*args, **kwargs))


def spawn_plain(
    system: System,
    cls: type[pykka.Actor],
    name: str,
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    restart: Restart,
    parent: str | None,
) -> None:
    """Start a Pykka class like `System.spawn`."""
    if not (isinstance(cls, type) and issubclass(cls, pykka.Actor)):
        raise TypeError(f"{cls!r} is not a class of actors; pass a subclass of Actor or of pykka.ThreadingActor")
    system.start_actor(_host_class(_SpawnedHost, cls), name, (system, cls, args, kwargs), {}, restart, parent)


@lru_cache(1_000)
def _host_class(base: type[PlainHost], cls: type[pykka.Actor]) -> type[PlainHost]:
    for hook in _REFUSED_HOOKS:
        if getattr(cls, hook) is not getattr(pykka.ThreadingActor, hook):
            raise TypeError(
                f"{cls.__name__} has its own {hook}, but a system provides the mailbox and runs the actor; "
                "derive it from pykka.ThreadingActor without that method"
            )
    return type(cls.__name__, (base,), {})


def _not_adopted(cls: type) -> TypeError:
    return TypeError(
        f"{cls.__name__} cannot run in a system, which provides actor_inbox and actor_ref: its __init__ has to call "
        "super().__init__() within capture_pykka, and must not replace them"
    )


def _adopt(plain: pykka.Actor, system: System) -> None:
    """Replace what `pykka.Actor.__init__` has set, before the rest of the class's `__init__` can use it."""
    host = _host_class(PlainHost, type(plain))
    kind = type(plain).__name__
    number = next(system.plain_numbers[kind])
    plain.actor_urn = UUID(int=Random(f"{system.seed}/{kind}/{number}").getrandbits(128), version=4).urn
    plain.actor_inbox = _Inbox(system)
    plain._actor_ref = ref = _Ref(plain)

    def start() -> None:
        pykka.ActorRegistry.unregister(ref)  # The host registers it, unless this fails.
        system.start_actor(host, f"{kind}-{number}", (plain,), {}, Restart.never(), None)

    plain._start_actor_loop = start  # type: ignore[method-assign]


class _Inbox:
    """Accepts Pykka's envelopes, and buffers the messages that an actor sends itself before it has a mailbox."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._context: Context | None = None
        self._early: list[tuple[FromPykka, Promise]] = []
        self._lock = Lock()

    def connect(self, context: Context, ref: pykka.ActorRef[Any]) -> None:
        with self._lock:
            if self._context is None:
                pykka.ActorRegistry.register(ref)
                for message, promise in self._early:
                    self._system.post_request(context.cell, message, promise)
                self._context, self._early = context, []

    def put(self, envelope: Envelope[Any], /) -> None:
        message, promise = FromPykka(envelope.message, has_caller=envelope.reply_to is not None), Promise()
        if isinstance(envelope.reply_to, Reply):
            answer = Promise()
            envelope.reply_to.follow(self._system, answer, None if self._context is None else self._context.cell)
            promise.on_settled(lambda _: self._answer(message, promise, answer))
        with self._lock:
            context = self._context
            if context is None:
                self._early.append((message, promise))
                return

        def deliver(visits: dict[str, int]) -> None:
            message.visits.update(visits)
            if context.is_current:
                self._system.post_request(context.cell, message, promise)
            else:
                promise.fail(NoSuchActor(context.name))

        waits = self._system._waits
        if waits is not None and waits.is_on_stack:
            waits.polling.send(context.name, deliver)
        else:
            deliver({})

    def _answer(self, message: FromPykka, result: Promise, answer: Promise) -> None:
        """Answer as Pykka does if the actor has ended first."""
        error, context = result.error, self._context
        if not (context is not None and isinstance(error, NoSuchActor | ActorCrashed) and error.name == context.name):
            answer.follow(result)
        elif message.is_stop:
            answer.keep(None)
        else:
            answer.fail(pykka.ActorDeadError(f"{context.name} stopped before handling the message"))

    def get(self) -> Envelope[Any]:
        raise TypeError("the system reads the mailbox, so an actor cannot take messages from its actor_inbox")

    def empty(self) -> bool:
        return self.qsize() == 0

    def qsize(self) -> int:
        return len(self._early) if self._context is None else self._context.depth


class _Ref(pykka.ActorRef[Any]):
    """A reference whose futures know the system. Pykka would ask the class of the actor for them."""

    def ask(self, message: Any, *, block: bool = True, timeout: float | None = None) -> Any:
        future = Reply()
        if self.is_alive():
            self.actor_inbox.put(Envelope(message, reply_to=future))
        else:
            future.set_exception((pykka.ActorDeadError, pykka.ActorDeadError(f"{self} not found"), None))
        if block and timeout == 0 and future.is_answer:  # `get` would let the actor answer, which takes no time
            raise pykka.Timeout(f"{timeout} seconds")
        return future.get(timeout=timeout) if block else future


@cache
def _wrap_pykka() -> None:
    initialize = pykka.Actor.__init__

    @wraps(initialize)
    def initialize_in_system(actor: pykka.Actor, *args: Any, **kwargs: Any) -> None:
        initialize(actor, *args, **kwargs)
        if _thread.system is not None and not isinstance(actor, Actor):
            _adopt(actor, _thread.system)

    register = vars(pykka.ActorRegistry)["register"].__func__

    @wraps(register)
    def register_if_adopted(registry: type[pykka.ActorRegistry], actor_ref: pykka.ActorRef[Any]) -> None:
        # Every start registers its actor. Without our reference, the actor would run outside of the system.
        is_foreign = isinstance(actor_ref, pykka.ActorRef) and not isinstance(actor_ref, _Ref)
        if _thread.system is not None and is_foreign and not issubclass(actor_ref.actor_class, Actor):
            raise _not_adopted(actor_ref.actor_class)
        register(registry, actor_ref)

    pykka.Actor.__init__ = initialize_in_system  # type: ignore[method-assign, assignment]
    pykka.ActorRegistry.register = classmethod(register_if_adopted)  # type: ignore[method-assign, assignment]
    pykka.ThreadingFuture.get = _simulate_get(pykka.ThreadingFuture.get)  # type: ignore[method-assign]


def _simulate_get(real_get: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap `ThreadingFuture.get`, so that the futures that a program makes itself wait in virtual time."""

    @wraps(real_get)
    def get(future: pykka.ThreadingFuture[Any], *, timeout: float | None = None) -> Any:
        if future._result is not None or (isinstance(future, Reply) and future.is_answer):
            return real_get(future, timeout=timeout)
        waits = find_simulation()
        if waits is None:
            if future._get_hook is None and timeout != 0:
                for own in list_own_systems():
                    own.system.refuse_in_handler(BLOCKING)
            return real_get(future, timeout=timeout)
        start_ns = waits.system.now_ns
        with future._condition:
            if not _is_set(future) and not wait_for_notification(future._condition, timeout, waits, Awaited.FUTURE):
                raise pykka.Timeout(f"{timeout} seconds{waits.polling.explain_timeout(timeout or 0)}")
        if future._get_hook is None:
            return real_get(future, timeout=timeout)
        if timeout is not None:  # As in Pykka, a hook that was set during the wait gets the remaining time.
            timeout = max(0.0, timeout - (waits.system.now_ns - start_ns) / 1e9)
        # Pykka holds a lock while the hook waits, so that it only runs once. A semaphore lets other actors run.
        with vars(future).setdefault("_hook_turn", Semaphore()):
            return pykka.Future.get(future, timeout=timeout)

    return get


def _is_set(future: pykka.ThreadingFuture[Any]) -> bool:
    return future._result is not None or future._get_hook is not None
