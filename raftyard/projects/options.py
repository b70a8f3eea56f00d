"""The options for preparing a project, and where its notes go: to a person at a terminal, or to the log of a
program."""

from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from raftyard.actors.projects.needs import Need


class Terminal(Protocol):
    """What only the command line can do. Its methods end the command if the user or the installer refuses."""

    def allow_needs(self, stack: str, needs: Sequence[Need]) -> None:
        """Ask the user to grant a stack these permissions on this machine."""

    def move_server(self, port: int, install_options: Sequence[str]) -> None:
        """Have the user agree to another port for the installed server, and move it there."""


class AccessOptions(NamedTuple):
    """The options of a deployment that concern paths and permissions. A preview asks nothing and grants nothing."""

    tell: Callable[[str], None]
    """Receives the notes for the user."""
    terminal: Terminal | None = None
    """None inside a program, whose terminal is not ours."""
    is_up: bool = False
    is_preview: bool = False
    import_data: bool = False
    send: tuple[str, ...] = ()
    cluster: str = "0"
    """The cluster that commands in advice have to name."""
    remind: Callable[[str], None] | None = None
    """Receives the notes that are repeated with every deployment, which `tell` may show only once."""
    may_replace_project: bool = False
    """Whether the user sees what the deployment removes before it happens (`other_project.py`)."""
