"""Where Podman's compatible API differs from Docker's: it ignores settings that it does not know, without an error.

Each of them is passed in the way that Podman reads, or refused with the reason.
"""

from hashlib import sha256
from pathlib import Path
from typing import Any

from ...storage.durable_files import PUBLIC, make_folder, replace_file
from ..interface import EngineRefused
from .client.api import version_numbers

_GPUS_SINCE = (5, 4)
"""The first version that reads device requests, and only for the Container Device Interface."""


def for_podman(body: dict[str, Any], version: str, *, usual_runtime: str, profiles: Path | None) -> dict[str, Any]:
    """The body of `POST /containers/create` for Podman.

    version: such as `Podman 5.4.0`. usual_runtime: the program that runs all of its containers. profiles: a folder on
    the engine's machine for seccomp profiles, which Podman reads from files, or None. Raises EngineRefused.
    """
    host = dict(body["HostConfig"])
    if host.get("DeviceRequests"):
        host["DeviceRequests"] = [_gpus(request, version) for request in host["DeviceRequests"]]
    runtime = host.pop("Runtime", "")
    if runtime not in ("", usual_runtime):
        raise EngineRefused(
            f"Podman cannot run a single container with {runtime}: remove `runtime`, use Docker, or set it for all "
            "containers in containers.conf"
        )
    if host.get("CgroupnsMode") == "host":
        raise EngineRefused("Podman ignores `cgroup: host`: remove it, or use Docker")
    host["LogConfig"] = {"Type": "json-file", "Config": _log_size(host["LogConfig"]["Config"])}
    if host.get("SecurityOpt"):
        options = [_security_option(option, profiles) for option in host["SecurityOpt"]]
        host["SecurityOpt"] = [option for option in options if option]
    found = body | {"HostConfig": host}
    if domain := found.pop("Domainname", ""):
        if not found.get("Hostname"):
            raise EngineRefused("Podman ignores `domainname` without `hostname`: set both, or remove it")
        found["Hostname"] = f"{found['Hostname']}.{domain}"
    # A name without a value would get its value from the engine's own environment.
    unset = [variable for variable in found.get("Env", ()) if "=" not in variable]
    if unset:
        found["Env"] = [variable for variable in found["Env"] if "=" in variable]
        found["UnsetEnv"] = unset
    return found


def _gpus(request: dict[str, Any], version: str) -> dict[str, Any]:
    if version_numbers(version) < _GPUS_SINCE:
        raise EngineRefused(f"{version} would start the replica without its GPU: Podman 5.4 or Docker is needed")
    if request.get("Driver") == "cdi":
        return request
    if request.get("Driver", "nvidia") != "nvidia" or request.get("Count", -1) != -1:
        raise EngineRefused("Podman only finds other devices by their CDI names: list them in `devices`, or use Docker")
    return {"Driver": "cdi", "DeviceIDs": [f"nvidia.com/gpu={device}" for device in request.get("DeviceIDs", ["all"])]}


def _log_size(options: dict[str, str]) -> dict[str, str]:
    """Podman has one log file, and `logs/podman.py` keeps the previous one. Each gets half of the total size."""
    size_mib, files = int(options["max-size"].removesuffix("m")), int(options["max-file"])
    return {"max-size": f"{size_mib * files * 512}k"}


def _security_option(option: str, profiles: Path | None) -> str:
    """Convert a security option for Podman. Docker takes a seccomp profile as text, whereas Podman needs the path of a
    file. Older versions of Podman accept no value for `no-new-privileges`."""
    name, _, value = option.partition("=")
    if name == "no-new-privileges":
        return "" if value == "false" else name
    if name != "seccomp" or not value.startswith("{"):
        return option
    if profiles is None:
        raise EngineRefused(
            "Podman on another machine cannot be sent a seccomp profile: use Docker there, or remove it"
        )
    make_folder(profiles)
    file = profiles / f"{sha256(value.encode()).hexdigest()[:16]}.json"
    if not file.exists() or file.read_bytes() != value.encode():
        replace_file(file, value.encode(), mode=PUBLIC)
    return f"seccomp={file}"
