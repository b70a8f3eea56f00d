"""The requests of which the calls to a simulated engine consist."""

from collections.abc import Generator
from typing import Any, Literal, TypeVar

import msgspec

from ..interface import DesiredReplica

_Result = TypeVar("_Result")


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
        "why",
        "interrupted",
        "stopped",
        "stopping",
        "uptime",
        "logs",
        "usage",
    ]
    id: str = ""
    wanted: DesiredReplica | None = None
    name: str = ""
    image: str = ""
    asks_registry: bool = False


Steps = Generator[Step, Any, _Result]
"""A call, which yields requests, receives their answers, and returns its result."""
