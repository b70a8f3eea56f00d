"""Reads Compose files for a program, as `raftyard stack deploy` does, but without questions and output."""

from __future__ import annotations

from typing import Any

from raftyard.actors.errors import InvalidRequest
from raftyard.api.client import Client
from raftyard.cli.compose.file import WrongFile
from raftyard.cli.compose.project_names import find_project_name
from raftyard.cli.compose.sources import Sources
from raftyard.cli.errors import Failed
from raftyard.cli.stacks.document import compose_document
from raftyard.cli.stacks.host_access import AccessOptions

from ..server.notices import log_notice


def read_project(client: Client, sources: Sources, name: str | None) -> dict[str, Any]:
    """Return the document with the name of its `stack`, after building its images. Raises InvalidRequest."""
    try:
        name = name or find_project_name(sources)
        document, _ = compose_document(client, sources, name, AccessOptions(tell=log_notice), build=True)
    except (WrongFile, Failed) as error:
        raise InvalidRequest(str(error)) from None
    return document | {"stack": name}
