"""Makes room for a project that publishes the port of Raftyard's own API, as many do with 8000."""

import shlex
import socket
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from raftyard.actors.installed_paths import DATA
from raftyard.actors.parsing.compose.network import read_ports
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.problems.loopback import is_loopback
from raftyard.actors.projects.binds import listed
from raftyard.actors.projects.errors import ProjectError
from raftyard.api.client import Client
from raftyard.server.installed_settings import settings_of_installed_server

from .options import AccessOptions
from .server_facts import describe_host

_OTHER_PORTS = range(8100, 9000, 100)


def free_server_port(client: Client, document: Mapping[str, Any], options: AccessOptions) -> None:
    """Offer to move the API of an installed server that only this machine can reach, and continue with its new port.
    Other servers may have clients elsewhere, so their users only get advice. Raises ProjectError."""
    url = urlsplit(client.api_url)
    publishers = dict(_published_ports(document, url.hostname or ""))
    if url.port not in publishers or not (host := describe_host(client)).folder:
        return
    other = _find_free_port(publishers)
    conflict = f"{publishers[url.port]} publishes port {url.port}, which Raftyard's API and dashboard use"
    if not Path(host.folder).is_relative_to(DATA):
        options.tell(f"{conflict}; restart the server with PORT={other}, and set that for its clients, too")
        return
    settings = settings_of_installed_server() if host.is_here else {}
    # These follow PORT by default, but nodes and other hosts have to keep theirs.
    kept = {"NODE_PORT": url.port + 1, "PEER_PORT": url.port - 1}
    words = [f"--set=PORT={other}", *[f"--set={name}={port}" for name, port in kept.items() if name not in settings]]
    is_private = host.is_here and is_loopback(settings.get("DEFAULT_HOST", "127.0.0.1"))
    if options.terminal is None or not options.is_up or not is_private:
        options.tell(f"{conflict}; to move them, run this on each host: sudo raftyard install {shlex.join(words)}")
        return
    options.tell(f"{conflict}; they can move to port {other}, while all replicas keep running")
    if options.is_preview:
        return
    options.terminal.move_server(other, words)
    client.url = f"{url.scheme}://{url.netloc.rpartition(':')[0]}:{other}"
    options.tell(f"Raftyard now answers at {client.url}")


def _published_ports(document: Mapping[str, Any], address: str) -> Iterator[tuple[int, str]]:
    """Yield the TCP ports that are published at this address, each with its service."""
    addresses = (None, "", "0.0.0.0", "127.0.0.1" if address == "localhost" else address)
    for name, service in document["services"].items():
        with suppress(InvalidCall):  # The server reports it, with its place in the file.
            for port in read_ports(listed(service, "ports")):
                if port["protocol"] == "tcp" and port.get("host_ip") in addresses:
                    yield port["published"], name


def _find_free_port(taken: Collection[int]) -> int:
    for port in [port for port in _OTHER_PORTS if port not in taken]:
        with suppress(OSError), socket.socket() as probe:
            probe.bind(("", port))
            return port
    advice = "publish another one, or change the setting PORT"
    raise ProjectError(f"the project publishes the port of Raftyard's API; {advice}")
