"""Has Docker Compose build the images that a document defines with `build`."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any

from raftyard.actors.errors import NotPermitted
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.api.client import Client
from raftyard.server.user_engine import user_engine

from ..errors import Invalid
from ..polling import poll
from .docker_build import build_with_docker, needs_docker_build
from .docker_compose import find_compose, installation_advice
from .plain import variables_of
from .sources import Sources, project_folder, project_name, readable

_REPORTED_S = 10.0


def name_images(document: dict[str, Any], stack: str) -> tuple[str, ...]:
    """Set the image name of each service that is built, as Compose does, and return these services."""
    built = [
        name
        for name, service in document["services"].items()
        if isinstance(service, dict) and service.get("build")
    ]
    for name in built:
        service = document["services"][name]
        service["image"] = service.get("image") or f"{project_name(stack)}-{name}"
    return tuple(built)


def prepare_images(
    client: Client, sources: Sources, document: dict[str, Any], stack: str, *, build: bool
) -> None:
    """Build the images if the cluster runs containers; clusters that only simulate replicas need none. Without
    `build`, existing images are inspected. A changed image replaces the service's replicas, even if its name is the
    same. Raises Failed."""
    built = tuple([name for name in name_images(document, stack) if name in active_services(document)])
    if not built or not _runs_containers(client):
        return
    if build:
        _build(sources, document, stack, built)
    for name in built:
        service = document["services"][name]
        mark = _mark_of(service["image"])
        if mark is not None:
            service["x-raftyard"] = {"force_update": mark} | (service.get("x-raftyard") or {})


def _build(sources: Sources, document: dict[str, Any], stack: str, services: tuple[str, ...]) -> None:
    compose, names = find_compose(), ", ".join(services)
    if compose is None:
        raise Invalid(f"{sources.label}: Docker Compose is needed to build {names}; {installation_advice()}")
    environment = _environment(sources)
    if needs_docker_build(compose, environment):
        variables = variables_of(project_folder(sources), tuple(map(Path, sources.env_files)), environment)
        is_built = build_with_docker(document, services, environment, variables)
    else:
        # The output is for people; standard output is reserved for the result of this command.
        with readable(sources) as copied:
            words = [*compose.command, *copied.options(stack), "build", *services]
            is_built = subprocess.run(words, env=environment, stdout=2, check=False).returncode == 0
    if not is_built:
        raise Invalid(f"{sources.label}: {names} could not be built, so nothing was deployed")


def _environment(sources: Sources) -> dict[str, str]:
    """The builder of Docker Compose, with the engine that runs the replicas. For Podman, BuildKit would be a
    container with its own image; Podman's builder needs neither."""
    from raftyard.actors.runtimes.containers.client.api import EngineFailure
    from raftyard.actors.runtimes.interface import EngineAway, EngineRefused

    try:
        engine = user_engine()
        with engine.client():
            defaults = {"DOCKER_BUILDKIT": "0"} if engine.is_podman else {}
    except (EngineAway, EngineRefused, EngineFailure) as error:
        raise Invalid(f"there is no engine to build images with: {error}") from None
    tls = {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": engine.certs} if engine.certs else {}
    # An attestation would give the same image another digest with every build.
    defaults |= {"COMPOSE_BAKE": "false", "BUILDX_NO_DEFAULT_ATTESTATIONS": "1"}
    return defaults | sources.environment() | {"DOCKER_HOST": engine.url} | tls


def _runs_containers(client: Client) -> bool:
    """Judged by the first node that responds. A server that has just started is given time to find out its runtimes.
    A token that may only deploy stacks cannot see nodes, and is hardly used with a simulation."""
    try:
        for runtimes in poll(lambda: _read_runtimes(client), _REPORTED_S):
            if runtimes or client.ask("GET", "stats").get("is_simulated", True):
                break
    except NotPermitted:
        return True
    return "container" in runtimes


def _read_runtimes(client: Client) -> list[str]:
    nodes = [node for node in client.ask("GET", "nodes")["results"] if node["accessible"]]
    return list(client.ask("GET", f"nodes/{nodes[0]['address']}").get("runtimes") or ()) if nodes else []


def _mark_of(image: str) -> int | None:
    """A number that differs for different images, or None if the engine does not have the image."""
    from raftyard.actors.runtimes.containers.client.api import EngineFailure
    from raftyard.actors.runtimes.containers.images.names import build_mark
    from raftyard.actors.runtimes.interface import EngineAway, EngineRefused

    try:
        with user_engine().client() as engine:
            return build_mark(engine.inspect_image(image))
    except (EngineAway, EngineRefused, EngineFailure):
        return None
