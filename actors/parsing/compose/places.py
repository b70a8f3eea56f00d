"""Finds keys of a Compose file that are valid, but in the wrong place. Usually their indentation is wrong."""

from collections.abc import Collection, Mapping
from typing import Any

from ..errors import InvalidCall

_MAIN = ("image", "build", "command", "entrypoint", "extends", "x-raftyard")
"""Every service has at least one of these keys."""


def check_places(
    document: object, *, top: Collection[str], of_service: Collection[str], of_deploy: Collection[str]
) -> None:
    """Check that the keys of the document, of services and of `deploy` are each at their own level. Raises
    InvalidCall."""
    if not isinstance(document, Mapping):
        return
    for key in document:
        if key in of_service and key not in top:
            raise InvalidCall(f"$.{key}", f"{key} belongs to a service", f"indent {key} below the name of its service")
    services = document.get("services")
    if not isinstance(services, Mapping):
        return
    for name, service in services.items():
        path = f"$.services.{name}"
        if name in of_service and not _is_service(service):
            others = f", or put it at the start of a line, like services, to declare {name}" if name in top else ""
            raise InvalidCall(path, f"{name} is not a service", f"indent {name} below the name of its service{others}")
        if not isinstance(service, Mapping):
            continue
        for key in service:
            if key in of_deploy and key not in of_service:
                raise InvalidCall(f"{path}.{key}", f"{key} belongs to deploy", f"write deploy: and {key} below it")


def _is_service(given: Any) -> bool:
    return given is None or (isinstance(given, Mapping) and (not given or any(key in given for key in _MAIN)))
