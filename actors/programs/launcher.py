"""Becomes the process of a replica, with settings that a shell does not support: another user, resource limits, any
environment.

This is run as a script, `python -I -S launcher.py FILE [ARGUMENT …]`, so it can only import the standard library. The
command then replaces the interpreter. FILE contains a `launch_spec.Launch` as JSON. Arguments replace those in it.
"""

import json
import os
import resource
import sys
lazy import grp  # Windows lacks it.
lazy import pwd  # Windows lacks it.


def owner_of(user: str) -> tuple[int, int]:
    """Look up the user ID and the group ID for `name`, `name:group`, `uid` or `uid:gid`. Raises KeyError for unknown
    names."""
    name, _, group = user.partition(":")
    if name.isdigit():
        uid = int(name)
        try:
            gid = pwd.getpwuid(uid).pw_gid
        except KeyError:
            gid = 0
    else:
        uid, gid = pwd.getpwnam(name)[2:4]
    if group:
        gid = int(group) if group.isdigit() else grp.getgrnam(group).gr_gid
    return uid, gid


def _limit(value: int) -> int:
    return resource.RLIM_INFINITY if value < 0 else value


def _become(launch: dict[str, object]) -> None:
    argv = launch["argv"]
    env = launch["env"]
    ulimits = launch.get("ulimits", {})
    assert isinstance(argv, list) and isinstance(env, dict) and isinstance(ulimits, dict)
    for name, (soft, hard) in ulimits.items():
        try:
            resource.setrlimit(getattr(resource, f"RLIMIT_{name.upper()}"), (_limit(soft), _limit(hard)))
        except (OSError, ValueError) as error:
            sys.exit(f"ulimit {name}={soft}:{hard} is not allowed here: {error}")
    os.chdir(str(launch["cwd"]))
    # The first call imports a module that the replica's user may not be allowed to read.
    os.get_exec_path(env)
    user = str(launch.get("user", ""))
    groups = launch.get("groups", [])
    if os.geteuid() == 0 and (user or groups):
        assert isinstance(groups, list)
        uid, gid = owner_of(user or "0")
        os.setgroups([owner_of(f"0:{group}")[1] for group in groups] or [gid])
        os.setgid(gid)
        os.setuid(uid)
    try:
        os.execvpe(argv[0], argv, env)
    except OSError as error:
        print(f"{argv[0]}: {error.strerror}", file=sys.stderr)  # noqa: T201 - it ends in the replica's log
        sys.exit(127 if isinstance(error, FileNotFoundError) else 126)


if __name__ == "__main__":
    with open(sys.argv[1], encoding="utf-8") as _file:
        _launch = json.load(_file)
    if sys.argv[1].startswith("/dev/fd/"):
        os.close(int(sys.argv[1].removeprefix("/dev/fd/")))  # The command must not inherit it.
    _become(_launch | {"argv": sys.argv[2:] or _launch["argv"]})
