"""How Raftyard calls the user's own `ssh`, whose configuration and keys apply."""

from collections.abc import Iterable

SSH_FAILED = 255
"""The exit code of `ssh` itself. All other codes come from the command on the other machine."""
_WITHOUT_HABITS = ("RemoteCommand=none", "ClearAllForwardings=yes")
"""Options that turn off what a user's configuration sets up for interactive logins, because it would replace our
command or occupy the user's ports."""


def ssh_command(
    host: str, *words: str, user: str = "", port: int | None = None, options: Iterable[str] = (), flags: str = ""
) -> list[str]:
    """Return the command that runs `words` on a host, without a terminal. `options` are settings of ssh_config."""
    command = ["ssh", f"-T{flags}"]
    for option in (*options, *_WITHOUT_HABITS):
        command += ["-o", option]
    if user:
        command += ["-l", user]
    if port:
        command += ["-p", str(port)]
    return [*command, "--", host, *words]
