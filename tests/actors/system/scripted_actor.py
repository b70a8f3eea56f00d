"""An actor that does what its messages say."""

from collections.abc import Callable
from typing import Any

from raftyard.actors.system import Actor, Probe, System, Terminated


class Say:
    """Tells a scripted actor what to do: each action is called with the actor."""

    def __init__(self, *actions: Callable[[Any], Any]) -> None:
        self.actions = actions


class Scripted(Actor):
    """Does what it is told, and notes what happens to it in a list outside."""

    def __init__(self, notes: list[Any] | None = None) -> None:
        self.notes = [] if notes is None else notes

    def on_start(self) -> None:
        self.note("start")

    def on_stop(self) -> None:
        self.note("stop")

    def on_failure(self, kind: Any, error: Any, trace: Any) -> None:
        self.note("failure")

    def note(self, what: Any) -> None:
        self.notes.append((self.context.name, what))

    def on_receive(self, message: Any) -> Any:
        if isinstance(message, Say):
            return [action(self) for action in message.actions][-1]
        self.note(message)
        return message


def gone(system: System, name: str) -> None:
    probe = Probe(system, f"watch of {name}")
    probe.watch(name)
    while probe.expect(Terminated).reason == "crashed":
        pass
