"""Lists the texts of a spec that anybody may see, and hides all others.

Any variable, argument or label can be a credential, whatever it is called. So a token that may not change a service
only gets the fields below, and plans print no others. A new field is hidden until it is listed here. Numbers, flags and
the names in maps, such as the names of variables, are always shown.

These functions work on specs as JSON. A path has neither the positions in lists nor the names of networks and
dependencies: `volumes.target`, `networks.*.aliases`.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from .credentials import HIDDEN


def _list_paths(parent: str, fields: str) -> list[str]:
    return [f"{parent}.{field}" for field in fields.split()]


PUBLIC = frozenset(
    {
        *("mode", "description", "image", "runtime", "pull_policy", "schedule", "time_zone", "overlap"),
        *("depends_on.*", "restarts_with", "pre_start_of", "container_name", "hostname", "user", "working_dir"),
        *("network_mode", "extra_hosts", "dns", "expose", "pid", "ipc", "stop_signal"),
        *("cap_add", "cap_drop", "devices", "group_add", "security_opt"),
        *("reservations.gpu_models", "restart.condition", "autoscale.metric", "logging.driver"),
        *("secrets.target", "configs.target", "check_pages.domain"),
        *_list_paths("update", "order failure_action"),
        *_list_paths("rollback", "order failure_action"),
        *_list_paths("ports", "protocol mode host_ip"),
        *_list_paths("domains", "name path match allow protocol"),
        *_list_paths("placement", "constraints preferences profile tied_to"),
        *_list_paths("placement", "taken_over.nodes guarded.nodes guarded.ports"),
        *_list_paths("placement", "platforms.os platforms.arch affinities.constraint affinities.service"),
        *_list_paths("volumes", "type source target options driver driver_opts.type driver_opts.device"),
        *_list_paths("volumes", "subpath recursive"),
        *_list_paths("networks.*", "aliases ipv4_address ipv6_address driver"),
        *_list_paths("networks.*", "ipam_driver mac_address link_local_ips interface_name"),
        *_list_paths("networks.*.subnets", "subnet gateway ip_range aux_addresses.*"),
        *_list_paths("backups", "volume to schedule time_zone project_path"),
        *_list_paths("engine_options", "platform runtime cpuset cgroup userns_mode uts ipc_of pid_of volume_image"),
        *_list_paths("engine_options", "domainname dns_search dns_opt endpoint_mode device_cgroup_rules unset_env"),
        *_list_paths("engine_options", "post_start.user post_start.working_dir pre_stop.user pre_stop.working_dir"),
        *_list_paths("engine_options", "cgroup_parent mac_address"),
        *_list_paths("engine_options.device_requests", "driver device_ids capabilities"),
        *_list_paths("engine_options.blkio_config", "weight_device.path device_read_bps.path device_read_iops.path"),
        *_list_paths("engine_options.blkio_config", "device_write_bps.path device_write_iops.path"),
    }
)
_MAPS = ("depends_on", "networks", "networks.*.subnets.aux_addresses")
"""The maps that have public texts below names that users choose."""
_CHECK = "healthcheck.test"


def extend_path(path: str, key: str) -> str:
    """Return the path of a field, or of an entry of a map."""
    if not path:
        return key
    return f"{path}.*" if path in _MAPS else f"{path}.{key}"


def is_text(part: object) -> bool:
    """Check whether a part of a spec is a string, or a list of words such as a command."""
    if isinstance(part, list | tuple):
        return bool(part) and isinstance(part[0], str)
    return isinstance(part, str)


def hide_values(part: Any, path: str = "") -> Any:
    """Return a spec, or its part at `path`, with `<hidden>` in place of each text that is not public."""
    if is_text(part):
        return part if path in PUBLIC else _hide_text(part, path)
    if isinstance(part, Mapping):
        return {key: hide_values(item, extend_path(path, key)) for key, item in part.items()}
    if isinstance(part, list | tuple):
        return [hide_values(item, path) for item in part]
    return part


def _hide_text(text: str | list[str], path: str) -> str | list[str]:
    if isinstance(text, str):
        return HIDDEN
    if path == _CHECK:
        # The first word is CMD, CMD-SHELL or NONE.
        return [text[0], HIDDEN] if len(text) > 1 else text
    return [HIDDEN]


def hide_changed_value(value: Any, field: str) -> Any:
    """Hide the old or new value of a field as plans name it: `env.MODE`, `secrets./run/secrets/key`."""
    keys = field.split(".")
    if keys[0] in ("secrets", "configs"):
        return hide_values(value, keys[0])
    path = ""
    for key in keys:
        path = extend_path(path, key)
    return hide_values(value, path)


def list_texts(part: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield the path and the value of each text of a spec. The words of a list are joined with spaces."""
    if is_text(part):
        yield path, part if isinstance(part, str) else " ".join(part)
    elif isinstance(part, Mapping):
        for key, item in part.items():
            yield from list_texts(item, extend_path(path, key))
    elif isinstance(part, list | tuple):
        for item in part:
            yield from list_texts(item, path)
