"""Lets Raftyard decide which health Docker reports for a container (`replicas/engine/traefik_health.py`).

Docker's check runs a file in the container, which is either a program that succeeds, or empty. Many images have no
shell, so that program is Docker's own `docker-init`, which needs no libraries.
"""

import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Literal

from ..interface import EngineRefused
from .client.api import EngineApi, refusing
from .labels import LABEL
from .tar_archives import TarEntry, pack_tar

SHOWS_HEALTH = f"{LABEL}shows-health"
_FOLDER, _FILE = "/.raftyard", "healthy"
_NANO = 1_000_000_000
_CHECK = {
    "Test": ["CMD", f"{_FOLDER}/{_FILE}", "--version"],
    "Interval": 2 * _NANO,
    "Retries": 2,
    # A busy machine must not look like a failure, and neither must a slow start.
    "Timeout": 300 * _NANO,
    "StartPeriod": 3_600 * _NANO,
    "StartInterval": _NANO,
}
_INIT_FOLDERS = ("/usr/local/libexec/docker", "/usr/libexec/docker", "/usr/local/lib/docker", "/usr/lib/docker")
"""Where Docker looks for `docker-init` before it searches the path."""


def can_show_health(api: EngineApi) -> bool:
    """Check whether Raftyard can control the health that this engine reports. Podman runs no checks, and this machine's
    `docker-init` may not run on a remote machine."""
    return not (api.is_podman or api.is_remote) and _find_init() is not None


def with_shown_health(body: dict[str, Any]) -> dict[str, Any]:
    """Add the health check to a container's request body. The check fails until `show_health` is called."""
    body = body | {"Healthcheck": _CHECK, "Labels": body["Labels"] | {SHOWS_HEALTH: "true"}}
    if body["HostConfig"].get("ReadonlyRootfs"):
        body["Volumes"] = body.get("Volumes", {}) | {_FOLDER: {}}
    return body


def show_health(api: EngineApi, id: str, is_healthy: bool) -> None:
    """See `Runtime.show_health`."""
    try:
        program = Path(_find_init() or "docker-init").read_bytes() if is_healthy else b""
    except OSError as error:
        raise EngineRefused(f"docker-init cannot be read: {error.strerror}") from error
    with refusing(api) as client:
        place = _FOLDER if client.inspect_container(id)["HostConfig"].get("ReadonlyRootfs") else "/"
        entry = TarEntry(os.path.relpath(f"{_FOLDER}/{_FILE}", place), program, mode=0o555 if is_healthy else 0o444)
        client.put_archive(id, place, pack_tar([entry]))


def read_engine_health(row: Mapping[str, Any]) -> Literal["", "passing", "failing"]:
    """Return `ObservedReplica.engine_health` for a row of the engine's list."""
    status = row.get("Status", "")
    if status.endswith(("(health: starting)", "(unhealthy)")):
        return "failing"
    return "passing" if status.endswith("(healthy)") else ""


def _find_init() -> str | None:
    return shutil.which("docker-init", path=os.pathsep.join([*_INIT_FOLDERS, *os.get_exec_path()]))
