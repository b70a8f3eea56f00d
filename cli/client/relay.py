"""`raftyard relay`: the server's end of an `ssh://` connection (see `api/calling/ssh.py`)."""

import json
import os
import shutil
import socket
import subprocess
import sys
from urllib.parse import urlsplit

import click

from raftyard.actors.installed_paths import COMMAND, UNIT
from raftyard.api.calling.http_client import NoServer
from raftyard.api.calling.relay import GREETING, Relay
from raftyard.server.installed_settings import settings_of_installed_server

from ..errors import Failed, failed_by
from .connection import connect


@click.command("relay", hidden=True)
def relay() -> None:
    """Connect standard input and output to the server on this machine."""
    client = connect(None, None)
    if not client.token and UNIT.exists() and not settings_of_installed_server():
        _continue_as_root()
    url = urlsplit(client.url)
    if url.scheme != "http":
        raise Failed(f"its commands use {client.url}, which is not a server on that machine; connect to this instead")

    def open_connection() -> socket.socket:
        connection = socket.create_connection((url.hostname, url.port or 80))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    try:
        open_connection().close()
    except OSError as error:
        raise failed_by(NoServer(f"no server answers at {client.url} ({error.strerror})")) from None
    # Not the standard streams, whose locks the threads of the relay might hold when Python exits.
    with open(sys.stdin.fileno(), "rb", closefd=False) as reader, open(os.dup(sys.stdout.fileno()), "wb") as writer:
        writer.write(GREETING + json.dumps({"url": client.url, "token": client.token or ""}).encode() + b"\n")
        writer.flush()
        Relay(reader, writer).run(open_connection)


def _continue_as_root() -> None:
    """Run the command again with sudo, because only root can read an installed server's token. Returns if sudo needs a
    password, or refuses."""
    if os.geteuid() == 0 or not shutil.which("sudo"):
        return
    as_root = ["sudo", "-n", str(COMMAND), "relay"]
    # The second attempt takes longer. It is for users whose rule only allows Raftyard.
    if _try_command(["sudo", "-n", "true"]).returncode == 0 or GREETING in _try_command(as_root).stdout:
        os.execvp("sudo", as_root)


def _try_command(words: list[str]) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, check=False)
