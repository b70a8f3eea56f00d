"""Prints what a deployment has done, and waits for its verdict if the user has asked for that."""

from collections.abc import Callable
from functools import partial
from shlex import quote

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.api.calling.polling import poll
from raftyard.api.calling.rollouts import read_rollout
from raftyard.api.client import Client
from raftyard.projects.local_engine import LocalEngine
lazy from raftyard.actors.responses import RolloutView, ServiceSummary, StackDetail

from ..client.lookups import find_stack, read_stack
from ..output.deployment_notes import finish
from ..output.printing import echo_json
from ..output.release_summary import describe_success
from ..output.rollout import follow
from ..output.tables import SERVICES
from ..wrapping import echo_wrapped, terminal_width
from .dangers import echo_dangers
from .deployment_request import Deployment, ServerFacts
from .edit_notes import echo_edited_settings
from .file_messages import echo_note, echo_warnings
from .host_firewall import HostFirewall
from .missing_settings import describe_missing_settings
from .network_notes import describe_differences, describe_trusted_ranges, read_stored_specs
from .notes import Notes

MAX_LOOKUP_S = 5.0
"""How long an unchanged `up` stays silent while hosts look for newer images."""

FollowRollout = Callable[..., int]
"""Follows the deployment, with the options of `follow`, and returns the exit code."""


def report_deployment(
    client: Client, deployment: Deployment, facts: ServerFacts, deployed: StackDetail, notes: Notes
) -> None:
    """Print what was deployed, and wait for it if the user has asked for that. Raises Exit unless it succeeds."""
    if not deployment.has_shown_dangers:
        echo_dangers(deployed.get("dangers", ()))
    wait: FollowRollout | None = None
    if deployment.is_waiting:
        monitor_s = deployment.max_monitor_s
        wait = partial(follow, client, deployed, deployment.timeout_s, max_monitor_s=monitor_s, is_new=notes.is_new)
    try:
        if deployment.is_json:
            _report_as_json(client, deployed, wait)
        elif deployment.is_up:
            _report_up(client, deployment, facts, deployed, notes, wait)
        else:
            _report_stack_deploy(client, deployment, deployed, notes, wait)
    finally:
        # This comes last, where it is seen. It may also explain a failure.
        replaced = [service["name"] for service in deployed["services"] if wait is None and _is_updating(service)]
        echo_edited_settings(client, facts.engine, deployment, deployed, notes, replaced)
    if deployment.is_up and not deployment.is_json:
        notes.store(client, deployed)


def _report_stack_deploy(
    client: Client, deployment: Deployment, deployed: StackDetail, notes: Notes, wait: FollowRollout | None
) -> None:
    echo_warnings(deployed["warnings"], deployment.sources.label, notes.tell)
    click.echo(f"stack {deployment.name} deployed, version {deployed['version']}")
    if wait is None:
        _echo_services(deployed)
    finish(client, deployed, wait, notes.is_new)


def _report_as_json(client: Client, deployed: StackDetail, wait: FollowRollout | None) -> None:
    if wait is None:
        echo_json(deployed)
        return
    exit_code = wait(is_quiet=True)
    echo_json(deployed | read_stack(client, deployed["name"]))
    if exit_code:
        raise click.exceptions.Exit(exit_code)


def _report_up(
    client: Client,
    deployment: Deployment,
    facts: ServerFacts,
    deployed: StackDetail,
    notes: Notes,
    wait: FollowRollout | None,
) -> None:
    """Print the progress and the notes of `up`. After a change, it ends with a line for each changed service."""
    echo_warnings(deployed["warnings"], deployment.sources.label, notes.tell)
    name, before = deployment.name, facts.stack
    number = f"release {deployed['release']}" if "release" in deployed else f"version {deployed['version']}"
    verdicts: list[RolloutView] = []
    if wait is None:
        click.echo(f"stack {name} deployed, {number}")
        _echo_services(deployed)
    elif before is not None and _is_up_to_date(client, deployment, before, deployed):
        click.echo(f"stack {name} is up to date, {number}")
        wait = partial(wait, is_quiet=True)
    else:
        wait = partial(wait, on_success=verdicts.append)

    _echo_missing_settings(deployed, notes)
    deployed = _warn_about_network(deployed, notes, facts.engine)
    finish(client, deployed, wait, notes.is_new)

    # Only now is it known which images declare volumes.
    after = find_stack(client, name) or deployed
    for note in describe_differences(after):
        notes.tell(note)
    _warn_of_rejected_images(after)
    if before is not None:
        _name_uncertain_jobs(before, deployed, after)
    for verdict in verdicts:
        echo_wrapped("\n".join(map(printable, describe_success(before, after, verdict))))


def _echo_services(deployed: StackDetail) -> None:
    for line in SERVICES.lines(deployed["services"], width=terminal_width()):
        click.echo(line)


# -- warnings


def warn_of_undone_rollback(deployed: StackDetail) -> None:
    """Warn if a deployment brings back a commit that was rolled back."""
    is_own = deployed.get("release_index") == deployed.get("log_index")
    if is_own and "rolled_back_in" in deployed:
        what = f"this deploys a commit that was rolled back in release {deployed['rolled_back_in']}"
        echo_wrapped(f"warning: {what}; if that is a mistake, revert the commit, and deploy again", err=True)


def _warn_of_rejected_images(stack: StackDetail) -> None:
    """Warn about services that keep their old image because the newer one with the same tag was rolled back. Built
    services are skipped, because the next build replaces a rejected image anyway."""
    for service in stack["services"]:
        if service.get("has_rejected_image") and not service["spec"].get("force_update"):
            why = f"{service['name']} keeps its image, because the newer {service['spec']['image']} was rolled back"
            echo_note(f"{why}; to deploy that, use `raftyard up --pull always`")


def _name_uncertain_jobs(before: StackDetail, deployed: StackDetail, after: StackDetail) -> None:
    """After a release, name the jobs that it has not run, although their files may have changed."""
    if after.get("release") == before.get("release"):
        return
    versions = {service["name"]: service["version"] for service in before["services"]}
    for job in after["services"]:
        if job["name"] in deployed.get("uncertain_jobs", ()) and job["version"] == versions.get(job["name"]):
            name = job["name"].removeprefix(f"{after['name']}_")
            why = f"{name} was not run again, because some files that it mounts could not be compared"
            echo_note(f"{why}; if it has new work, use `raftyard up {quote(name)}`")


def _echo_missing_settings(deployed: StackDetail, notes: Notes) -> None:
    """Print the settings that the stack has, but its file lacks."""
    if missing := deployed.get("missing_settings"):
        text = describe_missing_settings(missing)
        if notes.is_new(text):
            click.echo(f"raftyard: {text}", err=True)


def _warn_about_network(deployed: StackDetail, notes: Notes, engine: LocalEngine | None) -> StackDetail:
    """Print warnings about the network and the firewall, which may keep services from working. Returns the stack with
    its notes corrected, so that no blocked port is described as reachable."""
    specs = read_stored_specs(deployed)
    for note in describe_trusted_ranges(specs, reads_files=engine is not None):
        notes.tell(note)
    if engine is None:
        return deployed
    firewall = HostFirewall(engine.host.published_at)
    for note in firewall.describe_ports(specs):
        notes.tell(note)
    full = {f"{deployed['name']}_{name}": spec for name, spec in specs.items()}
    corrected = [part for note in deployed.get("notes", ()) for part in firewall.correct_addresses(note, full)]
    return deployed | {"notes": corrected}


# -- whether anything has changed


def _is_up_to_date(client: Client, deployment: Deployment, before: StackDetail, deployed: StackDetail) -> bool:
    """Check whether `up` has found nothing to do. That is only known once the hosts have looked for newer images."""
    if deployed["version"] != before["version"]:
        return False
    if any(service.get("is_leaving") for service in before["services"]):
        return False
    chosen = {service["name"] for service in deployed["services"]}
    # A database that has shut down counts as completed until the deployment starts it.
    services = [*before["services"], *deployed["services"]]
    if not all(_is_settled(service) for service in services if service["name"] in chosen):
        return False
    for stack in poll(lambda: find_stack(client, deployment.name), min(MAX_LOOKUP_S, deployment.timeout_s)):
        if stack is None:
            return False
        if not any(_is_checking_image(service) for service in stack["services"]):
            is_same = stack["version"] == before["version"]
            return is_same and read_rollout(client, versions_in([deployed]), 0.0)["state"] == "succeeded"
    return False


def _is_checking_image(service: ServiceSummary) -> bool:
    return "image_check" in service and service["image_check"]["state"] == "checking"


def _is_updating(service: ServiceSummary) -> bool:
    return "update" in service and service["update"]["state"] == "updating"


def _is_settled(service: ServiceSummary) -> bool:
    is_complete = service["mode"] == "cron" or service["running"] + service["completed"] >= service["replicas"]
    is_updated = "update" not in service or service["update"]["state"] in ("completed", "rollback_completed")
    return is_complete and is_updated and not service.get("is_stopped")
