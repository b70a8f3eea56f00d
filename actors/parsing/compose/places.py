"""Finds keys of a Compose file that are valid, but in the wrong place. Usually their indentation is wrong."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..errors import InvalidCall

_MAIN = ("image", "build", "command", "entrypoint", "extends", "x-raftyard")
"""Every service has at least one of these."""


def check_places(
    document: object, *, top: Collection[str], of_service: Collection[str], of_deploy: Collection[str]
) -> None:
    """Check where the keys are that belong to the document, to services, and to `deploy`. Raises InvalidCall."""
    if not isinstance(document, Mapping):
        return
    for key in document:
        if key in of_service and key not in top:
            raise InvalidCall(f"$.{key}", f"{key} belongs to a service", f"indent {key} below the name of its service")
    services = document.get("services")
    for name, service in services.items() if isinstance(services, Mapping) else ():
        path = f"$.services.{name}"
        if name in of_service and not _is_service(service):
            others = f", or put it at the start of a line, like services, to declare {name}" if name in top else ""
            raise InvalidCall(path, f"{name} is not a service", f"indent {name} below the name of its service{others}")
        for key in service if isinstance(service, Mapping) else ():
            if key in of_deploy and key not in of_service:
                raise InvalidCall(f"{path}.{key}", f"{key} belongs to deploy", f"write deploy: and {key} below it")


def _is_service(given: Any) -> bool:
    return given is None or (isinstance(given, Mapping) and (not given or any(key in given for key in _MAIN)))
