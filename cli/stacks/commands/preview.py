"""Shows what a deployment would do, for `--dry-run` and `raftyard plan`. Nothing is built, granted or changed."""

from collections.abc import Iterator
from functools import partial
from typing import Any

from msgspec.structs import replace

from raftyard.actors.parsing.compose.like_compose import COMPOSE_LABELS
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.api.client import Client
from raftyard.projects.local_engine import LocalEngine, find_local_engine
from raftyard.projects.server_facts import deployed_services, describe_host

from ...client.lookups import find_stack
from ..deployment import find_takeover
from ..deployment_request import Deployment
from ..edit_notes import echo_edited_settings
from ..file_messages import echo_note
from ..notes import Notes
from ..other_names import warn_of_unadopted_volumes
from ..plan_report import echo_plan
from ..reading import read_project


def preview_deployment(client: Client, deployment: Deployment) -> None:
    """Print the plan. Raises Failed if the deployment would be refused, or Exit if more replicas would wait."""
    sources, name, is_up = deployment.sources, deployment.name, deployment.is_up
    deployed = deployed_services(client, name)
    document, _, binds = read_project(client, deployment, deployed, echo_note, is_preview=True)
    engine = find_local_engine(client) if is_up else None
    if is_up:
        document[COMPOSE_LABELS] = {}
        if takeover := find_takeover(client, engine, deployment, document):
            takeover.compare()
            echo_note(f"Docker Compose has containers of {name}; the stack would replace them, and keep their data")
    elif not deployed and (local_engine := find_local_engine(client)):
        warn_of_unadopted_volumes(local_engine, sources, name)
    if unknown := list(_list_unplanned(deployment, document)):
        echo_note(f"this preview does not include {', or '.join(unknown)}")
    version = {} if deployment.version is None else {"version": deployment.version}
    body = {"stack": {"name": name, "document": document} | version}
    will_grant = is_up and describe_host(client).is_here
    echo_edits = partial(_echo_edits, client, engine, replace(deployment, project_binds=binds))
    echo_plan(client, body, deployment.is_json, sources.label, will_grant=will_grant, then=echo_edits)


def _echo_edits(client: Client, engine: LocalEngine | None, deployment: Deployment, planned: dict[str, Any]) -> None:
    """Name the edited settings of the services whose replicas would stay."""
    if deployment.force_recreate or (stack := find_stack(client, deployment.name)) is None:
        return
    replaced = [service["name"] for service in planned["services"] if service["replaces"]]
    echo_edited_settings(client, engine, deployment, stack, Notes(stack), replaced)


def _list_unplanned(deployment: Deployment, document: dict[str, Any]) -> Iterator[str]:
    """Name further reasons for which the real deployment may replace replicas."""
    services = active_services(document)
    built = [name for name, service in services.items() if isinstance(service, dict) and service.get("build")]
    if built and deployment.build is not False:
        yield f"a new build of {', '.join(built)}"
    if deployment.pull:
        yield "newer images"
    if deployment.force_recreate:
        yield "the replicas that --force-recreate replaces"
