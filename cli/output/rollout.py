"""`--wait`: follows services after a change until all of them run, with one line per service and an exit code.

On a terminal, the lines are updated in place. Elsewhere, each change is printed on a new line.
"""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, TypeVar

import click
import msgspec

from raftyard.actors.errors import Unavailable
from raftyard.actors.parsing.printable import printable
from raftyard.api.client import Client

from .health import ask_health, described
from .printing import terminal_size
from .screen import interruptible
from .standbys import progress_of

_Command = TypeVar("_Command", bound=Callable[..., Any])

FAILED = 1
LATE = 5
NOT_LISTENING = ("port-pending", "not-listening", "listens-elsewhere")
"""The kinds of problems that keep `--wait` waiting although all replicas run."""
EVERY_S = 0.3
MONITOR_S = 5.0
"""How long replicas must have run to count as running, unless the service's update policy says otherwise."""
COPY_S = 30.0
"""How long `--wait` waits for a standby that copies its database."""
_PHASES = {"PREPARING": "pulling", "RUNNING": "running"}
_COUNTDOWN = re.compile(r"; next attempt in [\d.]+ s|, for up to \d+ s| after \d+ s")
"""Numbers that change all the time are not reported as progress."""
_OF_ROLLBACKS = ("rollback-failed", "rolled-back")
"""A rollback creates a new version. A service that still has the deployed version has rolled back an earlier one."""


class Standing(msgspec.Struct, frozen=True, kw_only=True):
    """The progress of a service. `problem` is what is wrong with it, as the server reports it."""

    service: str
    text: str
    is_done: bool = False
    problem: dict[str, Any] | None = None


def with_wait(command: _Command) -> _Command:
    """Adds the options that determine whether and how long to wait for a deployment."""
    return wait_options("Show progress until all replicas run, or fail.")(command)


def wait_options(summary: str) -> Callable[[_Command], _Command]:
    """Adds `--wait` with this help text, and `--timeout`."""
    limit = click.option(
        "--timeout",
        "timeout_s",
        type=click.FloatRange(min=0),
        default=300,
        show_default=True,
        metavar="SECONDS",
        help="Time limit for --wait.",
    )
    wait = click.option("--wait", "is_waiting", is_flag=True, help=summary)
    return lambda command: wait(limit(command))


def follow(client: Client, deployed: dict[str, Any], timeout_s: float, *, is_quiet: bool = False) -> int:
    """Print the progress of the services of a stack until all run, one fails for good, or the time is up. Returns the
    exit code.

    `deployed` is the response to the deployment. With `is_quiet`, only problems are printed.
    """
    stack = deployed["name"]

    def names() -> Iterator[str]:
        return (service["name"] for service in client.ask("GET", f"stacks/{stack}")["services"])

    return _follow(client, names, f"{stack}_", deployed["services"], timeout_s, is_quiet=is_quiet)


def follow_services(client: Client, changed: Sequence[dict[str, Any]], timeout_s: float) -> int:
    """Follow single services until they are ready. `changed` contains the responses to their changes."""
    return _follow(client, lambda: (service["name"] for service in changed), "", changed, timeout_s)


@interruptible("no longer waiting; the deployment continues")
def _follow(
    client: Client,
    names: Callable[[], Iterator[str]],
    prefix: str,
    changed: Sequence[dict[str, Any]],
    timeout_s: float,
    *,
    is_quiet: bool = False,
) -> int:
    """`prefix` is omitted from the names."""
    versions = {service["name"]: service["version"] for service in changed}
    screen, failures = Screen(), Failures()
    began = time.monotonic()
    until = began + timeout_s
    while True:
        try:
            # Problems are read last, so that a service whose update fails meanwhile is never taken for a success.
            services = [_Service.read(client, name) for name in names()]
            problems = ask_health(client)["problems"]
            # What happened before the deployment may no longer be true.
            new = [one for one in problems if one.get("age_s", 0.0) <= time.monotonic() - began]
            standings = tuple(_standings(services, new, prefix, versions))
        except Unavailable:
            # During an election there is no response, but the deployment is already in the log.
            if time.monotonic() >= until:
                raise
            problems, standings = [], ()
        if not is_quiet:
            screen.show(standings)
        failed = failures.among(standings)
        if failed:
            for problem in failed:
                _report(problem)
            return FAILED
        if standings and all(one.is_done for one in standings):
            _report_rest(problems, standings, prefix)
            return 0
        if time.monotonic() >= until:
            late = ", ".join(one.service for one in standings if not one.is_done)
            click.echo(
                f"raftyard: not ready after {timeout_s:g} s: {late}; the deployment continues", err=True
            )
            _report_rest(problems, standings, prefix)
            return LATE
        time.sleep(EVERY_S)


class Failures:
    """Determines which problems mean that a deployment has failed. Each kind of problem gets some time to pass."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, str], float] = {}

    def among(self, standings: Sequence[Standing]) -> list[dict[str, Any]]:
        """The problems that do not pass by themselves."""
        now = time.monotonic()
        found = {
            (one.service, one.problem["kind"]): one.problem
            for one in standings
            if one.problem is not None
        }
        self._since = {key: self._since.get(key, now) for key in found}
        return [
            problem
            for key, problem in found.items()
            if "fails_after_s" in problem and now - self._since[key] >= problem["fails_after_s"]
        ]


def _report(problem: dict[str, Any]) -> None:
    """Describe a problem in the words of `raftyard status`."""
    first, *others = [printable(line) for text in described(problem) for line in text.split("\n")]
    click.echo("\n".join((f"raftyard: {first}", *others)), err=True)


def _report_rest(problems: list[dict[str, Any]], standings: Sequence[Standing], prefix: str) -> None:
    """What is wrong at the end, except for services that were not deployed."""
    deployed = {f"{prefix}{one.service}" for one in standings}
    for problem in problems:
        if problem["severity"] != "notice" and problem.get("service") in (None, *deployed):
            _report(problem)


class _Service(NamedTuple):
    view: dict[str, Any]
    tasks: list[dict[str, Any]]

    @classmethod
    def read(cls, client: Client, name: str) -> _Service:
        view = client.ask("GET", f"services/{name}")
        return cls(view, client.ask("GET", f"services/{name}/tasks", limit=1000)["results"])


def _standings(
    services: Sequence[_Service], problems: list[dict[str, Any]], prefix: str, versions: dict[str, int]
) -> Iterator[Standing]:
    # Those that can fail a deployment count for more than others.
    found = sorted(problems, key=lambda one: "fails_after_s" not in one)
    of_service = {one["service"]: one for one in reversed(found) if "service" in one}
    of_all = next((one for one in found if "fails_after_s" in one and not {"service", "cluster"} & one.keys()), None)
    for service, tasks in services:
        name = service["name"]
        problem = of_service.get(name)
        if service["version"] == versions.get(name):
            service = _without_old_rollback(service)
            if problem is not None and problem["kind"] in _OF_ROLLBACKS:
                problem = None
        standing = standing_of(service, tasks, name.removeprefix(prefix), problem)
        if not standing.is_done and standing.problem is None:
            standing = msgspec.structs.replace(standing, problem=of_all)
        yield standing


def _without_old_rollback(service: dict[str, Any]) -> dict[str, Any]:
    """The update of an earlier deployment that is being rolled back has to be waited for."""
    state = service.get("update", {}).get("state")
    if state not in ("rollback_started", "rollback_completed"):
        return service
    return service | {"update": {"state": "updating" if state == "rollback_started" else "completed"}}


def standing_of(
    service: dict[str, Any], tasks: list[dict[str, Any]], name: str, problem: dict[str, Any] | None = None
) -> Standing:
    """The progress of a service, from its REST response, its tasks, and what is wrong with it."""
    exited = _exited(service)
    wanted, completed = service["replicas"], service["completed"] + exited
    if service["mode"] == "cron":
        text, is_done = "runs on schedule", True
    elif service["mode"] in ("replicated-job", "global-job"):
        is_done = completed >= wanted
        text = "completed" if is_done else f"{completed} of {wanted} completed"
    else:
        running = sum(task["desired"] == task["state"] == "RUNNING" for task in tasks)
        is_done = running + completed >= wanted and service.get("update", {}).get("state") not in _IN_PROGRESS
        is_done = is_done and not _is_unstable(service, tasks)
        # With start-first, there can be one more for a moment.
        text = f"{min(running, wanted)} of {wanted} running" if running or not completed else "completed"
        if exited:
            code = service["history"][0]["exit_code"]
            text = f"exited ({code})" if exited == wanted else f"{text}; {exited} exited ({code})"
    if "standbys" in service and wanted:
        text = progress_of(service["standbys"])
        is_done = _is_database_ready(service, tasks)
    if problem is not None and problem["kind"] in NOT_LISTENING:
        if is_done:
            text = f"{text}; not listening yet"
        else:
            problem = None  # It may be that of replicas which are being replaced.
    if _is_looking(service) or (problem is not None and "fails_after_s" in problem):
        is_done = False
    if not is_done:
        text = "; ".join((text, *_details(service, tasks)))
    elif not problem and service.get("reason") and not exited:
        text = f"{text}; {_COUNTDOWN.sub('', service['reason'])}"
    return Standing(service=name, text=text, is_done=is_done, problem=problem)


def _is_database_ready(service: dict[str, Any], tasks: list[dict[str, Any]]) -> bool:
    """A database with standbys is deployed once it serves with the new version. Standbys that copy for a long time, or
    whose hosts are away, are only a warning."""
    standbys, update = service["standbys"], service.get("update", {})
    if standbys["primary"] is None or _is_unstable(service, tasks):
        return False
    if standbys["survives_failure"]:
        return update.get("state") not in _IN_PROGRESS
    if update.get("state") in _IN_PROGRESS and update.get("replaced") != service["replicas"]:
        return False
    ages_s = {task["id"]: task["age_s"] for task in tasks}
    missing = [one for one in standbys["members"] if one["state"] not in ("serving", "streaming")]
    return bool(missing) and all(
        one["state"] == "unreachable" or (one["state"] == "copying" and ages_s.get(one["task"], 0) >= COPY_S)
        for one in missing
    )


def _is_looking(service: dict[str, Any]) -> bool:
    """Whether a newer image may still be found, which would be an update."""
    return bool(service.get("image_check", {}).get("state") == "checking")


_IN_PROGRESS = ("updating", "rollback_started", "paused", "rollback_paused")


def _exited(service: dict[str, Any]) -> int:
    """The replicas that have failed once, and are not to be restarted. As in Compose, this does not affect the
    deployment. Jobs are different: others wait for their success."""
    policy = service.get("spec", {}).get("restart", {})
    if policy.get("condition") != "none" or service["mode"] not in ("replicated", "global"):
        return 0
    last: dict[str, Any] = next(iter(service.get("history", ())), {})
    has_run = last.get("exit_code") is not None and "could not be started" not in (last.get("reason") or "")
    return int(service["given_up"]) if has_run else 0


def _details(service: dict[str, Any], tasks: list[dict[str, Any]]) -> Iterator[str]:
    """What the replicas that do not run yet are doing, and why others wait."""
    phases: dict[str, int] = {}
    percent = service.get("pull", {}).get("percent")
    pulling = "pulling" if percent is None else f"pulling {percent:.0f} %"
    for task in tasks:
        phase = _PHASES.get(task["state"], "starting")
        if phase == "pulling":
            phase = pulling
        if task["desired"] == "RUNNING" and phase != "running" and not ("role" in task and phase == "starting"):
            phases[phase] = phases.get(phase, 0) + 1
    yield from (f"{count} {phase}" for phase, count in phases.items())
    if percent is not None and pulling not in phases:
        yield pulling  # The replicas that need the image wait for others to stop.
    if _is_looking(service):
        yield "looking for a newer image"
    reason, waiting = service.get("reason"), service.get("update", {}).get("waiting")
    why = (waiting or reason) if "standbys" in service else (reason or waiting)
    if why:
        yield _COUNTDOWN.sub("", why)


def _is_unstable(service: dict[str, Any], tasks: list[dict[str, Any]]) -> bool:
    """Whether its replicas have not run long enough to be considered stable."""
    running = [task["age_s"] for task in tasks if task["state"] == "RUNNING"]
    monitor_s = service.get("spec", {}).get("update", {}).get("monitor_s", MONITOR_S)
    return bool(running) and min(running) < monitor_s


class Screen:
    """Lines that are updated in place on a terminal. Elsewhere, only changed lines are printed."""

    def __init__(self) -> None:
        self._shown: tuple[Standing, ...] = ()
        self._is_terminal = sys.stdout.isatty()

    def show(self, standings: tuple[Standing, ...]) -> None:
        """Print the current progress of the services."""
        if standings == self._shown or not standings:
            return
        width = max(len(one.service) for one in standings)
        lines = [f"{one.service.ljust(width)}  {one.text}" for one in standings]
        if self._is_terminal:
            columns = terminal_size().columns - 1
            # Move up to the first line, and rewrite each line.
            up = f"\x1b[{len(self._shown)}F" if self._shown else ""
            click.echo(up + "\n".join(f"{line[:columns]}\x1b[K" for line in lines) + "\x1b[J", color=True)
        else:
            before = {one.service: one.text for one in self._shown}
            for one, line in zip(standings, lines, strict=True):
                if before.get(one.service) != one.text:
                    click.echo(line)
        self._shown = standings
