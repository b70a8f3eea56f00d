"""Says which keys take effect with the first `up` after an upgrade from 0.9, which ignored them.

That `up` replaces containers although their file may be the same. Delete this module in the release after 0.10.
"""

from collections.abc import Iterator, Mapping
from typing import Any

lazy from raftyard.actors.responses import StackDetail

from .notes import Notes

_APPLIES_ALL_KEYS = "deployed by a release that applies all keys"
_OPTIONS = (
    *("annotations", "blkio_config", "cgroup_parent", "cpu_period", "cpu_quota", "cpu_rt_period", "cpu_rt_runtime"),
    *("cpu_shares", "mac_address", "mem_swappiness", "oom_kill_disable", "oom_score_adj", "storage_opt"),
)
"""The engine options with the same name in a Compose file."""
_OF_ENDPOINTS = ("mac_address", "link_local_ips", "interface_name", "priority", "gw_priority")

Json = Mapping[str, Any]


def tell_applied_keys(before: StackDetail | None, deployed: StackDetail, document: Json, notes: Notes) -> None:
    """Print the keys that this deployment is the first to apply, unless a release that applies all keys has already
    deployed the stack."""
    notes.remember(_APPLIES_ALL_KEYS)
    if before is None or notes.is_known(_APPLIES_ALL_KEYS):
        return
    earlier = {service["name"]: service["spec"] for service in before["services"]}
    paths: list[str] = []
    for service in deployed["services"]:
        name = service["name"].removeprefix(f"{deployed['name']}_")
        if service["name"] in earlier and name in document["services"]:
            had = set(_list_keys(earlier[service["name"]], document, name))
            paths += [path for path in _list_keys(service["spec"], document, name) if path not in had]
    if paths:
        listed = ", ".join(dict.fromkeys(paths))
        notes.tell(f"these keys now take effect, so the containers that use them are replaced: {listed}")


def _list_keys(spec: Json, document: Json, name: str) -> Iterator[str]:
    """List the paths of the keys that 0.9 ignored, and that this spec of a service applies."""
    path, keys = f"services.{name}", document["services"][name]
    options = spec.get("engine_options", {})
    yield from [f"{path}.{key}" for key in _OPTIONS if key in options]
    if "check_times" in options:
        yield f"{path}.healthcheck"
    if "pull_interval_s" in options:
        yield f"{path}.pull_policy"
    if "device_requests" in options:
        yield f"{path}.gpus" if keys.get("gpus") else f"{path}.deploy.resources.reservations.devices"
    for mount in spec.get("volumes", ()):
        if keys.get("use_api_socket") and mount["target"] == "/var/run/docker.sock":
            yield f"{path}.use_api_socket"
        yield from [f"{path}.volumes[{mount['target']}].{key}" for key in _list_mount_keys(mount)]
        if "labels" in mount and "source" in mount:
            yield f"volumes.{mount['source']}.labels (once the volume is created again)"
    for network, settings in spec.get("networks", {}).items():
        yield from [f"{path}.networks.{network}.{key}" for key in _OF_ENDPOINTS if key in settings]
        if "endpoint_opts" in settings:
            yield f"{path}.networks.{network}.driver_opts"
        for field in ("labels", "ipam_driver", "ipam_options"):
            if field in settings:
                yield f"networks.{network}.{field.replace('_', '.')} (once the network is created again)"


def _list_mount_keys(mount: Json) -> Iterator[str]:
    options = mount.get("options", "").split(",")
    if "nocopy" in options:
        yield "volume.nocopy"
    if "labels" in mount and "source" not in mount:
        yield "volume.labels (once the volume is created again)"
    if "recursive" in mount:
        yield "bind.recursive"
    if mount.get("type") == "tmpfs" and mount.get("read_only") and "ro" in options:
        yield "read_only"
