"""Tells hosts what follows if a replica of an update misses its health check (`replicas/engine/failed_starts.py`)."""

from __future__ import annotations

from msgspec.structs import replace

from ..specs.volumes import starts_first
from ..tables.services import Service
from ..values.records import Template
from .updates import policy_of


def with_consequences(template: Template, service: Service) -> Template:
    """Complete the template of a service's current version."""
    if service.update is None or service.update.state != "updating":
        return template
    policy = policy_of(service)
    ends_update = policy.failure_action != "continue" and not policy.max_failure_ratio
    return replace(
        template,
        may_finish_start=ends_update and starts_first(service.located, policy),
        is_last_attempt=ends_update and (policy.failure_action == "rollback" or template.must_reopen_ports),
    )
