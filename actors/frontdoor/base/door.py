"""The Cluster actor as its parts see it."""

from collections.abc import Callable
from typing import Any, Protocol

from ...messages import Author, LeaderView
from ...responses import Done
from ...state.values.commands import Command
from ...system import Context, Promise

Applied = Callable[[Any, int], object]
"""Receives the result or the error of a command, and its index in the log, or 0."""


class FrontDoor(Protocol):
    """The actor from the perspective of its parts. Implemented by `Cluster`. `context` is available from `on_start`
    on."""

    id: str
    context: Context

    @property
    def leader(self) -> str | None: ...
    @property
    def view(self) -> LeaderView | None: ...
    def run_nodes(self, done: Callable[[], object] = ...) -> None: ...
    def change(self, command: Command, done: Applied, by: Author = ...) -> None: ...
    def add_first_node(self) -> Promise[Done]: ...
    def within[T](self, promise: Promise[T], late: T) -> Promise[T]: ...
