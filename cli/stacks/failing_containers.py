"""Finds the containers of Docker Compose that are already failing. They would make a takeover fail, after it has caused
an outage."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import cast

from raftyard.actors.causes.excerpts import SEARCHED_LINES, select_excerpt
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.runtimes.containers.compose_containers import ComposeContainer
from raftyard.actors.runtimes.containers.logs.frames import read_logs
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.calling.polling import poll
from raftyard.projects.local_engine import LocalEngine

from .container_differences import Inspected

MAX_QUOTED_CHARACTERS = 1_500
MAX_START_S = 35.0
"""How long to wait for a health check's verdict. By default, Docker runs the first check after 30 s."""
STABLE_S = 10.0
"""A restarted container counts as recovered once it has run for this long, as it does for Docker."""


def describe_failing(
    engine: LocalEngine, specs: Mapping[str, ServiceSpec], containers: Sequence[ComposeContainer]
) -> Iterator[str]:
    """Yield the lines that say which containers fail, with their last output, and what helps."""
    for container in containers:
        spec = specs.get(container.service)
        if spec is None or not spec.replicas or spec.is_job:
            continue
        details = _inspect_once_started(engine, container.id)
        if is_crashing(details, datetime.now(UTC)):
            yield f"{container.name} keeps crashing"
            yield from _quote(_read_output(engine, container.id))
            yield f"repair it under Compose, or give {container.service} `deploy: {{replicas: 0}}`"
        elif is_starting_with_data(details) and details["State"]["Health"].get("Log"):
            yield f"{container.name} is still starting, and may be importing or recovering data"
            yield "repeat this command once `docker compose ps` shows it as healthy"
        elif stays_unhealthy(details, spec):
            yield f"{container.name} is unhealthy"
            yield from _quote((details["State"]["Health"].get("Log") or [{}])[-1].get("Output", ""))
            yield "if it is still importing or recovering data, let it finish"
            yield f"otherwise, correct the check of {container.service}, or give it `healthcheck: {{disable: true}}`"


def _inspect_once_started(engine: LocalEngine, id: str) -> Inspected:
    """Inspect a container. If it has data, give its health check some time to reach a verdict."""
    with engine.docker() as docker:
        for details in poll(lambda: docker.inspect_container(id), MAX_START_S):
            if not is_starting_with_data(details):
                break
    return cast(Inspected, details)


def is_starting_with_data(container: Inspected) -> bool:
    """Check whether a container may be importing, migrating or recovering, which a takeover must not interrupt."""
    state = container["State"]
    if state.get("Status") != "running" or (state.get("Health") or {}).get("Status") != "starting":
        return False
    return any(mount.get("RW") for mount in container.get("Mounts") or ())


def is_crashing(container: Inspected, now: datetime) -> bool:
    """Check whether Docker waits to restart a container, or has just done so repeatedly."""
    state = container["State"]
    if state.get("Restarting") or not state.get("Running") or container.get("RestartCount", 0) < 2:
        return bool(state.get("Restarting"))
    return (now - datetime.fromisoformat(state["StartedAt"])).total_seconds() < STABLE_S


def stays_unhealthy(container: Inspected, spec: ServiceSpec) -> bool:
    """Check whether a container fails the health check that its replica would have."""
    state, check = container["State"], spec.healthcheck
    if not state.get("Running") or (state.get("Health") or {}).get("Status") != "unhealthy":
        return False
    return check is None or list(check.test) == (container["Config"].get("Healthcheck") or {}).get("Test")


def _read_output(engine: LocalEngine, id: str) -> str:
    with suppress(ProjectError), engine.docker() as docker:  # Some logging drivers cannot be read.
        lines = read_logs(docker, id, 0, SEARCHED_LINES, counts_seconds=False, has_ended=True)
        return "\n".join([line.text for line in lines])
    return ""


def _quote(output: str) -> list[str]:
    return [f"  | {printable(line)}" for line in select_excerpt(output.splitlines(), MAX_QUOTED_CHARACTERS)]
