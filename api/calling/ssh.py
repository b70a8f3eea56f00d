"""Reaches a server at an `ssh://` URL through the user's own `ssh`, whose configuration, keys and prompts apply.

One login serves all requests of a program. It runs `raftyard relay`, which knows the address and the token of the
server on its machine, so the server needs no open port, and SSH no port forwarding.
"""

import json
import shlex
import shutil
import subprocess
import sys
from collections import deque
from http import HTTPStatus
from http.client import HTTPConnection, HTTPResponse
from threading import Lock, Thread
from typing import IO, NamedTuple
from urllib.parse import unquote, urlsplit

from raftyard.actors import errors
from raftyard.actors.portable.ssh import SSH_FAILED, ssh_command

from .exchange import HttpRequest, SshFailed, exchange
from .relay import GREETING, Relay

_USAGE_ERROR, _NO_SERVER, _NOT_FOUND = 2, 3, 127
"""The exit codes of a Raftyard without a relay, of a relay without a server, and of a shell without Raftyard."""
_MAX_LINE = 4096
_MAX_SHOWN_LINES = 3

_tunnels: dict[str, SshTunnel] = {}
_lock = Lock()


class _Destination(NamedTuple):
    host: str
    user: str
    port: int | None


class SshTunnel:
    """A single SSH login, which ends with this program. `server_url` is how the other machine reaches its server."""

    def __init__(self, url: str) -> None:
        """Log in, and start the relay. Raises SshFailed or InvalidRequest."""
        destination = _read_destination(url)
        process = _start_ssh(destination)
        assert process.stdin is not None and process.stdout is not None
        try:
            greeting, last_lines = _read_greeting(process.stdout)
        except BaseException:  # Such as Ctrl-C at a prompt.
            process.terminate()
            raise
        if greeting is None:
            process.communicate()
            raise _explain_failure(url, destination, process.returncode, last_lines)
        self.server_url, self._token = greeting["url"], greeting["token"]
        self._relay = Relay(process.stdout, process.stdin)
        Thread(target=self._run, args=(process,), name="raftyard-ssh", daemon=True).start()

    def _run(self, process: subprocess.Popen[bytes]) -> None:
        self._relay.run()
        process.communicate()

    @property
    def has_ended(self) -> bool:
        return self._relay.has_ended

    def send(self, request: HttpRequest, timeout_s: float | None) -> HTTPResponse:
        """Send a request with the server's token, unless it has its own. Raises HTTPException, OSError."""
        token = {"Authorization": f"Bearer {self._token}"} if self._token else {}
        headers = token | request.headers | {"Connection": "close"}
        connection = HTTPConnection(urlsplit(self.server_url).netloc)
        with self._relay.open_connection() as connection.sock:  # The response keeps it open while it is read.
            connection.sock.settimeout(timeout_s)
            response = exchange(connection, request._replace(headers=headers))
        if response.status == HTTPStatus.UNAUTHORIZED and "Authorization" not in headers:
            response.close()
            hint = "log in as root or as a user whose sudo needs no password, or set RAFTYARD_TOKEN"
            raise SshFailed("this SSH user may not read the token of the server", hint=hint)
        return response


def open_tunnel(url: str) -> SshTunnel:
    """Return the tunnel to a URL, and log in unless an earlier login still works. If the first login fails, raise
    SshFailed or InvalidRequest. If a later one fails, raise ConnectionError, because that may be temporary."""
    with _lock:
        if url not in _tunnels:
            _tunnels[url] = SshTunnel(url)
        elif _tunnels[url].has_ended:
            try:
                _tunnels[url] = SshTunnel(url)
            except SshFailed as error:
                raise ConnectionError(str(error)) from None
        return _tunnels[url]


def _start_ssh(destination: _Destination) -> subprocess.Popen[bytes]:
    """Start the relay. `ssh` keeps standard error for its prompts, and ignores Ctrl-C, after which commands still
    have to clean up."""
    if not shutil.which("ssh"):
        raise SshFailed("the command ssh was not found", hint="install the client of OpenSSH")
    shield = [] if sys.platform == "win32" else ["/bin/sh", "-c", 'trap "" INT; exec "$@"', "sh"]
    host, user, port = destination
    command = ssh_command(host, "raftyard relay", user=user, port=port, options=["ServerAliveInterval=15"])
    return subprocess.Popen([*shield, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def _read_destination(url: str) -> _Destination:
    """Split an `ssh://` URL. The host keeps its case, as it may be an alias."""
    wrong = errors.InvalidRequest(f"{url} is not the URL of a server", hint="use ssh://USER@HOST or ssh://HOST:PORT")
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise wrong from None
    place = parts.netloc.rpartition("@")[2]
    host = place[1:].partition("]")[0] if place.startswith("[") else place.partition(":")[0]
    if not host or host.startswith("-") or parts.path or parts.query or parts.fragment or parts.password:
        raise wrong
    return _Destination(host, unquote(parts.username or ""), port)


def _read_greeting(output: IO[bytes]) -> tuple[dict[str, str] | None, list[str]]:
    """Return the relay's greeting if one arrives, and the last lines that the other machine has printed before."""
    last_lines: deque[str] = deque(maxlen=_MAX_SHOWN_LINES)
    while line := output.readline(_MAX_LINE):
        if GREETING in line:
            return dict(json.loads(line.partition(GREETING)[2])), [*last_lines]
        if text := line.decode(errors="replace").strip():
            last_lines.append("".join(filter(str.isprintable, text)))
    return None, [*last_lines]


def _explain_failure(url: str, destination: _Destination, exit_code: int, last_lines: list[str]) -> SshFailed:
    """Say why no relay has started. `ssh` and the relay print their own details to standard error, but a machine that
    refuses a user, as cloud images do with root, answers on standard output."""
    if exit_code == _NOT_FOUND:
        return SshFailed(f"Raftyard is not installed on {url}", hint="run `raftyard install` on that machine")
    if exit_code == _USAGE_ERROR:
        return SshFailed(f"the version of Raftyard on {url} cannot be used through SSH", hint="upgrade it there")
    if exit_code == _NO_SERVER:
        return SshFailed(f"no server answers on {url}", hint="`sudo raftyard install` on that machine starts it")
    host, user, port = destination
    login = shlex.join(["ssh", *(["-p", str(port)] if port else []), f"{user}@{host}" if user else host])
    if exit_code == SSH_FAILED:
        return SshFailed(f"{url} cannot be reached", hint=f"try: {login} true")
    answer = f": {' '.join(last_lines)}" if last_lines else ""
    message = f"the login to {url} ended with exit code {exit_code}{answer}"
    return SshFailed(message, hint=f"try: {login} raftyard status")
