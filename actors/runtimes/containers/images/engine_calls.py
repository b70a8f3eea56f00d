"""What pulls, copies and the removal of images have in common."""

from typing import Any

from ..client.api import EngineApi, EngineFailure


def remove_image(api: EngineApi, reference: str) -> bool:
    """Remove a name, or an image by its ID. Returns False if it is in use."""
    try:
        with api.client() as client:
            client.remove_image(reference)
    except EngineFailure as failure:
        return failure.status == 404
    return True


def reported_error(line: dict[str, Any]) -> str:
    """Why a pull or a load has failed, if this line says so. `error` is deprecated, and newer Podman omits it."""
    detail = line.get("errorDetail")
    message = detail.get("message") if isinstance(detail, dict) else detail
    if message or line.get("error"):
        return str(message or line["error"])
    return "the engine does not say why" if "error" in line or "errorDetail" in line else ""
