"""Sends a project to the server, unless another deployment has overtaken it.

Builds and questions can take minutes. A release that appears meanwhile may have newer code, which the slower deployment
would replace. So a deployment names the version of the stack that it has seen, and the server refuses any other. It is
sent again if what has changed is no release, or is known to be older.
"""

from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, cast

from raftyard.actors.errors import Conflict, NotFound, NotPermitted, command_line
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.rollouts.changes import IDEMPOTENT
from raftyard.api.client import Client
lazy from raftyard.actors.responses import PlanView, ReleaseView, StackDetail

from .git_commit import is_descendant
from .server_facts import fetch_stack

MAX_ATTEMPTS = 10


class Baseline(NamedTuple):
    """What a stack had when a deployment began."""

    version: int = 0
    release: int = 0
    """The number of its newest release, or 0. A stack that was removed still has its releases."""


class ProjectDeployment(NamedTuple):
    """A project that is ready to be sent. `commit` was checked out in `folder` when its files were read."""

    stack: str
    document: dict[str, Any]
    baseline: Baseline
    folder: Path
    commit: str
    is_partial: bool = False
    """Whether it only changes some services, as `up SERVICE` does."""


def find_baseline(client: Client, name: str, stack: StackDetail | None) -> Baseline:
    """Return the baseline of a stack as it was just read. `stack` is None if it does not exist."""
    if stack is not None:
        return Baseline(stack["version"], stack.get("release", 0))
    with suppress(NotFound, NotPermitted):
        return Baseline(0, max([release["number"] for release in client.releases(name)], default=0))
    return Baseline()


def send_project(
    client: Client, project: ProjectDeployment, *, version: int | None = None, **query: Any
) -> StackDetail:
    """Deploy a project. `version` is the only version of the stack that the user has agreed to change. Raises Conflict
    if the deployment was overtaken, and RaftyardError."""
    path = f"stacks/{project.stack}"
    put = partial(client.ask, "PUT", path, project.document, commit=project.commit or None, **query)
    if version is not None:
        if version != project.baseline.version:
            _refuse_overtaken(client, project)
        return cast("StackDetail", put(version=version))
    seen = project.baseline.version
    for _ in range(MAX_ATTEMPTS - 1):
        try:
            return cast("StackDetail", put(version=seen, repeats=IDEMPOTENT))
        except Conflict:
            stack = fetch_stack(client, project.stack)
            current = 0 if stack is None else stack["version"]
            if current == seen:
                raise
        _refuse_overtaken(client, project)
        seen = current
    return cast("StackDetail", put(version=seen))


def _refuse_overtaken(client: Client, project: ProjectDeployment) -> None:
    """Raise Conflict if the project would replace a release that has appeared since it began, and may be newer."""
    rivals: list[ReleaseView] = []
    with suppress(NotFound):
        rivals = [release for release in client.releases(project.stack) if _may_be_newer(release, project)]
    if not rivals or not _changes_anything(client, project):
        return
    listing = command_line("releases", "-p", project.stack, cluster=client.cluster)
    raise Conflict(
        f"release {rivals[0]['number']} of {project.stack} has overtaken this deployment, and may be newer",
        hint=f"nothing was deployed; see `{listing}`, and deploy again if you want to replace that release",
    )


def _may_be_newer(release: ReleaseView, project: ProjectDeployment) -> bool:
    if release["number"] <= project.baseline.release:
        return False
    if project.is_partial:
        # `up web` and `up worker` may run at the same time.
        deployed = {f"{project.stack}_{service}" for service in active_services(project.document)}
        if deployed.isdisjoint(release["changes"]):
            return False
    return not is_descendant(project.folder, project.commit, of=release.get("commit", ""))


def _changes_anything(client: Client, project: ProjectDeployment) -> bool:
    """Check whether the stack differs from the project. It does not if the same project was deployed twice."""
    planned = cast(
        "PlanView", client.ask("POST", "plan", {"stack": {"name": project.stack, "document": project.document}})
    )
    return bool(planned.get("services_not_shown")) or any(map(_is_changed, planned.get("services", ())))


def _is_changed(service: Mapping[str, Any]) -> bool:
    is_scaled = service["replicas"]["before"] != service["replicas"]["after"]
    has_new_image = service.get("image") == "changes"
    return bool(service["changes"] or service["is_new"] or service["is_removed"] or is_scaled or has_new_image)
