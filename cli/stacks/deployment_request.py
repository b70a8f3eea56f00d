"""The options of `raftyard up` and `raftyard stack deploy`, as one value."""

from __future__ import annotations

import msgspec

from raftyard.actors.projects.sources import Sources
from raftyard.projects.service_choice import ALL_SERVICES, ServiceChoice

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
    import_data: bool = False
    send: tuple[str, ...] = ()
    import_image: str = IMPORT_IMAGE
    is_waiting: bool = False
    timeout_s: float = 300.0
    max_monitor_s: float | None = None
    rolls_back_on_failure: bool = False
    is_json: bool = False
    has_shown_dangers: bool = False
