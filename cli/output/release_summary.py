"""The last lines of a deployment: what it has changed, or why it has failed, what runs now, and what to do."""

from collections.abc import Iterator, Mapping

from raftyard.actors.problems.words import some
from raftyard.projects.server_facts import uses_docker_networks
lazy from raftyard.actors.responses import ProblemView, RolloutView, ServiceSummary, StackDetail


def describe_success(before: StackDetail | None, after: StackDetail, rollout: RolloutView) -> Iterator[str]:
    """Yield a headline, and one line for each service that has changed."""
    stack, release = after["name"], rollout.get("release")
    former = {service["name"]: service for service in before["services"]} if before else {}
    is_retry = any("admitted_version" in service for service in former.values())
    number = release["number"] if release else is_retry and after.get("release")
    yield f"stack {stack} deployed" + (f", release {number}" if number else "")
    current = {service["name"]: service for service in after["services"]}
    verdicts = {verdict["name"]: verdict for verdict in rollout["services"]}
    changes = {name: "removed" for name in former if name not in current} | rollout.get("leaving", {})
    for name, verdict in verdicts.items():
        fields = release["changes"].get(name, "") if release else ""
        if name in current and (change := _describe_change(former.get(name), current[name], fields)):
            changes[name] = change + (f"; it {verdict['remark']}" if "remark" in verdict else "")
    yield from _align_services(stack, changes)
    for backup in rollout.get("backups", ()):
        if "id" in backup:
            yield f"{backup['volume']} was backed up first, as {backup['id']}"


def _describe_change(before: ServiceSummary | None, after: ServiceSummary, fields: str) -> str:
    """Say what has happened to a service. `fields` is what the release has changed of it."""
    if before is None:
        return "created"
    if fields and not _is_only_scaled(before, after):
        return f"updated: {fields}{_describe_kept_replicas(before, after)}"
    if "admitted_version" in before and "admitted_version" not in after:
        return "updated"
    if before["replicas"] != after["replicas"] and not before.get("is_stopped"):
        return f"scaled to {after['replicas']}"
    if before["version"] != after["version"]:
        is_same = (before["spec"], before.get("pinned_image")) == (after["spec"], after.get("pinned_image"))
        if not is_same:
            return f"updated{_describe_kept_replicas(before, after)}"
        return "ran again" if after["completed"] and not after["running"] else "restarted"
    return "started" if before["running"] + before["completed"] < after["running"] + after["completed"] else ""


def _describe_kept_replicas(before: ServiceSummary, after: ServiceSummary) -> str:
    """Say so if an update has restarted nothing, because users expect that it loads edited files."""
    if not before["running"] or after.get("replica_version") != before.get("replica_version", before["version"]):
        return ""
    if uses_docker_networks([before]) and not uses_docker_networks([after]):
        return ""  # The same version has started again, in other networks.
    return f"; it keeps its {'containers' if after.get('runtime') == 'container' else 'replicas'}"


def _is_only_scaled(before: ServiceSummary, after: ServiceSummary) -> bool:
    has_same_image = before.get("pinned_image") == after.get("pinned_image")
    return has_same_image and {**before["spec"], "replicas": 0} == {**after["spec"], "replicas": 0}


def describe_failure(stack: str, rollout: RolloutView, logs_command: str, *, has_job: bool) -> Iterator[str]:
    """Yield the causes with the last output, the state of each service, and the commands that help."""
    failed = {verdict["name"]: verdict["problem"] for verdict in rollout["services"] if "problem" in verdict}
    subject = f"Release {rollout['release']['number']}" if "release" in rollout else "The deployment"
    headline = f"{subject} of {stack} failed: "
    for cause, output in _group_causes(stack, failed):
        yield from (headline + cause).split("\n")
        yield from [f"  | {line}" for line in output.split("\n") if line]
        headline = ""
    for problem in rollout["problems"]:
        lacks_memory = problem["kind"] in ("out-of-memory", "memory-kills") and problem["service"] not in failed
        if lacks_memory or problem["kind"] == "release-backup-failed":
            yield f"{problem['sentence']} {problem['reason']}"
    outcomes = {service["name"]: service["outcome"] for service in rollout["services"] if "outcome" in service}
    yield from _align_services(stack, outcomes | rollout.get("leaving", {}))
    if any(verdict.get("cause") == "rolled-back" for verdict in rollout["services"]):
        yield "The update was rolled back where it failed." + (" Migrations are not undone." if has_job else "")
    yield f"Logs: {logs_command}"
    commands = [problem["command"] for problem in failed.values() if problem["command"]]
    commands = [command for command in commands if command.split()[:2] != logs_command.split()[:2]]
    needs_login = any("denied_image" in problem and problem["command"] for problem in failed.values())
    if "command" in rollout and not needs_login:
        yield f"Go back: {rollout['command']}"
    elif commands:
        yield f"Next: {commands[0]}"


def _group_causes(stack: str, failed: Mapping[str, ProblemView]) -> list[tuple[str, str]]:
    """List each cause with its output, once for all services that share both."""
    names: dict[tuple[str, str], list[str]] = {}
    others: dict[tuple[str, str], None] = {}
    for name, problem in failed.items():
        output = problem.get("output", "")
        if "failure" in problem:
            names.setdefault((problem["failure"], output), []).append(name.removeprefix(f"{stack}_"))
        else:
            others[f"{problem['sentence']} {problem['reason']}".strip(), output] = None
    return [*[(f"{some(same, 'service')} {failure}", output) for (failure, output), same in names.items()], *others]


def _align_services(stack: str, texts: Mapping[str, str]) -> Iterator[str]:
    short = {name.removeprefix(f"{stack}_"): text for name, text in texts.items()}
    width = max(map(len, short), default=0) + 2
    for name, text in short.items():
        yield name.ljust(width) + text
