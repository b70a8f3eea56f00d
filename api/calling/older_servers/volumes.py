"""Asks about volumes in ways that older servers understand, too. Needed up to release 0.3.0."""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftyard.actors.errors import InvalidRequest

from ..http_client import Answer, HttpClient, TooOld

if TYPE_CHECKING:
    from raftyard.actors.responses import Danger, VolumeSummary


def list_volumes(client: HttpClient) -> list[Answer]:
    """List all volumes without measuring them, which takes long with many files. Raises RaftyardError."""
    try:
        return list(client.all("volumes", sizes="false")["results"])
    except InvalidRequest:  # Release 0.1.0 does not know this question, and always measures.
        return list(client.all("volumes")["results"])


def ask_choice_dangers(client: HttpClient, path: str, volume: VolumeSummary, node: str) -> list[Danger]:
    """List the dangers of continuing with a node's data of the volume at `path`. Raises RaftyardError."""
    try:
        return list(client.ask("GET", f"{path}/nodes/{node}")["dangers"])
    except TooOld:
        from raftyard.actors.problems.dangers.volume_choices import list_choice_dangers

        return list_choice_dangers(volume, node)
