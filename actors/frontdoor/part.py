"""What the parts of a front door have in common."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from ..messages import Author
from ..state.commands import Command
from ..system import Context, Promise

if TYPE_CHECKING:
    from .claims import Claims
    from .command_sender import Applied, CommandSender
    from .directory import Directory
    from .questions import Questions


class FrontDoor(Protocol):
    """The actor from the perspective of its parts. Implemented by `Cluster`. `context` is available from `on_start`
    on."""

    id: str
    context: Context

    @property
    def leader(self) -> str | None: ...
    def run_nodes(self) -> None: ...
    def change(self, command: Command, done: Applied, by: Author = ...) -> None: ...
    def add_first_node(self) -> Promise: ...
    def within(self, promise: Promise, late: Any) -> Promise: ...


class PartContext(NamedTuple):
    """What most parts of a front door need. `voters` returns their names, or nothing until a leader has reported
    them."""

    door: FrontDoor
    directory: Directory
    claims: Claims
    sender: CommandSender
    questions: Questions
    voters: Callable[[], tuple[str, ...]]


class Part:
    """A part of a front door."""

    def __init__(self, shared: PartContext) -> None:
        self._door, self._directory, self._claims, self._sender, self._questions, self._voters = shared


def kept(value: Any) -> Promise:
    """The promise of an answer that is known already."""
    promise = Promise()
    promise.keep(value)
    return promise
