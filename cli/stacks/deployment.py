"""Deploys a Compose project, for both `raftyard up` and `raftyard stack deploy`."""

from __future__ import annotations

from functools import partial
from typing import Any

import click
import msgspec
from msgspec.structs import replace

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.like_compose import COMPOSE_LABELS
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.api.client import Client

from ..client.short_names import find_stack
from ..client.volume_import import IMAGE, import_directories
from ..compose.copies import has_copies
from ..compose.labels import find_compose_labels
from ..compose.sources import Sources
from ..errors import Invalid
from ..output.deployment_notes import finish
from ..output.printing import Answer, echo_json, terminal_width
from ..output.rollout import follow
from ..output.tables import SERVICES
from .dangers import confirm_dangers, echo_dangers, is_attended
from .document import compose_document
from .file_messages import echo_warnings, naming
from .host_access import AccessOptions
from .lifecycle import can_restart
from .local_engine import find_local_engine
from .other_names import warn_of_other_names, warn_of_unadopted_volumes
from .service_choice import ALL_SERVICES, ServiceChoice
from .takeover import Takeover

UP_MONITOR_S = 0.5
"""For how long `up` watches a new service without a health check."""
TAKEOVER_MONITOR_S = 2.0
"""The same before the containers of Compose are removed."""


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
    choice: ServiceChoice = ALL_SERVICES
    force_recreate: bool = False
    import_data: bool = False
    send: tuple[str, ...] = ()
    import_image: str = IMAGE
    is_waiting: bool = False
    timeout_s: float = 300.0
    max_monitor_s: float | None = None
    is_json: bool = False
    has_shown_dangers: bool = False


def deploy_stack(client: Client, deployment: Deployment) -> None:
    """Create or update a stack, and print the result. Raises Failed, or Exit if its services do not start."""
    sources, name = deployment.sources, deployment.name
    access = AccessOptions(
        is_up=deployment.is_up, is_agreed=deployment.is_agreed, import_data=deployment.import_data, send=deployment.send
    )
    document, imports = compose_document(
        client, sources, name, access, build=deployment.build, choice=deployment.choice
    )
    before = find_stack(client, name)
    engine = find_local_engine(client) if before is None or deployment.is_up else None
    if before is None:
        warn_of_other_names(client, engine, sources, name, document, is_agreed=deployment.is_agreed)
        if engine and not deployment.is_up:
            warn_of_unadopted_volumes(engine, name)
    else:
        deployment = _ask_about_dangers(client, deployment, document)
    if deployment.is_up:
        document[COMPOSE_LABELS] = find_compose_labels(sources, name) if engine else {}
    takeover = Takeover(client, engine, sources, name, document) if engine and deployment.is_up else None
    if takeover and takeover.containers:
        if has_copies(document):
            why = "the volumes cannot be prepared for copies while Docker Compose has containers with them"
            raise Invalid(f"{why}; run `raftyard up` once without `copies`, and then add it again")
        if imports:
            raise Invalid("a takeover continues with the project's directories in place; omit --import-data")
        _take_over(client, deployment, document, takeover)
        return
    with naming(sources.label, sources):
        if imports:
            _plan_stack(client, deployment, document)  # No data is copied for a stack that will be refused.
            import_directories(client, name, document, imports, deployment.import_image)
        deployed = _put_stack(client, deployment, document)
    if deployment.force_recreate and before is not None:
        names = [f"{name}_{service}" for service in deployment.choice.names or active_services(document)]
        deployed |= _restart_unchanged(client, before, deployed, names)
    if deployment.choice.names:
        chosen = {f"{name}_{service}" for service in active_services(document)}
        deployed["services"] = [service for service in deployed["services"] if service["name"] in chosen]
    _report_deployment(client, deployment, deployed)


def _restart_unchanged(client: Client, before: Answer, deployed: Answer, names: list[str]) -> Answer:
    """Restart those of these services whose replicas the deployment does not replace, and return the stack."""
    had_replicas = {service["name"] for service in before["services"] if can_restart(service)}.intersection(names)
    for service in deployed["services"]:
        is_updating = service.get("update", {}).get("state") == "updating"
        if service["name"] in had_replicas and can_restart(service) and not is_updating:
            client.restart_service(service["name"])
    restarted = client.ask("GET", f"stacks/{deployed['name']}")
    return restarted | {"log_index": restarted["version"]}


def _take_over(client: Client, deployment: Deployment, document: dict[str, Any], takeover: Takeover) -> None:
    """Deploy in place of Compose's containers. This always waits, because they are only removed after a success."""
    pinned = takeover.pin_to_this_host()
    with naming(deployment.sources.label, deployment.sources):
        takeover.prepare(_plan_stack(client, deployment, pinned), is_agreed=deployment.is_agreed)
        deployment = replace(deployment, is_waiting=True, version=None, max_monitor_s=TAKEOVER_MONITOR_S)
        with takeover.replace_compose():
            _report_deployment(client, deployment, _put_stack(client, deployment, pinned))
        if pinned != document:
            _put_stack(client, deployment, document)


def _ask_about_dangers(client: Client, deployment: Deployment, document: dict[str, Any]) -> Deployment:
    """On a terminal, have the user accept what the deployment destroys. That only holds for the current version."""
    if deployment.is_agreed or not is_attended():
        return deployment
    try:
        planned = _plan_stack(client, deployment, document)
    except InvalidRequest:
        return deployment  # The deployment is refused, too, with the line of the mistake.
    if not planned.get("dangers"):
        return deployment
    confirm_dangers(planned, deployment.name)
    return replace(deployment, version=planned["version"], has_shown_dangers=True)


def _plan_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> Answer:
    version = {} if deployment.version is None else {"version": deployment.version}
    return client.ask("POST", "plan", {"stack": {"name": deployment.name, "document": document} | version})


def _put_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> Answer:
    pull = "true" if deployment.pull else None
    return client.ask("PUT", f"stacks/{deployment.name}", document, version=deployment.version, pull=pull)


def _report_deployment(client: Client, deployment: Deployment, deployed: Answer) -> None:
    """Print what was deployed, and wait for it if the user asked to. Raises Exit only if it fails."""
    name, is_waiting, timeout_s = deployment.name, deployment.is_waiting, deployment.timeout_s
    if not deployment.has_shown_dangers:
        echo_dangers(deployed)
    wait = partial(follow, client, deployed, timeout_s, max_monitor_s=deployment.max_monitor_s)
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
