"""`raftyard up`: deploy the project in the current directory, like `docker compose up -d`."""

import re
from typing import Any

import click

from raftyard.api.client import Client
from raftyard.api.errors import MAX_ELECTION_S
lazy from raftyard.actors.projects.compose_versions import ask_in_background
lazy from raftyard.projects.service_choice import ServiceChoice

from ...client.declaring import as_json, complete_declared_services, make_alias, with_client
from ..options import with_project
from .deployment_options import with_deployment_options
lazy from ..deployment import UP_MONITOR_S, deploy_stack
lazy from ..deployment_request import Deployment
lazy from .preview import preview_deployment


@click.command("up")
@click.argument("services", nargs=-1, metavar="[SERVICE]...", shell_complete=complete_declared_services)
@with_project
@click.option("--no-deps", is_flag=True, help="Do not deploy the dependencies of the named services.")
@click.option("--scale", multiple=True, metavar="SERVICE=N", help="Set the number of replicas of a service.")
@click.option("--force-recreate", is_flag=True, help="Also replace replicas that have not changed.")
@click.option("--build/--no-build", default=None, help="Build images first [default: unless they were pulled].")
@click.option(
    "--pull",
    type=click.Choice(("always", "missing")),
    default="missing",
    is_flag=False,
    flag_value="always",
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
@click.option(
    "--rollback-on-failure",
    "rolls_back_on_failure",
    is_flag=True,
    help="If the release fails, undo all of it. The exit code is still 1.",
)
@click.option("-d", "--detach", is_flag=True, expose_value=False, help="Ignored: replicas always run detached.")
@click.option("--remove-orphans", is_flag=True, help="With SERVICE, also remove services that have left the files.")
@click.option("--quiet-pull", "--quiet-build", "--no-color", is_flag=True, expose_value=False, hidden=True)
@as_json
@with_client
def up(
    client: Client,
    services: tuple[str, ...],
    no_deps: bool,
    remove_orphans: bool,
    scale: tuple[str, ...],
    pull: str,
    is_dry_run: bool,
    **options: Any,
) -> None:
    """Deploy the Compose project in this directory, and wait until it runs.

    Files, variables, profiles and the project's name are found as by `docker compose up -d`. If Compose is running
    the project, its containers are replaced, and their data is kept. With SERVICE, other services stay as they are.
    """
    ask_in_background()
    replicas = dict(map(_parse_scale, scale))
    choice = ServiceChoice(services, with_dependencies=not no_deps, replicas=replicas, removes_orphans=remove_orphans)
    deployment = Deployment(is_up=True, max_monitor_s=UP_MONITOR_S, choice=choice, pull=pull == "always", **options)
    if deployment.rolls_back_on_failure and not deployment.is_waiting:
        raise click.UsageError("--rollback-on-failure has to wait for the release; omit --no-wait")
    client.sit_out_elections(min(deployment.timeout_s, MAX_ELECTION_S))
    if is_dry_run:
        preview_deployment(client, deployment)
    else:
        deploy_stack(client, deployment)


deploy = make_alias(up)


def _parse_scale(text: str) -> tuple[str, int]:
    name, _, count = text.partition("=")
    if not re.fullmatch("[0-9]{1,9}", count):
        raise click.UsageError(f"--scale {text}: expected SERVICE=N, for example web=3")
    return name, int(count)
