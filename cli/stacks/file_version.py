"""Tells `raftyard run` what the project's files say about a service, which may differ from what is deployed."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import load
from raftyard.actors.projects.services import name_images
from raftyard.actors.runtimes.containers.images.names import with_tag
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.client import Client
from raftyard.projects.images.delivery import DeliveryOptions, ImageDelivery, known_id
from raftyard.projects.local_engine import find_local_engine
from raftyard.projects.server_facts import deployed_services
from raftyard.projects.service_choice import ServiceChoice, load_chosen

from ..client.stated_project import stated_sources
from ..errors import Invalid
from ..wrapping import echo_wrapped
from .deployment_request import Deployment
from .file_messages import echo_note, naming
from .reading import read_project


def has_service(stack: str, service: str) -> bool:
    """Check whether the files describe a service, in any profile. Raises WrongFile."""
    document = load(stated_sources()._replace(profiles=("*",)), stack).document
    return service.removeprefix(f"{stack}_") in document["services"]


def refuse_beside_compose(client: Client, stack: str) -> None:
    """Raise Invalid if Docker Compose still runs the project, because a command would not find its services."""
    engine = None if deployed_services(client, stack) else find_local_engine(client)
    if engine and any(container.is_running for container in engine.list_compose_containers(stack)):
        raise Invalid(f"Docker Compose runs {stack}; use `docker compose run`, or take it over with `raftyard up`")


def read_service(client: Client, stack: str, service: str, *, is_deployed: bool) -> tuple[dict[str, Any], ServiceSpec]:
    """Prepare a service as `up --no-deps` would, including its build. Returns the document, and the spec with the exact
    image of that build. Raises Failed and RaftyardError."""
    sources = stated_sources()
    deployment = Deployment(sources=sources, name=stack, is_up=True, choice=_choose_only(stack, service))
    document = read_project(client, deployment, deployed_services(client, stack), echo_note).document
    with naming(sources.label, sources):
        if is_deployed:  # Otherwise, the server checks the document when it creates the command.
            client.ask("POST", "plan", {"stack": {"name": stack, "document": document}})  # It fails if `up` would.
        read = read_stack(stack, document)
    spec = dict(read.services)[service]
    return document, replace(spec, image=read.networking.findings.builds.get(spec.image, spec.image))


def warn_of_other_image(client: Client, service: Mapping[str, Any]) -> None:
    """Warn if the project's files give a service another image than the deployed one, as Docker Compose would use
    that."""
    stack = service["stack"]
    choice = _choose_only(stack, service["name"])
    try:
        document = load_chosen(stated_sources(), stack, choice).document
    except WrongFile, InvalidRequest:
        return  # The deployed version needs no file.
    name_images(document, stack)
    wanted = str(document["services"][choice.names[0]].get("image") or "")
    if wanted and (difference := _describe_difference(client, service, wanted)):
        advice = "to use the file's image and variables, add --from-file"
        echo_wrapped(printable(f"warning: {difference}; {advice}"), err=True)


def _choose_only(stack: str, service: str) -> ServiceChoice:
    return ServiceChoice((service.removeprefix(f"{stack}_"),), with_dependencies=False)


def _describe_difference(client: Client, service: Mapping[str, Any], wanted: str) -> str:
    """Say how the deployed image differs from the one that the file names. Empty if they are the same."""
    deployed = service["spec"].get("image", "")
    if with_tag(deployed) == with_tag(wanted):
        # A build or a pull may have given the name to another image.
        engine, pinned = find_local_engine(client), service.get("pinned_image", "")
        image = engine.find_image(wanted) if engine and pinned else {}
        if not image or _shorten(pinned) in map(_shorten, (image["Id"], *(image.get("RepoDigests") or ()))):
            return ""
        return f"this runs the deployed image {_shorten(pinned)}, but {wanted} is now {_shorten(image['Id'])}"
    if deployed.startswith("sha256:"):
        # An upload has no name, so only this machine's image can show that it is the same.
        local = ImageDelivery(client, service["stack"], DeliveryOptions(is_preview=True)).inspect_image(wanted)
        if local is not None and known_id(local) == deployed:
            return ""
        deployed = _shorten(deployed)
    return f"this runs the deployed image {deployed}, but the file names {wanted}"


def _shorten(exact_image: str) -> str:
    """Abbreviate an ID or a digest, as Docker does."""
    return exact_image.rpartition("sha256:")[2][:12]
