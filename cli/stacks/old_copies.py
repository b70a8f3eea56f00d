"""Finds outdated copies of secrets and configs, without reading the files of a project that has none."""

from collections.abc import Sequence

lazy from raftyard.actors.projects.sources import Sources
lazy from raftyard.actors.responses import ServiceSummary
lazy from raftyard.api.client import Client

lazy from .copied_files import OldCopies, find_old_copies


def list_old_copies(client: Client, sources: Sources, services: Sequence[ServiceSummary]) -> list[OldCopies]:
    """List the secrets and configs of these services whose files have changed."""
    users = [service for service in services if service["spec"].get("secrets") or service["spec"].get("configs")]
    if not users:
        return []
    return find_old_copies(client, sources, users)
