"""Tells `raftyard run` what the project's files say about a service, which may differ from what is deployed."""

import re
from collections.abc import Mapping
from typing import Any

import click
from msgspec.structs import replace

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.dotenv_file import variables_of
from raftyard.actors.projects.file import WrongFile, read_yaml
from raftyard.actors.projects.loader import load
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, variable_files
from raftyard.actors.runtimes.containers.images.names import with_tag
from raftyard.actors.state.specs.credentials import HIDDEN, hidden_values
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.client import Client
from raftyard.projects.images.delivery import DeliveryOptions, ImageDelivery, known_id
from raftyard.projects.local_engine import find_local_engine
from raftyard.projects.server_facts import deployed_services
from raftyard.projects.service_choice import ServiceChoice, load_chosen

from ..client.stated_project import stated_sources
from ..errors import Failed, Invalid
from ..wrapping import echo_wrapped
from .dangers import is_attended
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


def should_use_file(client: Client, service: Mapping[str, Any]) -> bool:
    """Decide whether a command gets the file's version of a deployed service, as it would under Docker Compose.

    It does if its own environment selects another image, as in `TAG=2 raftyard run`. Any other difference may be an
    edit that is not deployed yet, or a variable that cron lacks. A script then gets the deployed version with a
    warning, and a terminal is asked. Raises Failed."""
    stack, sources = service["stack"], stated_sources()
    choice = _choose_only(stack, service["name"])
    try:
        loaded = load_chosen(sources, stack, choice)
    except WrongFile, InvalidRequest:
        return False  # The deployed version needs no file.
    name = choice.names[0]
    wanted = read_specs(stack, loaded.document).get(name)
    if wanted is None:
        return False
    difference = _describe_difference(client, service, wanted.image) if wanted.image else ""
    deployed_image = service["spec"].get("image", "")
    # The name of an upload is unknown, so it may well be the one that the file has.
    has_other_name = not deployed_image.startswith("sha256:") and with_tag(deployed_image) != with_tag(wanted.image)
    if difference and has_other_name and _environment_selects_image(sources, name):
        return True
    if not difference and not loaded.unset:
        difference = _describe_other_variables(service["spec"].get("env", {}), wanted.env)
    if difference:
        advice = "to use the file's image and variables, add --from-file"
        echo_wrapped(printable(f"warning: {difference}; {advice}"), err=True)
        if is_attended() and not click.confirm("Use the deployed version?", err=True):
            raise Failed("the command was not run")
    return False


def _environment_selects_image(sources: Sources, service: str) -> bool:
    """Check whether the environment overrides a variable in the last part of a service's image, such as its tag."""
    try:
        stored = variables_of(project_folder(sources), tuple(variable_files(sources)), {})
        documents = [read_yaml(file) for file in compose_files(sources)]
    except WrongFile:
        return False
    names: list[str] = []
    for document in documents:
        match ((document or {}).get("services") or {}).get(service):
            case {"image": str(image)}:
                names = re.findall(r"\$\{?(\w+)", image.rpartition("/")[2])
    return any(sources.variable(name) not in ("", stored.get(name)) for name in names)


def _describe_other_variables(deployed: Mapping[str, str], wanted: Mapping[str, str]) -> str:
    """Name the variables to which the file gives another value, as far as the server shows the deployed ones."""
    shown = hidden_values(wanted)
    names = [name for name, value in wanted.items() if deployed.get(name) not in (value, shown[name], HIDDEN)]
    return f"this runs with the deployed variables, but the file has another {', '.join(names)}" if names else ""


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
