"""The requests of which the calls to a simulated engine consist."""

from collections.abc import Generator
from typing import Any, Literal

import msgspec

from ..interface import DesiredReplica


class Step(msgspec.Struct, frozen=True, kw_only=True):
    """A request of a client."""

    kind: Literal[
        "list",
        "new",
        "complete",
        "rename",
        "start",
        "resume",
        "stop",
        "kill",
        "remove",
        "pull",
        "test",
        "pass",
        "fail",
        "why_ended",
        "was_interrupted",
        "was_stopped",
        "is_stopping",
        "uptime_s",
        "logs",
        "usage",
    ]
    id: str = ""
    wanted: DesiredReplica | None = None
    name: str = ""
    image: str = ""
    asks_registry: bool = False


type Steps[Result] = Generator[Step, Any, Result]
"""A call, which yields requests, receives their answers, and returns its result."""
