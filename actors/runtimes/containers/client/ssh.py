"""Connections to a container engine on another machine through the system's `ssh`, so that the user's configuration,
keys and agent apply. There, `docker system dial-stdio` connects to the engine.

The SDK has such connections as well, but without timeouts: a machine that no longer responds would block its threads
forever.
"""

import subprocess
from collections.abc import Sequence
from ipaddress import ip_address
from shutil import rmtree
from socket import socketpair
from tempfile import TemporaryFile, mkdtemp
from threading import Thread
from urllib.parse import urlsplit
from weakref import finalize

from urllib3 import HTTPConnectionPool, HTTPResponse
from urllib3.connection import HTTPConnection

from ....portable.ssh import ssh_command

_OPTIONS = ("BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3")


def _command(url: str, *words: str, options: Sequence[str] = (), flags: str = "") -> list[str]:
    parts = urlsplit(url)
    host, user = parts.hostname or "", parts.username or ""
    return ssh_command(host, *words, user=user, port=parts.port, options=options, flags=flags)


def ssh_hostname(url: str) -> str:
    """The machine's address according to the user's configuration, where the URL may contain an alias."""
    ran = subprocess.run(_command(url, flags="G"), capture_output=True, text=True, timeout=10, check=False)
    names = [line.partition(" ")[2] for line in ran.stdout.splitlines() if line.startswith("hostname ")]
    return names[0] if names else urlsplit(url).hostname or ""


def ssh_client_address(url: str) -> str:
    """Return this machine's address as the other machine sees it. Empty if the key may not run other commands."""
    command = _command(url, "echo $SSH_CONNECTION", options=_OPTIONS, flags="n")
    try:
        ran = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False, start_new_session=True)
        return str(ip_address(ran.stdout.partition(" ")[0]))
    except subprocess.TimeoutExpired, ValueError:
        return ""


class _SshConnection(HTTPConnection):
    """A connection over the standard input and output of `ssh`."""

    def __init__(self, command: Sequence[str], timeout_s: float) -> None:
        super().__init__("localhost", timeout=timeout_s)
        self._command = command

    def connect(self) -> None:
        """Start `ssh`, which ends as soon as its input is closed."""
        ours, theirs = socketpair()
        self._errors = TemporaryFile()  # noqa: SIM115 - it is read after a failure
        with theirs:
            # In a session of its own, it neither asks for passwords nor ends with Ctrl-C, before the server does.
            end = theirs.fileno()
            self._process = subprocess.Popen(
                self._command, stdin=end, stdout=end, stderr=self._errors, start_new_session=True
            )
        Thread(target=self._process.wait, name="raftyard-ssh", daemon=True).start()
        ours.settimeout(self.timeout)
        self.sock = ours

    def getresponse(self) -> HTTPResponse:  # type: ignore[override]
        """The response. If there is none, the error contains what `ssh` said."""
        try:
            return super().getresponse()
        except ConnectionError as error:
            raise ConnectionError(self._reason() or str(error)) from error

    def _reason(self) -> str:
        try:
            self._process.wait(1)
        except subprocess.TimeoutExpired:
            return ""
        self._errors.seek(0)
        lines = self._errors.read().decode(errors="replace").split("\n")
        return "; ".join([line.strip() for line in lines if line.strip()][-2:])


class SshPool(HTTPConnectionPool):
    """Connections to the engine at an `ssh://` URL. They share one SSH connection, because each login takes a tenth
    of a second, and servers refuse many at a time."""

    def __init__(self, url: str, size: int, timeout_s: float) -> None:
        super().__init__("localhost", maxsize=size, timeout=timeout_s)
        folder = mkdtemp(prefix="raftyard-ssh-")
        finalize(self, rmtree, folder, ignore_errors=True)
        sharing = ("ControlMaster=auto", "ControlPersist=no", f"ControlPath={folder}/ssh")
        self._ssh = _command(url, "docker system dial-stdio", options=(*_OPTIONS, *sharing))
        self._timeout_s = timeout_s

    def _new_conn(self) -> HTTPConnection:
        self.num_connections += 1
        return _SshConnection(self._ssh, self._timeout_s)
