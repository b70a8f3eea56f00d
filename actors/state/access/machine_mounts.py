"""Finds mounts through which a replica could take control of its machine, either by writing files that root runs, or by
reading a key.

These lists decide what log entries mean, so a change needs new rules (`state/rules.py`).
"""

from ..specs.containers import Mount
from ..specs.directories import contains, normalized

_KEYS = (
    *("/etc/raftyard", "/var/lib/raftyard", "/etc/ssh", "/etc/shadow", "/etc/shadow-", "/etc/ssl/private"),
    *("/etc/wireguard", "/var/lib/cloud", "/var/lib/containerd", "/var/lib/containers/storage/overlay"),
    *("/var/lib/docker/containers", "/var/lib/docker/overlay2", "/var/snap/docker/common/var-lib-docker/containers"),
)
_PROGRAMS = (
    *("/etc", "/lib32", "/libx32", "/snap", "/opt/raftyard", "/opt/containerd", "/usr/libexec", "/usr/share"),
    *("/usr/local/etc", "/usr/local/lib", "/usr/local/libexec", "/usr/local/sbin", "/usr/local/share"),
    *("/var/spool/cron", "/var/spool/at", "/var/spool/anacron", "/var/cache/apt", "/var/cache/dnf", "/var/lib/apt"),
    *("/var/lib/dpkg", "/var/lib/rpm", "/var/lib/polkit-1", "/var/lib/snapd", "/var/lib/systemd"),
)
_WEB_ROOT = "/usr/share/nginx"
_KEYS_IN_HOMES = (".ssh", ".docker", ".gnupg", ".local/state/raftyard")
_PROGRAMS_IN_HOMES = (
    *(".bashrc", ".bash_aliases", ".bash_login", ".bash_logout", ".bash_profile", ".profile", ".gitconfig", ".vimrc"),
    *(".zshenv", ".zshrc", ".zprofile", ".zlogin", ".config/fish", ".config/systemd"),
    *("bin", ".local/bin", ".local/lib"),
)
"""Files that a user's login runs. They count for every user, since any of them may be an administrator. The rest of a
home is not listed, because projects keep their data there."""


def find_controlling_path(mount: Mount) -> str:
    """Return the path of the machine that this mount makes available, if that gives control of it."""
    source = mount.source if mount.type == "bind" else mount.driver_opts.get("device", "")
    if not source.startswith("/"):
        return ""
    path = normalized(source)
    is_writable = not mount.read_only and not contains(_WEB_ROOT, path)
    home = "/".join(f"{path}/user".split("/")[:3]) if contains("/home", path) else "/root"
    in_home = (*_KEYS_IN_HOMES, *(_PROGRAMS_IN_HOMES if is_writable else ()))
    places = (*_KEYS, *(_PROGRAMS if is_writable else ()), *[f"{home}/{name}" for name in in_home])
    return path if path == "/" or any(contains(place, path) or contains(path, place) for place in places) else ""
