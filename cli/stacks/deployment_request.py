"""What the steps of `raftyard up` and `raftyard stack deploy` share: the user's options, and the server's facts."""

from typing import NamedTuple

import msgspec

from raftyard.actors.projects.binds import Bind
from raftyard.actors.projects.sources import Sources
from raftyard.projects.overtaking import Baseline
from raftyard.projects.service_choice import ALL_SERVICES, ServiceChoice
lazy from raftyard.actors.responses import StackDetail
lazy from raftyard.projects.local_engine import LocalEngine

from .options import IMPORT_IMAGE


class Deployment(msgspec.Struct, frozen=True, kw_only=True):
    """What the user wants deployed, and how."""

    sources: Sources
    name: str
    is_up: bool = False
    """Whether the command is `up`, which follows Docker Compose where `stack deploy` follows Swarm."""
    is_agreed: bool = False
    """Whether `--yes` has answered all questions."""
    version: int | None = None
    pull: bool = False
    build: bool | None = None
    """By default, services are built unless they run a pulled image."""
    choice: ServiceChoice = ALL_SERVICES
    force_recreate: bool = False
    skips_backup: bool = False
    skips_checks: bool = False
    import_data: bool = False
    send: tuple[str, ...] = ()
    import_image: str = IMPORT_IMAGE
    is_waiting: bool = False
    timeout_s: float = 300.0
    max_monitor_s: float | None = None
    rolls_back_on_failure: bool = False
    is_json: bool = False
    has_shown_dangers: bool = False
    project_binds: tuple[Bind, ...] = ()
    """The project's paths that are mounted in place, once its files have been read."""
    commit: str = ""
    """The Git commit of these files, if it is known."""


class ServerFacts(NamedTuple):
    """What the server had when the command began."""

    stack: "StackDetail | None"  # noqa: UP037 - NamedTuple evaluates annotations, which would import these.
    """None if the stack is new, or was removed."""
    baseline: Baseline
    engine: "LocalEngine | None"  # noqa: UP037
    """The server's container engine, if it is on this machine and the deployment needs it."""
