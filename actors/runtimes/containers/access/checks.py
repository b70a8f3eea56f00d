"""Applies the settings of this host and the permissions of its stacks to what containers ask for."""

import os
from collections.abc import Sequence
from pathlib import Path

import msgspec

from ....errors import command_line
from ....state.specs.service import ServiceSpec
from ...interface import EngineRefused
from ...mirror_program import SOURCE, directory_command
from ...permissions import HostAccess, Permission, Policy, UnreadablePermissions, read_permissions
from ..client.api import EngineApi, refusing
from ..helper_containers import HelperContainers, machine_program, machine_python
from .policy import permitted, refuse_local_paths

_LABEL = "raftyard.links"


class AccessChecks:
    """Checks what containers may access.

    `folder` contains the permissions, which are read for every check, so that changes need no restart."""

    def __init__(self, api: EngineApi, home: str, folder: Path, policy: Policy) -> None:
        self._api = api
        self._folder = folder
        self._policy = policy
        self._helpers = HelperContainers(api, _LABEL, home)

    def describe_access(self) -> HostAccess:
        """See `Runtime.host_access`."""
        folder = "" if self._api.is_remote else str(self._folder)
        return HostAccess(folder=folder, socket=self._api.socket, policy=self._policy, permissions=self._permissions())

    def permit_spec(
        self, spec: ServiceSpec, cluster: str = "0", stack: str | None = None, *, is_preview: bool = False
    ) -> ServiceSpec:
        """Return the spec with resolved mounts, or raise EngineRefused. Without a `stack`, the spec is for a backup or
        a copy, which may use the permissions of any stack. A preview does not ask the engine."""
        if self._api.is_remote:
            refuse_local_paths(spec, self._api.url)
        try:
            return permitted(spec, self._policy, self._api.socket)
        except EngineRefused:
            if stack == "":
                raise
        granted = [
            item for item in self._permissions() if stack is None or (item.cluster, item.stack) == (cluster, stack)
        ]
        hidden = {
            mount.source: path
            for mount in spec.volumes
            for permission in granted
            if (path := permission.granted_path(mount.source)) and _is_hidden(mount.source)
        }
        resolved = self._resolve_as_root([*hidden]) if hidden and not is_preview else hidden
        command = command_line("permission", "grant", stack, cluster=cluster.partition(":")[0]) if stack else ""
        return permitted(spec, self._policy, self._api.socket, granted=granted, resolved=resolved, command=command)

    def _permissions(self) -> tuple[Permission, ...]:
        try:
            return read_permissions(self._folder)
        except UnreadablePermissions as error:
            raise EngineRefused(str(error)) from None

    def _resolve_as_root(self, paths: Sequence[str]) -> dict[str, str]:
        """Follow symbolic links in a helper container, which sees what the engine will see."""
        argument = msgspec.json.encode(paths).decode()
        body = machine_program(
            directory_command(machine_python(), "resolve", "/data", argument),
            binds=("/:/data:ro", f"{SOURCE}:/raftyard:ro"),
            capabilities=("DAC_READ_SEARCH", "SYS_CHROOT"),
            network="none",
        )
        with refusing(self._api):
            self._helpers.clear()
            code, output = self._helpers.run(body)
        if code:
            raise EngineRefused(f"{paths[0]} cannot be checked for symbolic links: {output.strip()}")
        return msgspec.json.decode(output, type=dict[str, str])


def _is_hidden(path: str) -> bool:
    """Check whether the server's user lacks the permission to resolve a path, such as one in /root."""
    try:
        os.stat(path)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False
