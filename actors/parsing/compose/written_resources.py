"""Writes the volumes, networks, secrets and configs of services with Compose's keys, for `writer.py`."""

import posixpath
import re
from collections.abc import Mapping
from typing import Any

import msgspec

from ...state.specs.containers import Mount, MountedFile, Network
from ...state.specs.credentials import HIDDEN
from ...state.specs.service import ServiceSpec
from .extensions import OURS
from .mounts import name_bind_options
from .values import FILE_DIRECTORIES


class WrittenResources:
    """Writes the keys with which services use resources, and collects the matching top-level definitions in `top`."""

    def __init__(self) -> None:
        self.top: dict[str, dict[str, Any]] = {}

    def write_keys(self, spec: ServiceSpec) -> dict[str, Any]:
        """Return the keys of a service. Keys that it does not need are empty."""
        return {
            "volumes": [self._write_mount(mount) for mount in spec.volumes if mount.type != "tmpfs"],
            "tmpfs": [_write_tmpfs(mount) for mount in spec.volumes if mount.type == "tmpfs"],
            "networks": self._write_networks(spec.networks),
            "secrets": [self._write_file("secrets", file) for file in spec.secrets],
            "configs": [self._write_file("configs", file) for file in spec.configs],
        }

    def _declare(self, kind: str, name: str, resource: Mount | Network, more: Mapping[str, Any]) -> None:
        definition = {"name": name} if resource.exact_name else {}
        definition |= _select(resource, "external", "driver", "driver_opts", "labels") | dict(more)
        if definition or (kind, name) != ("networks", "default"):
            self.top.setdefault(kind, {}).setdefault(name, definition)

    def _write_mount(self, mount: Mount) -> str | dict[str, Any]:
        if not mount.source:
            return mount.target
        if mount.type == "volume":
            self._declare("volumes", mount.source, mount, {})
        ours = _select(mount, "anywhere", "shared", "owner")
        if mount.as_volume:
            return self._write_bound_volume(mount, ours)
        if ours or mount.must_exist or mount.subpath or mount.recursive or ":" in mount.source + mount.target:
            long_form = {"type": mount.type} | _select(mount, "source", "target", "read_only")
            if details := _write_details(mount):
                long_form[mount.type] = details
            return long_form | {OURS: ours} if ours else long_form
        options = ",".join(filter(None, ("ro" if mount.read_only else "", mount.options)))
        return ":".join(filter(None, (mount.source, mount.target, options)))

    def _write_bound_volume(self, mount: Mount, ours: Mapping[str, Any]) -> str:
        """Declare a volume with `o: bind`, and return its mount. Specs do not store its name, so that is derived from
        the directory."""
        definition: dict[str, Any] = {"driver_opts": {"type": "none", "o": "bind", "device": mount.source}}
        if ours:
            definition[OURS] = ours
        declared = self.top.setdefault("volumes", {})
        name = "-".join(("bound", *re.findall(r"[A-Za-z0-9_]+", mount.source)))
        while declared.setdefault(name, definition) != definition:
            name = f"{name}-{len(declared)}"
        labels = name_bind_options(mount.options.split(",")).values()
        options = ("ro" if mount.denies_writes else "", *labels, "nocopy" if mount.nocopy else "")
        return ":".join(filter(None, (name, mount.target, ",".join(filter(None, options)))))

    def _write_networks(self, networks: Mapping[str, Network]) -> list[str] | dict[str, Any]:
        joined = {}
        for name, network in networks.items():
            more = _select(network, "internal", "enable_ipv6")
            if network.subnets:
                more["ipam"] = {"config": msgspec.to_builtins(network.subnets)}
            self._declare("networks", name, network, more)
            joined[name] = _select(network, "aliases", "ipv4_address", "ipv6_address", "mac_address", "interface_name")
            joined[name] |= _select(network, "link_local_ips", "priority", "gw_priority")
        if any(joined.values()):
            return joined
        return [] if [*joined] == ["default"] else [*joined]

    def _write_file(self, kind: str, file: MountedFile) -> str | dict[str, Any]:
        definition: dict[str, Any] = {"content": HIDDEN if file.is_redacted else file.content}
        if file.is_base64:
            definition[OURS] = {"is_base64": True}
        # Specs do not store the name, so it is derived from the target. Several files may get the same one.
        declared = self.top.setdefault(kind, {})
        name = posixpath.basename(file.target)
        while declared.setdefault(name, definition) != definition:
            name = f"{name}-{len(declared)}"
        details = _select(file, "uid", "gid", "mode")
        if "mode" in details:
            details["mode"] = f"0{file.mode:o}"
        if not details and file.target == posixpath.join(FILE_DIRECTORIES[kind], name):
            return name
        return {"source": name, "target": file.target} | details


def _write_details(mount: Mount) -> dict[str, Any]:
    """Write the part of the long form that depends on the type of the mount."""
    if mount.type == "volume":
        return _select(mount, "subpath") | ({"nocopy": True} if mount.stays_empty else {})
    details = _select(mount, "recursive") | name_bind_options(mount.options.split(","))
    return {"create_host_path": False} | details if mount.must_exist else details


def _write_tmpfs(mount: Mount) -> str:
    options = ",".join(filter(None, (f"size={mount.size_mib}m" if mount.size_mib else "", mount.options)))
    return f"{mount.target}:{options}" if options else mount.target


def _select(part: msgspec.Struct, *fields: str) -> dict[str, Any]:
    """Return these fields of a struct, except for any that have their default values."""
    stated = msgspec.to_builtins(part)
    return {field: stated[field] for field in fields if field in stated}
