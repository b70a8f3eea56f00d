"""The settings of the server, from a .env file and the environment. Invalid values are reported.

    settings = load()                    # .env in the working directory, then os.environ, which takes precedence
    for warning in settings.warnings:    # misspelt names in .env
        ...

The table `_SETTINGS` contains each name with its field and its validation. `.env.example` lists them with their
defaults.
"""

import ipaddress
import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Literal

import msgspec

from raftyard.actors.errors import nearest_word
lazy from raftyard.actors.parsing.domains import can_be_served

from .setting_values import (
    ALL_ADDRESSES,
    MAX_PORT,
    PORT,
    SettingError,
    checked,
    header_text,
    ip_address,
    read_variables,
    whole_number,
)

Kind = Literal["container", "process"]
Page = Literal["full", "read-only", "off"]
StackNetwork = Literal["local", "encrypted", "unencrypted"]
# Clusters with more than 99 nodes open no ports; their nodes are available under /clusters/ID/nodes/NAME.
_MAX_NODES_WITH_PORTS = 99


LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
_DOMAIN_NAME = re.compile(r"(?!-)[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*", re.ASCII)


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of `raftyard serve`. The defaults are suitable for a personal machine."""

    port: int = PORT
    """The port of the server. Node i of cluster 0 listens on port + 1 + i."""
    peer_port: int | None = None
    """Where other hosts of the cluster reach this one; None: the port before the orchestrator's."""
    node_port: int | None = None
    """The port of the first node of this process; None: the port after the orchestrator's."""
    default_host: str = "127.0.0.1"
    """The IP address to listen on. Any other than a loopback address requires a token."""
    peer_host: str | None = None
    """The IP address of this machine that other hosts use. None: see `peer_host`."""
    public_host: str | None = None
    """The IP address for clients and hosts outside of this machine's network. Its provider may translate it."""
    server_names: tuple[str, ...] = ()
    """Domain names by which clients call the server, such as the name of a reverse proxy."""
    dashboard_domain: str = ""
    """The domain at which the web server for domains serves the dashboard and REST. Empty: it does not."""
    publish_host: str | None = None
    """The IP address of published ports that specify none. None: `default_host`."""
    web_host: str | None = None
    """The IP address at which the domains of services answer. None: `publish_host`."""
    web_ports: tuple[int, int] = (80, 443)
    """The ports of domains for HTTP and HTTPS."""
    trusted_proxies: tuple[str, ...] = ()
    """The networks of load balancers in front of domains, whose X-Forwarded-* headers are believed."""
    request_log: bool = True
    """Whether the requests to domains are logged."""
    certificates: str = ""
    """The ACME directory that issues certificates for domains. Empty: the cluster's own authority."""
    certificates_root: Path | None = None
    """The certificate of a private ACME authority."""
    nodes: int = 5
    """The initial number of nodes in cluster 0."""
    capacity: int | None = 100
    """The slots of each of these nodes. None: 100, and an equal share of the machine's processors and memory."""
    token: str | None = None
    """The bearer token that every request must send, or None if no token is required."""
    plain_http: bool | None = None
    """Whether other machines may send requests without encryption. None: see `server/plain_http.py`."""
    threads: int = 8
    """The number of threads for HTTP requests."""
    data_dir: Path | None = Path("data")
    """The data directory. None: in memory only."""
    key_file: Path | None = None
    """The file with the keys that encrypt the data directory and backups. None: they are not encrypted."""
    output_days: int = 7
    """How long the output of ended replicas is stored. 0: not at all."""
    output_mib: int = 1024
    """The maximum size of all such output on this host, compressed."""
    replica_output_mib: int = 4
    """The maximum size of a single replica's output, before it is compressed."""
    log_level: str = "INFO"
    """A logging level of the standard library."""
    runtime: tuple[Kind, ...] = ()
    """The runtimes of real replicas. Empty: all are simulated."""
    engines: tuple[tuple[str, str], ...] = ()
    """(cluster and node, engine) of nodes with their own container engine: `0/node_3`, `ssh://user@host`."""
    allow_insecure_engines: bool = False
    """Whether engines on other machines may be used without TLS."""
    allow_mounts: tuple[str, ...] = ()
    """Directories of this machine that containers may mount, including their subdirectories."""
    allow_privileged: bool = False
    """Whether containers may be privileged, or use devices and powerful capabilities."""
    allow_engine_socket: bool = False
    """Whether containers may mount the socket of the container engine, which gives them full control of it."""
    stack_network: StackNetwork = "encrypted"
    """Whether networks of stacks span the hosts of a cluster, and whether they are encrypted."""
    stack_addresses: str = "10.64.0.0/10"
    """The range from which networks that span hosts get their addresses."""
    clock: Literal["live", "virtual"] = "live"
    """Whether time is real, or simulated and controlled by clients."""
    page: Page | None = None
    """The mode of the dashboard. None: see `page_mode`."""
    warnings: tuple[str, ...] = ()
    """Messages for the user about names in .env that are similar to settings."""


def page_mode(settings: Settings) -> Page | Literal["secure"]:
    """Return the mode of the dashboard. Where other machines can reach real services, changes need an encrypted
    connection."""
    is_local = ipaddress.ip_address(settings.default_host).is_loopback
    return settings.page or ("secure" if settings.runtime and not is_local else "full")


def peer_host(settings: Settings) -> str:
    """Return the IP address for other hosts. Empty if it has to be detected."""
    return settings.peer_host or ("" if settings.default_host in ALL_ADDRESSES else settings.default_host)


def peer_port(settings: Settings) -> int:
    """Return the port for other hosts: TCP for their servers, and UDP for their containers."""
    return settings.peer_port or settings.port - 1


def own_ports(settings: Settings) -> tuple[int, ...]:
    """List the ports of REST, other hosts, domains and the first nodes."""
    first = settings.node_port or settings.port + 1
    nodes = range(first, first + settings.nodes) if settings.nodes <= _MAX_NODES_WITH_PORTS else ()
    return settings.port, peer_port(settings), *settings.web_ports, *nodes


def published_at(settings: Settings) -> str:
    """Return the address of published ports that specify none."""
    return settings.publish_host or settings.default_host


def load(env_file: Path = Path(".env"), environ: Mapping[str, str] | None = None) -> Settings:
    """Return the settings of `env_file`, which may be missing. `environ` (default: os.environ) takes precedence.

    Empty values count as not set. Raises SettingError for the first invalid setting.
    """
    from_file = read_variables(env_file)
    given = from_file | dict(os.environ if environ is None else environ)
    fields = {
        field: checked(name, given[name], check)
        for name, (field, check) in _SETTINGS.items()
        if given.get(name, "").strip()
    }
    settings = msgspec.convert(fields | {"warnings": _misspelt(from_file, env_file)}, Settings)
    _check_node_ports(settings)
    if settings.engines and "container" not in settings.runtime:
        raise SettingError("ENGINES names container engines, but RUNTIME has no containers; set RUNTIME=container")
    return settings


def _capacity(text: str) -> int | None:
    if text.lower() == "auto":
        return None
    try:
        return whole_number(1, 1_000_000_000)(text)
    except ValueError as expected:
        raise ValueError(f"{expected}, or auto") from None


def _one_address(text: str) -> str:
    with suppress(ValueError):
        if (found := ip_address(text)) not in ALL_ADDRESSES:
            return found
    raise ValueError("expected a single IP address, without a port")


def _domain_names(text: str) -> tuple[str, ...]:
    names = tuple(name.strip().lower() for name in text.split(","))
    if not all(_DOMAIN_NAME.fullmatch(name) for name in names):
        raise ValueError("expected domain names without https:// and port, separated by commas")
    return names


def _one_domain(text: str) -> str:
    name = text.lower()
    _, dot, ending = name.rpartition(".")
    if not can_be_served(name, "") or "*" in name or not dot or ending.isdigit():
        raise ValueError("expected one domain name, such as admin.example.com, without https://, port or path")
    return name


def _networks(text: str) -> tuple[str, ...]:
    try:
        found = [ipaddress.ip_network(word, strict=False) for word in text.replace(",", " ").split()]
    except ValueError:
        found = []
    if not found or "%" in text:
        raise ValueError("expected IP addresses or networks, such as 10.0.0.0/8, separated by commas")
    if not all(network.prefixlen for network in found):
        raise ValueError("expected only the networks of your proxies; otherwise, visitors can choose their address")
    return tuple(map(str, found))


def _two_ports(text: str) -> tuple[int, int]:
    check = whole_number(1, MAX_PORT)
    try:
        http, https = [check(port.strip()) for port in text.split(",")]
    except ValueError:
        http = https = 0
    if http == https:
        raise ValueError("expected the ports for HTTP and HTTPS, such as 80,443")
    return http, https


def _acme_directory(text: str) -> str:
    known = {"local": "", "letsencrypt": LETS_ENCRYPT}
    if text.lower() not in known and not text.startswith("https://"):
        raise ValueError("expected local, letsencrypt, or the URL of an ACME directory, which begins with https://")
    return known.get(text.lower(), text)


def _one_of(*words: str) -> Callable[[str], str]:
    def check(text: str) -> str:
        found = next((word for word in words if word.lower() == text.lower()), None)
        if found is None:
            raise ValueError(f"expected one of {', '.join(words)}")
        return found

    return check


def _address_range(text: str) -> str:
    try:
        found = ipaddress.IPv4Network(text)
    except ValueError:
        found = None
    if found is None or not found.is_private or not 8 <= found.prefixlen <= 16:
        raise ValueError("expected a private IPv4 network of /8 to /16, such as 10.64.0.0/10")
    return str(found)


def _runtime(text: str) -> tuple[Kind, ...]:
    named = [name.strip() for name in text.lower().split(",")]
    kinds: tuple[Kind, ...] = ("container", "process")
    if named == ["simulated"]:
        return ()
    if not set(named) <= set(kinds):
        raise ValueError("expected simulated, container, process, or container,process")
    return tuple(kind for kind in kinds if kind in named)


def _engines(text: str) -> tuple[tuple[str, str], ...]:
    found = {}
    for entry in text.split(","):
        node, _, engine = (part.strip() for part in entry.partition("="))
        if not node or not engine:
            raise ValueError("expected NODE=ENGINE, such as node_3=ssh://user@host, separated by commas")
        found[node if "/" in node else f"0/{node}"] = engine
    return tuple(found.items())


def _directories(text: str) -> tuple[str, ...]:
    found = tuple(os.path.expanduser(directory) for directory in text.split(os.pathsep) if directory)
    if not all(os.path.isabs(directory) for directory in found):
        raise ValueError(f"expected absolute paths of directories, separated by {os.pathsep}")
    return found


def yes_or_no(text: str) -> bool:
    """Read a setting that is on or off. Raises ValueError."""
    if text.lower() not in ("1", "true", "yes", "0", "false", "no"):
        raise ValueError("expected 1 or 0")
    return text.lower() in ("1", "true", "yes")


_Value = int | str | Path | tuple[str, ...] | tuple[int, int] | tuple[tuple[str, str], ...] | None
_SETTINGS: dict[str, tuple[str, Callable[[str], _Value]]] = {
    "PORT": ("port", whole_number(1, MAX_PORT)),
    "NODE_PORT": ("node_port", whole_number(1, MAX_PORT)),
    "PEER_PORT": ("peer_port", whole_number(1, MAX_PORT)),
    "DEFAULT_HOST": ("default_host", ip_address),
    "PEER_HOST": ("peer_host", _one_address),
    "PUBLIC_HOST": ("public_host", _one_address),
    "SERVER_NAMES": ("server_names", _domain_names),
    "DASHBOARD_DOMAIN": ("dashboard_domain", _one_domain),
    "PUBLISH_HOST": ("publish_host", ip_address),
    "WEB_HOST": ("web_host", ip_address),
    "WEB_PORTS": ("web_ports", _two_ports),
    "TRUSTED_PROXIES": ("trusted_proxies", _networks),
    "REQUEST_LOG": ("request_log", yes_or_no),
    "CERTIFICATES": ("certificates", _acme_directory),
    "CERTIFICATES_ROOT": ("certificates_root", Path),
    "NODES": ("nodes", whole_number(1, 5_000)),
    "CAPACITY": ("capacity", _capacity),
    "TOKEN": ("token", header_text),
    "PLAIN_HTTP": ("plain_http", yes_or_no),
    "THREADS": ("threads", whole_number(1, 256)),
    "DATA_DIR": ("data_dir", Path),
    "KEY_FILE": ("key_file", Path),
    "OUTPUT_DAYS": ("output_days", whole_number(0, 3_650)),
    "OUTPUT_MIB": ("output_mib", whole_number(1, 1 << 20)),
    "REPLICA_OUTPUT_MIB": ("replica_output_mib", whole_number(1, 8)),
    "LOG_LEVEL": ("log_level", _one_of("DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL")),
    "RUNTIME": ("runtime", _runtime),
    "PAGE": ("page", _one_of("full", "read-only", "off")),
    "STACK_NETWORK": ("stack_network", _one_of("encrypted", "unencrypted", "local")),
    "STACK_ADDRESSES": ("stack_addresses", _address_range),
    "CLOCK": ("clock", _one_of("live", "virtual")),
    "ENGINES": ("engines", _engines),
    "ALLOW_INSECURE_ENGINES": ("allow_insecure_engines", yes_or_no),
    "ALLOW_MOUNTS": ("allow_mounts", _directories),
    "ALLOW_PRIVILEGED": ("allow_privileged", yes_or_no),
    "ALLOW_ENGINE_SOCKET": ("allow_engine_socket", yes_or_no),
}


def _check_node_ports(settings: Settings) -> None:
    """Check that there are enough ports for the nodes, from NODE_PORT on or after the server's port."""
    if settings.node_port is None:
        name, value = "PORT", settings.port
        last = value + settings.nodes
    else:
        name, value = "NODE_PORT", settings.node_port
        last = value + settings.nodes - 1
    if settings.nodes <= _MAX_NODES_WITH_PORTS and last > MAX_PORT:
        highest = value - (last - MAX_PORT)
        raise SettingError(
            f"{name}={value}: the ports of {settings.nodes} nodes would reach {last}, beyond {MAX_PORT}; "
            f"set {name} to {highest} or less",
            pointer=" in {}",
        )


def _misspelt(from_file: Mapping[str, str], env_file: Path) -> tuple[str, ...]:
    """Return a warning for each name that is similar to a setting. Others are ignored, because .env may also serve
    other programs."""
    nearest = {name: nearest_word(name.upper(), _SETTINGS, 0.75) for name in from_file if name not in _SETTINGS}
    return tuple(
        f"{env_file}: {name} is not a setting and is ignored; did you mean {near}?"
        for name, near in nearest.items()
        if near
    )
