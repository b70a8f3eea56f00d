"""Reads the services of a loaded document as the server will, including the names of the images that are built."""

from typing import Any

from ..parsing.compose.document import read_stack
from ..parsing.errors import InvalidCall
from ..state.specs.service import ServiceSpec
from .sources import project_name


def read_specs(stack: str, document: dict[str, Any], *, with_steps: bool = False) -> dict[str, ServiceSpec]:
    """Parse the services, by their names in the file. Empty if the file is invalid, which the server will explain.
    `with_steps` adds the jobs for `pre_start`."""
    name_images(document, stack)
    try:
        specs = {name.removeprefix(f"{stack}_"): spec for name, spec in read_stack(stack, document).services}
    except InvalidCall:
        return {}
    return {name: spec for name, spec in specs.items() if with_steps or name in document["services"]}


def name_images(document: dict[str, Any], stack: str) -> tuple[str, ...]:
    """Set the image name of each service that is built, as Compose does, and return these services."""
    built = [
        name for name, service in document["services"].items() if isinstance(service, dict) and service.get("build")
    ]
    for name in built:
        service = document["services"][name]
        service["image"] = service.get("image") or default_image_name(stack, name)
    return tuple(built)


def default_image_name(stack: str, service: str) -> str:
    """Return the name that Compose gives the build of a service without `image`."""
    return f"{project_name(stack)}-{service}"
