"""The messages, settings and reports of the actor system."""

from typing import Any, Literal

import msgspec


class Terminated(msgspec.Struct, frozen=True, kw_only=True):
    """Tells a watcher that an actor has ended.

    `crashed`: it will be restarted, and is still watched. The others are final: `stopped` on purpose, `gave-up` after
    a crash without another restart, `never-existed` if no actor has this name.
    """

    name: str
    incarnation: int
    reason: Literal["stopped", "crashed", "gave-up", "never-existed"]


class Answered(msgspec.Struct, frozen=True, kw_only=True):
    """The answer to the request with this `ref`: its result, or the error."""

    ref: int
    result: Any = None
    error: BaseException | None = None


class Statistics(msgspec.Struct, frozen=True, kw_only=True):
    """Any actor answers this with its counters (`dict[str, int | float | str]`)."""


class Restart(msgspec.Struct, frozen=True, kw_only=True):
    """How often a crashed actor is restarted: at most `limit` times within `within_s` seconds, each after `delay_s`.

    After one more crash, the actor is given up, and its parent crashes, if there is one. An actor that
    `is_essential` is never given up: beyond the limit, its restarts only wait longer.
    """

    limit: int = 3
    within_s: float = 60.0
    delay_s: float = 0.0
    is_essential: bool = False

    @classmethod
    def never(cls) -> Restart:
        """The actor is not restarted, and its crash does not affect its parent."""
        return cls(limit=0)


class Traced(msgspec.Struct, frozen=True, kw_only=True):
    """A handled message: its sender, recipient, type and time, and the message whose handler sent it.

    `number` counts handled messages from 1. `caused_by` is such a number, or None for messages from outside of
    actors, or from before tracing started.
    """

    number: int
    t_ns: int
    sender: str | None
    to: str
    message: Any
    caused_by: int | None
