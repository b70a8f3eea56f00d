"""Deploys a Compose project, for both `raftyard up` and `raftyard stack deploy`."""

from __future__ import annotations

from functools import partial
from typing import Any

import click
import msgspec

from raftyard.api.client import Client

from ..client.volume_import import IMAGE, import_directories
from ..compose.sources import Sources
from ..output.deployment_notes import finish
from ..output.printing import Answer, echo_json, terminal_width
from ..output.rollout import follow
from ..output.tables import SERVICES
from .document import compose_document
from .file_messages import echo_warnings, naming
from .host_access import AccessOptions

UP_MONITOR_S = 0.5
"""For how long `up` watches a new service without a health check."""


class Deployment(msgspec.Struct, frozen=True, kw_only=True):
    """What the user wants deployed, and how."""

    sources: Sources
    name: str
    is_up: bool = False
    """Whether the command is `up`, which follows Docker Compose where `stack deploy` follows Swarm."""
    is_agreed: bool = False
    """Whether `--yes` has answered all questions."""
    version: int | None = None
    pull: bool = False
    build: bool = True
    import_data: bool = False
    send: tuple[str, ...] = ()
    import_image: str = IMAGE
    is_waiting: bool = False
    timeout_s: float = 300.0
    is_json: bool = False


def deploy_stack(client: Client, deployment: Deployment) -> None:
    """Create or update a stack, and print the result. Raises Failed, or Exit if its services do not start."""
    sources, name = deployment.sources, deployment.name
    access = AccessOptions(
        is_up=deployment.is_up, is_agreed=deployment.is_agreed, import_data=deployment.import_data, send=deployment.send
    )
    document, imports = compose_document(client, sources, name, access, build=deployment.build)
    with naming(sources.label, sources):
        if imports:
            _plan_stack(client, deployment, document)  # No data is copied for a stack that will be refused.
            import_directories(client, name, document, imports, deployment.import_image)
        deployed = _put_stack(client, deployment, document)
    _report_deployment(client, deployment, deployed)


def _plan_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> Answer:
    version = {} if deployment.version is None else {"version": deployment.version}
    return client.ask("POST", "plan", {"stack": {"name": deployment.name, "document": document} | version})


def _put_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> Answer:
    pull = "true" if deployment.pull else None
    return client.ask("PUT", f"stacks/{deployment.name}", document, version=deployment.version, pull=pull)


def _report_deployment(client: Client, deployment: Deployment, deployed: Answer) -> None:
    """Print what was deployed, and wait for it if the user asked to. Raises Exit only if it fails."""
    name, is_waiting, timeout_s = deployment.name, deployment.is_waiting, deployment.timeout_s
    wait = partial(follow, client, deployed, timeout_s, max_monitor_s=UP_MONITOR_S if deployment.is_up else None)
    if deployment.is_json:
        code = wait(is_quiet=True) if is_waiting else 0
        echo_json(deployed if not is_waiting else deployed | client.ask("GET", f"stacks/{name}"))
        if code:
            raise click.exceptions.Exit(code)
        return
    echo_warnings(deployed["warnings"], deployment.sources.label)
    click.echo(f"stack {name} deployed, version {deployed['version']}")
    if not is_waiting:
        for line in SERVICES.lines(deployed["services"], width=terminal_width()):
            click.echo(line)
    finish(client, deployed, wait if is_waiting else None)
