"""Directories of a host that contain the data of replicas. Each counts as a volume, whose name is its path."""

from .containers import Mount

# These lists decide what log entries mean, so a change needs new rules (`state/rules.py`).
_OF_THE_SYSTEM = (
    *("/", "/etc", "/tmp", "/usr", "/var", "/var/log", "/var/tmp"),
    *("/var/lib/containers", "/var/lib/docker", "/var/lib/docker/volumes"),
)
"""Directories of the system that every host has for itself. They are not data, but their subdirectories can be."""
_TREES_OF_THE_SYSTEM = (
    *("/dev", "/proc", "/sys", "/run", "/var/run", "/var/lock", "/tmp/.X11-unix"),
    *("/bin", "/boot", "/lib", "/lib64", "/sbin", "/usr/bin", "/usr/lib", "/usr/lib64", "/usr/local/bin", "/usr/sbin"),
    *("/usr/share/fonts", "/usr/share/zoneinfo", "/etc/localtime", "/etc/timezone", "/etc/TZ"),
    *("/etc/group", "/etc/passwd", "/etc/shadow", "/etc/hostname", "/etc/hosts", "/etc/resolv.conf"),
    *("/etc/machine-id", "/etc/os-release", "/etc/ssl/certs", "/var/lib/dbus"),
    *("/var/lib/docker/containers", "/var/log/journal"),
)
"""Directories that belong to the system, together with everything below them."""
_DRIVES = "/run/media"
"""Where desktops mount removable drives."""
_SOCKETS = (".sock", ".socket")


def is_directory(volume: str) -> bool:
    """Whether this is the name of a directory. The volumes of engines cannot have such a name."""
    return volume.startswith("/")


def is_data(mount: Mount) -> bool:
    """Whether replicas can write their data to the host through this mount."""
    if mount.type != "bind" or mount.read_only or not is_directory(mount.source):
        return False
    path = normalized(mount.source)
    if path in _OF_THE_SYSTEM or path.endswith(_SOCKETS):
        return False
    return contains(_DRIVES, path) or not any(contains(tree, path) for tree in _TREES_OF_THE_SYSTEM)


def normalized(path: str) -> str:
    """Normalise a path: `/srv//www/../db/` becomes `/srv/db`."""
    parts: list[str] = []
    for part in path.split("/"):
        if part == "..":
            del parts[-1:]
        elif part not in ("", "."):
            parts.append(part)
    return "/" + "/".join(parts)


def contains(outer: str, inner: str) -> bool:
    """Whether `inner` is this directory, or below it."""
    return inner == outer or inner.startswith(f"{outer}/")


def overlap(first: str, other: str) -> bool:
    """Whether these volumes are different directories, of which one contains the other."""
    return is_directory(first) and first != other and (contains(first, other) or contains(other, first))
