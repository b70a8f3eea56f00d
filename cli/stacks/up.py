"""`raftyard up`: deploy the project in the current directory, like `docker compose up -d`."""

from __future__ import annotations

from typing import Any

import click

from raftyard.api.client import Client

from ..client.declaring import as_json, with_client
from .deployment import Deployment, deploy_stack
from .options import with_deployment_options, with_project


@click.command("up")
@with_project
@click.option("--build/--no-build", default=True, help="Build images first [default: build].")
@click.option(
    "--pull",
    type=click.Choice(("always", "missing")),
    default="missing",
    show_default=True,
    help="With always, check the registries for newer images with the same tags.",
)
@with_deployment_options
@click.option("--wait/--no-wait", "is_waiting", default=True, help="Wait until all replicas run [default: wait].")
@click.option(
    "--wait-timeout",
    "--timeout",
    "timeout_s",
    type=click.FloatRange(min=0),
    default=300,
    show_default=True,
    metavar="SECONDS",
    help="Time limit for waiting.",
)
@click.option("-d", "--detach", is_flag=True, expose_value=False, help="Ignored: replicas always run detached.")
@as_json
@with_client
def up(client: Client, pull: str, **options: Any) -> None:
    """Deploy the Compose project in this directory, and wait until it runs.

    Files, variables, profiles and the project's name are found as by `docker compose up -d`.
    """
    deploy_stack(client, Deployment(is_up=True, pull=pull == "always", **options))
