"""Reads what a server says about the data and the replacement of a service, and derives it for servers before 0.7.0."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from raftyard.actors.state.specs.older_updates.update_defaults import why_runs_once
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.specs.volumes import Owner, has_anonymous_volumes

if TYPE_CHECKING:
    from raftyard.actors.responses import ServiceSummary


def runs_once(service: ServiceSummary) -> bool:
    """Check whether a replica of the service has to stop before its successor starts."""
    if "replacement" in service:
        return service["replacement"].get("runs_once", False)
    return bool(why_runs_once(*_read_spec(service)))


def has_anonymous_data(service: ServiceSummary) -> bool:
    """Check whether a service has volumes that are deleted with it."""
    if "replacement" in service:
        return any(not place["source"] for place in service.get("data", ()))
    return has_anonymous_volumes(*_read_spec(service))


def _read_spec(service: ServiceSummary) -> tuple[ServiceSpec, Owner]:
    owner = Owner(service["name"], has_volumes=service.get("image_has_volumes", False))
    return msgspec.convert(service["spec"], ServiceSpec), owner
