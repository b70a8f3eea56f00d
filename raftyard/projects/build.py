"""Builds the images that a document defines with `build`, using Docker Compose, and makes its services run them."""

import shutil
import subprocess
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from raftyard.actors.errors import InvalidRequest, NotPermitted
from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.projects.docker_compose import find_compose, installation_advice
from raftyard.actors.projects.dotenv_file import variables_of
from raftyard.actors.projects.loader import choose_compose
from raftyard.actors.projects.services import default_image_name, name_images
from raftyard.actors.projects.sources import Sources, project_folder, readable
from raftyard.actors.runtimes.containers.images.names import build_mark, normalized_platform, with_tag
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client
from raftyard.server.user_engine import user_engine
lazy from raftyard.actors.runtimes.containers.client.api import EngineFailure
lazy from raftyard.actors.runtimes.interface import EngineAway, EngineRefused

from .docker_build import build_with_docker, needs_docker_build, uses_classic_builder
from .images.delivery import DeliveryOptions, ImageDelivery
from .images.running import keep_pulled_images, keep_rolled_back_builds, replace_undone_build
from .server_facts import DeployedServices

_REPORTED_S = 10.0


def prepare_images(
    client: Client,
    sources: Sources,
    document: dict[str, Any],
    stack: str,
    deployed: DeployedServices,
    options: DeliveryOptions,
    *,
    build: bool,
) -> None:
    """Build the images if the cluster runs containers, and upload the ones that it lacks; clusters that only simulate
    replicas need none. Without `build`, existing images are used. A changed image replaces the service's replicas, even
    if its name is the same. Raises RaftyardError."""
    delivery = ImageDelivery(client, stack, options)
    if not options.builds_pulled:
        keep_pulled_images(delivery, document, stack, deployed, options.tell)
    services = {name: service for name, service in active_services(document).items() if isinstance(service, dict)}
    all_built = name_images(document, stack)
    names = {with_tag(str(document["services"][name]["image"])) for name in all_built}
    users: dict[str, dict[str, Any]] = {}
    for name, service in services.items():
        # Services without `build` can have the image of another service.
        if isinstance(image := service.get("image"), str) and with_tag(image) in names:
            users.setdefault(with_tag(image), {})[name] = service
    if not users or not _runs_containers(client):
        return
    built = tuple(name for name in all_built if build and name in services)
    if built:
        _build(sources, document, stack, built, delivery.platform)
    keeps_builds = not (build or options.is_preview)
    for image, same in users.items():
        if keeps_builds and keep_rolled_back_builds(deployed, same):
            continue
        if not _use_local_image(delivery, document, same, built):
            _keep_uploaded_image(stack, deployed, same, is_preview=options.is_preview)
        elif keeps_builds and replace_undone_build(client, stack, same):
            _forget_builds(document, same)
            options.tell(f"this build of {image} was rolled back; to deploy it again, use `raftyard up --build`")


def _use_local_image(
    delivery: ImageDelivery, document: dict[str, Any], services: Mapping[str, Any], built: Collection[str]
) -> bool:
    """Make services that share an image run this machine's copy of it. Returns False if this machine does not have the
    image."""
    first = max(services, key=lambda name: bool(services[name].get("build")))
    name = services[first]["image"]
    image = delivery.inspect_image(name)
    if image is None:
        return False
    platform = str(services[first].get("platform") or "")
    delivered = delivery.deliver_image(name, image, first, platform, is_built=first in built)
    if exact := delivery.shared_builds.get(name):
        builds = document.setdefault(FINDINGS, {}).setdefault("builds", {})
        builds.update({service["image"]: exact for service in services.values()})
    for service in services.values():
        if delivered != name:
            _pin_image(service, delivered)
        elif service.get("build"):
            service["x-raftyard"] = {"force_update": build_mark(image)} | (service.get("x-raftyard") or {})
    return True


def _forget_builds(document: dict[str, Any], services: Mapping[str, Any]) -> None:
    """Remove the document's record that these services get the image that was built on this machine."""
    for service in services.values():
        document.get(FINDINGS, {}).get("builds", {}).pop(service["image"], None)


def _keep_uploaded_image(
    stack: str, deployed: DeployedServices, services: Mapping[str, Any], *, is_preview: bool
) -> None:
    """Make services keep their last uploaded image, because there is no new build. This only applies to services with
    the default image name, or in a preview to all of them."""
    for name, service in deployed.items():
        image = service["spec"].get("image", "")
        is_meant = name in services and (is_preview or services[name]["image"] == default_image_name(stack, name))
        if is_meant and image.startswith("sha256:"):
            _pin_image(services[name], image)


def _pin_image(service: dict[str, Any], id: str) -> None:
    service["image"] = id
    service.pop("pull_policy", None)


def _build(sources: Sources, document: dict[str, Any], stack: str, services: tuple[str, ...], platform: str) -> None:
    """Build for the server's `platform`, if that is known, unless a service states another."""
    compose = find_compose()
    names = ", ".join(services)
    if compose is None:
        raise InvalidRequest(f"{sources.label}: Docker Compose is needed to build {names}; {installation_advice()}")
    compose = choose_compose(compose, sources, stack)
    environment, own_platform = _describe_builder(sources)
    is_foreign = platform not in ("", own_platform)
    if is_foreign:
        environment["DOCKER_DEFAULT_PLATFORM"] = platform
    stated = {normalized_platform(document["services"][name].get("platform") or own_platform) for name in services}
    with_buildkit = needs_docker_build(compose, environment)
    if with_buildkit or ((is_foreign or stated != {own_platform}) and uses_classic_builder(compose, environment)):
        if not shutil.which("docker", path=environment.get("PATH")):
            why = f"the command docker is needed to build {names} for another processor"
            raise InvalidRequest(f"{sources.label}: {why}")
        variables = variables_of(project_folder(sources), tuple(map(Path, sources.env_files)), environment)
        is_built = build_with_docker(document, services, environment, variables, with_buildkit=with_buildkit)
    else:
        # The output is for people; standard output is reserved for the result of this command.
        with readable(sources) as copied:
            words = [*compose.command, *copied.options(stack), "build", *services]
            is_built = subprocess.run(words, env=environment, stdout=2, check=False).returncode == 0
    if not is_built:
        why = f"{sources.label}: {names} could not be built, so nothing was deployed"
        needs = f"the server runs {platform}; after an `exec format error`, install QEMU (package qemu-user-static)"
        raise InvalidRequest(f"{why}\n  {needs}" if is_foreign else why)


def _describe_builder(sources: Sources) -> tuple[dict[str, str], str]:
    """Return the environment for builds with the user's engine, and that engine's platform. For Podman, BuildKit would
    be a container with its own image; Podman's builder needs neither."""
    try:
        engine = user_engine()
        with engine.client():
            defaults = {"DOCKER_BUILDKIT": "0"} if engine.is_podman else {}
    except (EngineAway, EngineRefused, EngineFailure) as error:
        raise InvalidRequest(f"there is no engine to build images with: {error}") from None
    tls = {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": engine.certs} if engine.certs else {}
    # An attestation would give the same image another digest with every build.
    defaults |= {"COMPOSE_BAKE": "false", "BUILDX_NO_DEFAULT_ATTESTATIONS": "1"}
    return defaults | sources.environment() | {"DOCKER_HOST": engine.url} | tls, normalized_platform(engine.platform)


def _runs_containers(client: Client) -> bool:
    """Check whether the cluster runs containers, by asking the first node that responds.

    A server that has just started is given time to find out its runtimes. A token that may only deploy stacks cannot
    see nodes. The answer is then yes, because such a token is rarely used with a simulation.
    """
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
