"""Connects the reader of projects to the terminal: its notes are printed, and its questions are asked."""

from collections.abc import Callable, Sequence

import click

from raftyard.actors.installed_paths import COMMAND
from raftyard.actors.projects.needs import Need
from raftyard.api.client import Client
from raftyard.projects.document import PreparedProject, compose_document
from raftyard.projects.options import AccessOptions
from raftyard.projects.server_facts import DeployedServices

from ..system_command import run
from .dangers import is_attended
from .deployment_request import Deployment
from .file_messages import echo_note
from .questions import echo_needs, require_consent


def read_project(
    client: Client,
    deployment: Deployment,
    deployed: DeployedServices,
    tell: Callable[[str], None],
    *,
    is_preview: bool = False,
) -> PreparedProject:
    """Prepare the project for the server. Raises Failed and RaftyardError."""
    given = click.get_current_context().params
    sources = deployment.sources._replace(url=deployment.sources.url or given.get("url") or "")
    is_asked = is_attended() and not deployment.is_agreed
    options = AccessOptions(
        tell=tell,
        remind=echo_note,
        terminal=_Questions(is_agreed=deployment.is_agreed or is_preview),
        is_up=deployment.is_up,
        is_preview=is_preview,
        import_data=deployment.import_data,
        send=deployment.send,
        cluster=given.get("cluster") or "0",
        may_replace_project=is_preview or is_asked or deployment.version is not None,
    )
    return compose_document(
        client,
        sources,
        deployment.name,
        options,
        deployed,
        build=deployment.build is not False and not is_preview,
        builds_pulled=deployment.build is True,
        choice=deployment.choice,
    )


class _Questions:
    """The `Terminal` of the reader."""

    def __init__(self, *, is_agreed: bool) -> None:
        self._is_agreed = is_agreed

    def allow_needs(self, stack: str, needs: Sequence[Need]) -> None:
        echo_needs(stack, needs)
        require_consent(f"Allow this for stack {stack}?", is_agreed=self._is_agreed)

    def move_server(self, port: int, install_options: Sequence[str]) -> None:
        require_consent(f"Move Raftyard to port {port}?", is_agreed=self._is_agreed)
        run(COMMAND, "install", *install_options)
