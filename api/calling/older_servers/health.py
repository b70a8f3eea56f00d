"""Stands in for the status of a server that does not report problems. Needed up to release 0.1.0."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftyard.actors.responses import HealthView


def unknown_health() -> HealthView:
    """Return a status whose warning is that the server cannot say whether all is well."""
    return {
        "level": "warning",
        "headline": "The server has an older version of Raftyard, which does not report problems.",
        "details": "Upgrade it.",
        "problems": [],
        "problem_count": 0,
    }
