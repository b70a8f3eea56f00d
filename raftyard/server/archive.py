"""The content of a cluster's backup in a restic repository: all that a new server needs, except for volumes."""

import os
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from raftyard.actors.errors import UnknownCluster
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.values.volume_backups import SshKey

from .settings import Settings

FORMAT = 1
PORTABLE = """
    SERVER_NAMES WEB_PORTS TRUSTED_PROXIES CERTIFICATES TOKEN PLAIN_HTTP THREADS PAGE LOG_LEVEL OUTPUT_DAYS OUTPUT_MIB
    REPLICA_OUTPUT_MIB STACK_NETWORK STACK_ADDRESSES ALLOW_MOUNTS ALLOW_PRIVILEGED ALLOW_ENGINE_SOCKET
    DASHBOARD_DOMAIN REQUEST_LOG
"""
"""The settings that mean the same on another machine, unlike addresses and the paths of files."""


class CopiedState(msgspec.Struct, frozen=True, kw_only=True):
    """The snapshot of a cluster after the log entry with this index and term."""

    cluster: str
    index: int
    term: int
    data: bytes


class ClusterArchive(msgspec.Struct, frozen=True, kw_only=True):
    """Stored as JSON, which restic encrypts. Fields can be added without a new `format`."""

    format: int = FORMAT
    raftyard: str
    rules: int
    states: tuple[CopiedState, ...]
    backups: VolumeBackup
    """The backup settings. They are stored here because the state in the first backup does not contain them yet."""
    ssh_key: SshKey | None = None
    port: int
    settings: dict[str, str] = {}
    certificates_root: str = ""
    """The content of the file that CERTIFICATES_ROOT names."""
    has_key_file: bool = False
    local_images: tuple[str, ...] = ()
    """The pinned images that may be in no registry, which the state does not always reveal."""


def copy_states(clusters: Iterable[str], read_part: Callable[[str, int, int], Mapping[str, Any]]) -> list[CopiedState]:
    """Copy the state of each cluster from its leader. `read_part(cluster, version, offset)` returns the answer to
    CopyState."""
    states = []
    # Cluster 0 last, and all others before the cluster that they are nested in, so that the list of clusters in its
    # state is never older than their copies.
    for cluster in sorted(clusters, key=lambda id: (id == "0", -id.count("."))):
        try:
            first = read_part(cluster, 0, 0)
            data = first["data"]
            while len(data) < first["size"]:
                data += read_part(cluster, first["version"], len(data))["data"]
        except UnknownCluster:
            continue  # It was removed in the meantime.
        states.append(CopiedState(cluster=cluster, index=first["version"], term=first["term"], data=data))
    return states


def portable_settings(settings: Settings) -> dict[str, str]:
    """Write the portable settings that differ from their defaults as variables."""
    texts = {}
    for name in PORTABLE.split():
        value = getattr(settings, name.lower())
        if value != getattr(Settings(), name.lower()):
            separator = os.pathsep if name == "ALLOW_MOUNTS" else ","
            texts[name] = separator.join(map(str, value)) if isinstance(value, tuple) else str(value)
    return texts
