"""Finds outdated copies of secrets and configs, without reading the files of a project that has none."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftyard.actors.projects.sources import Sources
    from raftyard.actors.responses import ServiceSummary
    from raftyard.api.client import Client

    from .copied_files import OldCopies


def list_old_copies(client: Client, sources: Sources, services: Sequence[ServiceSummary]) -> list[OldCopies]:
    """List the secrets and configs of these services whose files have changed."""
    users = [service for service in services if service["spec"].get("secrets") or service["spec"].get("configs")]
    if not users:
        return []
    from .copied_files import find_old_copies  # Most projects do without it.

    return find_old_copies(client, sources, users)
