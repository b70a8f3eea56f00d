"""Restarts the services that a deployment has not changed, but has to replace: with `--force-recreate`, and after a
failed `post_start`."""

from contextlib import suppress
from typing import Any, cast

from raftyard.actors.errors import RaftyardError
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.api.client import Client
lazy from raftyard.actors.responses import RolloutView, StackDetail

from ..client.lookups import read_stack
from .deployment_request import Deployment
from .lifecycle import can_restart


def force_restarts(
    client: Client, deployment: Deployment, document: dict[str, Any], before: StackDetail, deployed: StackDetail
) -> StackDetail:
    """Restart the services that need it, and return the stack with their new versions."""
    if deployment.force_recreate:
        names = [f"{deployment.name}_{service}" for service in deployment.choice.names or active_services(document)]
    else:
        names = _list_failed_hooks(client, deployment, document, before)
    if not names:
        return deployed
    return deployed | _restart_unchanged(client, before, deployed, names)


def _list_failed_hooks(
    client: Client, deployment: Deployment, document: dict[str, Any], before: StackDetail
) -> list[str]:
    """List the services whose `post_start` has failed. It only runs again in a new replica."""
    services = active_services(document)
    hooked = [f"{deployment.name}_{name}" for name, service in services.items() if service.get("post_start")]
    if not hooked or not deployment.is_up:
        return []
    with suppress(RaftyardError):  # The deployment has been accepted, and must not fail for this question.
        problems = cast("RolloutView", client.ask("POST", "rollout", {"stack": deployment.name}))["problems"]
        failed = {problem["service"] for problem in problems if problem["kind"] == "start-command-failed"}
        # The hook may have failed because its database is still importing.
        started = {service["name"] for service in before["services"] if service["running"] >= service["replicas"]}
        return [name for name in hooked if name in failed and name in started]
    return []


def _restart_unchanged(client: Client, before: StackDetail, deployed: StackDetail, names: list[str]) -> StackDetail:
    """Restart these services, unless the deployment replaces their replicas anyway. Returns the stack."""
    had_replicas = {service["name"] for service in before["services"] if can_restart(service)}.intersection(names)
    # Restarting one pre_start step repeats all of them, and then replaces their service.
    steps = {step["spec"].get("pre_start_of"): step["name"] for step in deployed["services"]}
    for service in deployed["services"]:
        is_updating = "update" in service and service["update"]["state"] == "updating"
        if service["name"] in had_replicas and can_restart(service) and not is_updating:
            name = steps.get(service["name"], service["name"])
            client.ask("POST", f"services/{name}/restart", {"recreate": True})
    restarted = read_stack(client, deployed["name"])
    return restarted | {"log_index": restarted["version"]}
