"""For tests of programs with actors: a probe that expects messages, on either clock.

with Virtual(seed=1) as system:
    probe = Probe(system)
    system.spawn(Greeter, "greeter")
    probe.send("greeter", Hello(reply_to=probe.name))
    assert probe.expect(Greeting).text == "hello"
"""

from collections.abc import Callable
from threading import Condition
from typing import Any

from .actor import Actor
from .context import Context
from .system import System
from .virtual import Virtual


class Probe:
    """An actor that stores the messages that it receives, and the interface for the test."""

    def __init__(self, system: System, name: str = "probe") -> None:
        self.name = name
        self._system = system
        self._received: list[Any] = []
        self._read = 0  # the number of messages that `expect` has already covered
        self._arrived = Condition()
        system.spawn(_ProbeActor, name, self._take)

    @property
    def received(self) -> tuple[Any, ...]:
        """All messages so far, the oldest first."""
        return tuple(self._received)

    def send(self, to: str, message: Any) -> None:
        """Send a message as the probe."""
        self.do(lambda context: context.send(to, message))

    def watch(self, name: str) -> None:
        """Notify the probe when an actor ends. Expect `Terminated`."""
        self.do(lambda context: context.watch(name))

    def do(self, what: Callable[[Context], object]) -> None:
        """Call `what` with the probe's context, like a handler."""
        self._system.send(self.name, _Do(what))

    def expect[T](self, kind: type[T], within_s: float = 2.0) -> T:
        """Wait for the next message of a class, and skip others. Raises AssertionError if none arrives in time."""
        start = self._read

        def has_come() -> bool:
            while self._read < len(self._received):
                self._read += 1
                if isinstance(self._received[self._read - 1], kind):
                    return True
            return False

        if not self.wait_for(has_come, within_s):
            seen = ", ".join(repr(m) for m in self._received[start:]) or "nothing"
            raise AssertionError(f"{self.name} got no {kind.__name__} within {within_s:g} s; it got {seen}")
        found: T = self._received[self._read - 1]
        return found

    def expect_nothing(self, for_s: float) -> None:
        """Let time pass. Raises AssertionError if a message arrives that `expect` has not covered."""
        if self.wait_for(lambda: self._read < len(self._received), for_s):
            raise AssertionError(f"{self.name} got {self._received[self._read]!r}, and should have got nothing")

    def wait_for(self, predicate: Callable[[], bool], within_s: float) -> bool:
        """Whether `predicate` becomes true in time. Evaluated after every message in virtual time, and after this
        probe's messages on the live clock."""
        if isinstance(self._system, Virtual):
            return self._system.run_until(predicate, within_s)
        with self._arrived:
            return self._arrived.wait_for(predicate, within_s)

    def _take(self, message: Any) -> None:
        with self._arrived:
            self._received.append(message)
            self._arrived.notify_all()


class _Do:
    """A message to the probe: do this."""

    def __init__(self, what: Callable[[Context], object]) -> None:
        self.what = what


class _ProbeActor(Actor):
    def __init__(self, take: Callable[[Any], None]) -> None:
        self._take = take

    def on_receive(self, message: Any) -> None:
        if isinstance(message, _Do):
            message.what(self.context)
        else:
            self._take(message)
