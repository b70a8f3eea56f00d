"""Says why a host cannot have pools, without asking its engine."""

import os
import shutil
from pathlib import Path

from ....portable.files import read_or_empty
from ...resource_names import name_on_engine
from ..client.api import EngineApi, version_numbers

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
OLDEST_LINUX = "5.10"
_REMOVE = "remove `copies` from x-raftyard"


def find_obstacle(api: EngineApi, cluster: str = "0") -> str:
    """Return why this host cannot have pools and how to fix that, or an empty string if it can."""
    if name_on_engine("", cluster):
        return f"copies only work in cluster 0: deploy the stack there, or {_REMOVE}"
    if api.is_remote:
        return f"copies do not work on a remote engine ({api.url}): install Raftyard on that machine, or {_REMOVE}"
    if api.is_podman:
        return f"copies do not work with Podman: use Docker, or {_REMOVE}"
    if api.publishes_at:
        return f"copies do not work with rootless Docker or Docker Desktop: run Docker as root on Linux, or {_REMOVE}"
    release = os.uname().release
    if version_numbers(release) < version_numbers(OLDEST_LINUX):
        return f"copies need Linux {OLDEST_LINUX} or later, and this host has {release}: upgrade it, or {_REMOVE}"
    for module in ("btrfs", "loop"):
        if not _has_module(module, release):
            return f"copies need the kernel module {module}: boot a kernel that has it, or {_REMOVE}"
    if not all(shutil.which(program, path=PATH) for program in ("btrfs", "mkfs.btrfs")):
        return "copies need btrfs-progs: install it, for example with `sudo apt install btrfs-progs`"
    return ""


def _has_module(name: str, release: str) -> bool:
    """Check whether the kernel has a module, or can load it."""
    if Path("/sys/module", name).exists() or Path("/sys/fs", name).exists():
        return True
    return f"/{name}.ko" in read_or_empty(f"/lib/modules/{release}/modules.dep")
