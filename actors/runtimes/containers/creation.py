"""Creates a container, and replaces it before its start if the engine did not create what was requested.

Only the result shows which image a name meant at that moment, which log options the daemon adds, and which settings it
discards. A container cannot be changed afterwards, and neither can its labels.
"""

from typing import Any

from .client.api import EngineApi
from .labels import WARNINGS
from .log_config import is_unlimited, with_rotation
from .request_body import ContainerRequest


def create_container(api: EngineApi, request: ContainerRequest, body: dict[str, Any], name: str) -> str:
    """Create a container and return its ID. `body` is the body of the request, adapted to the engine."""
    with api.client() as client:
        answer = client.create_container_from_config(body, name)
        try:
            corrected = _correct_body(api, request, body, answer)
        except BaseException:
            client.remove_container(answer["Id"], v=True, force=True)
            raise
        if corrected != body:
            client.remove_container(answer["Id"], v=True, force=True)
            answer = client.create_container_from_config(corrected, name)
    return str(answer["Id"])


def _correct_body(
    api: EngineApi, request: ContainerRequest, body: dict[str, Any], answer: dict[str, Any]
) -> dict[str, Any]:
    corrected, host = dict(body), body["HostConfig"]
    if warnings := answer.get("Warnings"):
        corrected["Labels"] = body["Labels"] | {WARNINGS: " ".join([body["Labels"][WARNINGS], *warnings]).strip()}
    if body["Image"] == request.image.reference and not is_unlimited(host["LogConfig"]):
        return corrected
    with api.client() as client:
        details = client.inspect_container(answer["Id"])
    if details["Image"].removeprefix("sha256:") != request.image.id.removeprefix("sha256:"):
        corrected["Image"] = request.image.reference
    if is_unlimited(details["HostConfig"]["LogConfig"]):
        api.lacks_log_rotation = True
        corrected["HostConfig"] = host | {"LogConfig": with_rotation(host["LogConfig"], request.logging)}
    return corrected
