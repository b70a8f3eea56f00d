"""Decides what the health URL of this host answers. `docs/visitors.md` describes it for users.

A host that can still serve some visitors only turns them away if it knows another host that can take them.
"""

from typing import NamedTuple

READY_PATH = "/.well-known/raftyard/ready"
READY, ALONE = SERVING = ("ready", "alone")
"""The answers with status 200. A host is alone if it is not connected to a majority."""
STARTING, DRAINED, BROKEN, CUT_OFF = "starting", "drained", "broken", "cut-off"


class Readiness(NamedTuple):
    """The answer of the health URL. It only applies while the proxy responds at the port `pulse`. If `pulse` is 0, the
    proxy is not checked."""

    answer: str = STARTING
    pulse: int = 0


class LostHost(NamedTuple):
    """A host whose server this one has no connection to."""

    takes_clients: bool
    """Whether its proxy can be reached."""
    answer: str = ""
    """What its health URL answers, if that can be reached."""


class HostFacts(NamedTuple):
    is_starting: bool
    is_drained: bool
    faulty_parts: tuple[str, ...]
    has_substitute: bool
    """Whether a connected host serves domains, and is neither drained nor faulty."""
    has_majority: bool
    has_replicas: bool
    """Whether some domain has a healthy replica here. Also true while that is unknown, or any host is connected."""
    lost: tuple[LostHost, ...]
    """The lost hosts. They are only known after some time without a majority."""


def judge_host(facts: HostFacts) -> str:
    """Return the answer of the health URL."""
    is_unreachable = facts.lost and not any(host.takes_clients for host in facts.lost)
    # Hosts whose servers restart still serve visitors.
    has_substitute = facts.has_substitute or not (facts.has_majority or is_unreachable)
    if facts.is_starting:
        return STARTING
    if facts.is_drained and has_substitute:
        return DRAINED
    if "proxy" in facts.faulty_parts or ("routes" in facts.faulty_parts and has_substitute):
        return BROKEN
    if facts.has_majority:
        return READY
    if is_unreachable and (not facts.has_replicas or any(host.answer == READY for host in facts.lost)):
        return CUT_OFF
    return ALONE
