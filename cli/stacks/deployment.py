"""Deploys a Compose project, for both `raftyard up` and `raftyard stack deploy`."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import click
from msgspec.structs import replace

from raftyard.actors.errors import InvalidRequest, RaftyardError
from raftyard.actors.parsing.compose.like_compose import COMPOSE_LABELS
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.copies import has_copies
from raftyard.actors.projects.sources import project_folder
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.api.calling.backup_time import send_within
from raftyard.api.calling.http_client import UnknownParameter
from raftyard.api.calling.polling import poll
from raftyard.api.calling.rollouts import RolloutReader
from raftyard.api.client import Client
from raftyard.projects.git_commit import find_commit
from raftyard.projects.labels import find_compose_labels
from raftyard.projects.local_engine import LocalEngine, find_local_engine

from ..client.lookups import find_stack, read_stack
from ..client.volume_import import import_directories
from ..errors import Invalid
from ..output.deployment_notes import finish
from ..output.printing import echo_json
from ..output.release_summary import describe_success
from ..output.rollout import FAILED, follow
from ..output.tables import SERVICES
from ..wrapping import echo_wrapped, terminal_width
from .dangers import confirm_dangers, echo_dangers, is_attended
from .deployment_request import Deployment
from .file_messages import echo_note, echo_warnings, naming
from .host_firewall import HostFirewall
from .lifecycle import can_restart
from .missing_settings import describe_missing_settings
from .network_notes import describe_differences, describe_trusted_ranges, read_stored_specs
from .notes import Notes
from .other_names import warn_of_other_names, warn_of_unadopted_volumes
from .other_releases import find_newest_release, warn_of_other_releases
from .reading import read_project

if TYPE_CHECKING:
    from raftyard.actors.responses import PlanView, RolloutView, ServiceSummary, StackDetail

    from .takeover import Takeover

UP_MONITOR_S = 0.5
"""For how long `up` watches a new service without a health check."""
TAKEOVER_MONITOR_S = 2.0
"""The same before the containers of Compose are removed."""
_STACK_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]*")
"""Docker refuses containers and networks with other names."""
MAX_LOOKUP_S = 5.0
"""For how long an unchanged `up` stays silent while hosts look for newer images."""


def deploy_stack(client: Client, deployment: Deployment) -> None:
    """Create or update a stack, and print the result. Raises Failed, or Exit if its services do not start."""
    sources, name = deployment.sources, deployment.name
    before = find_stack(client, name)
    if before is None and deployment.is_up and not _STACK_NAME.fullmatch(name):
        raise Invalid(f"{name[:100]!r} cannot name a project; use letters and digits, with _, . or - between them")
    newest_release = find_newest_release(client, name, before)
    notes = Notes(before if deployment.is_up else None)
    engine = find_local_engine(client) if before is None or deployment.is_up else None
    document, imports = _read_with_labels(client, deployment, notes, with_labels=engine is not None)
    if before is None:
        warn_of_other_names(client, engine, sources, name, document, is_agreed=deployment.is_agreed)
        if engine and not deployment.is_up:
            warn_of_unadopted_volumes(engine, name)
    else:
        deployment = _ask_about_dangers(client, deployment, document)
    takeover = find_takeover(client, engine, deployment, document) if engine and deployment.is_up else None
    if takeover:
        if has_copies(document):
            why = "the volumes cannot be prepared for copies while Docker Compose has containers with them"
            raise Invalid(f"{why}; run `raftyard up` once without `copies`, and then add it again")
        if imports:
            raise Invalid("a takeover continues with the project's directories in place; omit --import-data")
        _take_over(client, deployment, document, takeover, notes)
        return
    if before is None:
        deployment = _ask_about_dangers(client, deployment, document)
    with naming(sources.label, sources):
        if imports:
            _plan_stack(client, deployment, document)  # No data is copied for a stack that will be refused.
            import_directories(client, name, document, imports, deployment.import_image)
    deployed = _send_document(client, deployment, document)
    warn_of_other_releases(client, deployed, newest_release)
    report = partial(_report_deployment, client, notes=notes, engine=engine, before=before)
    followed = _complete_deployment(client, deployment, document, before, deployed)
    if not _has_failed(partial(report, deployment, followed)):
        return
    if _pass_logins_on(client, deployment, followed):
        deployment = replace(deployment, version=None, force_recreate=False, has_shown_dangers=True)
        repeated = _send_document(client, deployment, document)
        followed = _complete_deployment(client, deployment, document, before, repeated)
        if not _has_failed(partial(report, deployment, followed)):
            return
        if repeated.get("release") != deployed.get("release"):
            deployed = repeated
    if deployment.rolls_back_on_failure:
        from .failed_release import undo_failed_release  # Releases start faster without it.

        undo_failed_release(client, deployment, deployed)
    raise click.exceptions.Exit(FAILED)


def _has_failed(report: Callable[[], None]) -> bool:
    """Report a deployment, and check whether it has failed. Raises Exit if the time is up, which is no failure."""
    try:
        report()
    except click.exceptions.Exit as ended:
        if ended.exit_code != FAILED:
            raise
        return True
    return False


def _read_with_labels(
    client: Client, deployment: Deployment, notes: Notes, *, with_labels: bool
) -> tuple[dict[str, Any], Mapping[str, str]]:
    """Return the document and its imports. Docker Compose calculates the labels of `up` at the same time."""
    sources, name = deployment.sources, deployment.name
    with ThreadPoolExecutor(1) as pool:
        labels = pool.submit(find_compose_labels, sources, name) if deployment.is_up and with_labels else None
        document, imports = read_project(client, deployment, notes.tell)
    if deployment.is_up:
        document[COMPOSE_LABELS] = labels.result() if labels else {}
    return document, imports


def find_takeover(
    client: Client, engine: LocalEngine, deployment: Deployment, document: dict[str, Any]
) -> Takeover | None:
    """Return None unless Docker Compose has containers that the deployment replaces."""
    if not engine.list_compose_containers(deployment.name):
        return None
    from .takeover import Takeover  # Releases start faster without it.

    takeover = Takeover(client, engine, deployment.sources, deployment.name, document)
    if not takeover.containers:
        return None
    takeover.keep_ports_and_networks()
    return takeover


def _send_document(client: Client, deployment: Deployment, document: dict[str, Any]) -> StackDetail:
    with naming(deployment.sources.label, deployment.sources):
        return _put_stack(client, deployment, document)


def _complete_deployment(
    client: Client, deployment: Deployment, document: dict[str, Any], before: StackDetail | None, deployed: StackDetail
) -> StackDetail:
    """Restart what has to be restarted, and return the stack with the chosen services."""
    name, deployed = deployment.name, deployed.copy()
    if before is not None:
        if deployment.force_recreate:
            names = [f"{name}_{service}" for service in deployment.choice.names or active_services(document)]
        else:
            names = _list_failed_hooks(client, deployment, document, before)
        if names:
            deployed |= _restart_unchanged(client, before, deployed, names)
    if deployment.choice.names:
        chosen = {f"{name}_{service}" for service in active_services(document)}
        chosen |= {step["name"] for step in deployed["services"] if step["spec"].get("pre_start_of") in chosen}
        deployed["services"] = [service for service in deployed["services"] if service["name"] in chosen]
    return deployed


def _list_failed_hooks(
    client: Client, deployment: Deployment, document: dict[str, Any], before: StackDetail
) -> list[str]:
    """List the services whose `post_start` has failed. It only runs again in a new replica."""
    services = active_services(document)
    hooked = [f"{deployment.name}_{name}" for name, service in services.items() if service.get("post_start")]
    if not hooked or not deployment.is_up:
        return []
    with suppress(RaftyardError):  # Older servers cannot say.
        problems = cast("RolloutView", client.ask("POST", "rollout", {"stack": deployment.name}))["problems"]
        failed = {problem["service"] for problem in problems if problem["kind"] == "start-command-failed"}
        # The hook may have failed because its database is still importing.
        started = {service["name"] for service in before["services"] if service["running"] >= service["replicas"]}
        return [name for name in hooked if name in failed and name in started]
    return []


def _pass_logins_on(client: Client, deployment: Deployment, deployed: StackDetail) -> bool:
    """Offer the user's registry logins if pulls were denied. `--yes` is no consent to that."""
    from .logins import offer_logins

    return offer_logins(client, deployed, may_ask=is_attended() and not (deployment.is_agreed or deployment.is_json))


def _restart_unchanged(client: Client, before: StackDetail, deployed: StackDetail, names: list[str]) -> StackDetail:
    """Restart those of these services whose replicas the deployment does not replace, and return the stack."""
    had_replicas = {service["name"] for service in before["services"] if can_restart(service)}.intersection(names)
    # Restarting one pre_start step repeats all of them, and then replaces their service.
    steps = {step["spec"].get("pre_start_of"): step["name"] for step in deployed["services"]}
    for service in deployed["services"]:
        is_updating = _update_state(service) == "updating"
        if service["name"] in had_replicas and can_restart(service) and not is_updating:
            name = steps.get(service["name"], service["name"])
            client.ask("POST", f"services/{name}/restart", {"recreate": True})
    restarted = read_stack(client, deployed["name"])
    return restarted | {"log_index": restarted["version"]}


def _take_over(
    client: Client, deployment: Deployment, document: dict[str, Any], takeover: Takeover, notes: Notes
) -> None:
    """Deploy in place of Compose's containers. This always waits, because they are only removed after a success."""
    pinned = takeover.pin_to_this_host()
    with naming(deployment.sources.label, deployment.sources):
        takeover.prepare(_plan_stack(client, deployment, pinned), notes, is_agreed=deployment.is_agreed)
        deployment = replace(deployment, is_waiting=True, version=None, max_monitor_s=TAKEOVER_MONITOR_S)
        with takeover.replace_compose(deployment.timeout_s):
            deployed = _put_stack(client, deployment, pinned)
            takeover.choose_data()
            _report_deployment(client, deployment, deployed, notes, takeover.engine)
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


def _plan_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> PlanView:
    version = {} if deployment.version is None else {"version": deployment.version}
    stack = {"name": deployment.name, "document": document} | version
    return cast("PlanView", client.ask("POST", "plan", {"stack": stack}))


def _put_stack(client: Client, deployment: Deployment, document: dict[str, Any]) -> StackDetail:
    pull = "true" if deployment.pull else None
    put = partial(client.ask, "PUT", f"stacks/{deployment.name}", document, version=deployment.version, pull=pull)
    commit = find_commit(project_folder(deployment.sources)) or None
    try:
        deployed = send_within(partial(put, commit=commit), 0 if deployment.skips_backup else deployment.timeout_s)
    except UnknownParameter:
        deployed = put()  # Older servers record no commit.
    return cast("StackDetail", deployed)


def _report_deployment(
    client: Client,
    deployment: Deployment,
    deployed: StackDetail,
    notes: Notes,
    engine: LocalEngine | None,
    before: StackDetail | None = None,
) -> None:
    """Print what was deployed, and wait for it if the user asked to. Raises Exit only if it fails."""
    name, is_waiting, timeout_s = deployment.name, deployment.is_waiting, deployment.timeout_s
    if not deployment.has_shown_dangers:
        echo_dangers(deployed.get("dangers", ()))
    wait = partial(follow, client, deployed, timeout_s, max_monitor_s=deployment.max_monitor_s, is_new=notes.is_new)
    if deployment.is_json:
        code = wait(is_quiet=True) if is_waiting else 0
        echo_json(deployed if not is_waiting else deployed | read_stack(client, name))
        if code:
            raise click.exceptions.Exit(code)
        return
    echo_warnings(deployed["warnings"], deployment.sources.label, notes.tell)
    is_unchanged = before is not None and _is_up_to_date(client, deployment, before, deployed)
    verdicts: list[RolloutView] = []
    if deployment.is_up and is_waiting and not is_unchanged:
        wait = partial(wait, on_success=verdicts.append)
    else:
        has_release = deployment.is_up and "release" in deployed
        number = f"release {deployed['release']}" if has_release else f"version {deployed['version']}"
        click.echo(f"stack {name} {'is up to date' if is_unchanged else 'deployed'}, {number}")
    if not is_waiting:
        for line in SERVICES.lines(deployed["services"], width=terminal_width()):
            click.echo(line)
    if deployment.is_up:
        _echo_missing_settings(deployed, notes)
        deployed = _warn_about_network(deployed, notes, engine)
    finish(client, deployed, partial(wait, is_quiet=is_unchanged) if is_waiting else None, notes.is_new)
    if deployment.is_up:
        # Only now is it known which images declare volumes.
        after = find_stack(client, name) or deployed
        for note in describe_differences(after, deployed.get("notes", ())):
            notes.tell(note)
        notes.store(client, deployed)
        _warn_of_rejected_images(after)
        for verdict in verdicts:
            echo_wrapped("\n".join(map(printable, describe_success(before, after, verdict))))


def _warn_of_rejected_images(stack: StackDetail) -> None:
    """Say which services do not follow their tags. The next build replaces a rejected one anyway."""
    for service in stack["services"]:
        if service.get("has_rejected_image") and not service["spec"].get("force_update"):
            why = f"{service['name']} keeps its image, because the newer {service['spec']['image']} was rolled back"
            echo_note(f"{why}; to deploy that, use `raftyard up --pull always`")


def _echo_missing_settings(deployed: StackDetail, notes: Notes) -> None:
    """Repeat them for a stack with Docker's networking, whose file would open ports on another server."""
    if missing := deployed.get("missing_settings"):
        text = describe_missing_settings(missing)
        if notes.is_new(text) or "docker_networks" in deployed:
            click.echo(f"raftyard: {text}", err=True)


def _warn_about_network(deployed: StackDetail, notes: Notes, engine: LocalEngine | None) -> StackDetail:
    """Print what may keep services from working. Returns the stack, whose notes call no blocked port reachable."""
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


def _is_up_to_date(client: Client, deployment: Deployment, before: StackDetail, deployed: StackDetail) -> bool:
    """Check whether `up` has found nothing to do. That is only known once the hosts have looked for newer images."""
    if not (deployment.is_up and deployment.is_waiting) or deployed["version"] != before["version"]:
        return False
    if any(service.get("is_leaving") for service in before["services"]):
        return False
    chosen = {service["name"] for service in deployed["services"]}
    if not all(_is_settled(service) for service in before["services"] if service["name"] in chosen):
        return False
    for stack in poll(lambda: find_stack(client, deployment.name), min(MAX_LOOKUP_S, deployment.timeout_s)):
        if stack is None:
            return False
        if not any(_is_checking_image(service) for service in stack["services"]):
            is_same = stack["version"] == before["version"]
            return is_same and RolloutReader(client, versions_in([deployed])).read(0.0)["state"] == "succeeded"
    return False


def _is_checking_image(service: ServiceSummary) -> bool:
    return "image_check" in service and service["image_check"]["state"] == "checking"


def _is_settled(service: ServiceSummary) -> bool:
    is_complete = service["mode"] == "cron" or service["running"] + service["completed"] >= service["replicas"]
    is_updated = _update_state(service) in ("completed", "rollback_completed")
    return is_complete and is_updated and not service.get("is_stopped")


def _update_state(service: ServiceSummary) -> str:
    return service["update"]["state"] if "update" in service else "completed"
