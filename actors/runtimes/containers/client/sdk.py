"""Opens the docker SDK's client for an address: a socket, TLS, or SSH."""

import os
import socket
import ssl
from importlib import import_module
from shutil import which
from typing import Any

from ...interface import EngineRefused
from .address import EngineAddress
lazy from .engine_client import EngineClient
lazy from .ssh import SshPool, ssh_hostname

WORKERS = 16
"""The maximum number of simultaneous calls."""
TIMEOUT_S = 60.0
_ALIVE = {"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 15_000}
"""A connection to a machine that no longer responds ends after 15 s, while a busy engine may take longer to answer."""


def sdk(module: str) -> Any:
    """A module of the docker SDK, which has no types."""
    return import_module(module)


def open_client(address: EngineAddress, version: str) -> Any:
    """Create a client for this `version` of the API. It connects with its first call."""
    options: dict[str, Any] = {"version": version, "timeout": TIMEOUT_S, "max_pool_size": WORKERS}
    if address.url.startswith("ssh://"):
        if which("ssh") is None:
            raise EngineRefused(f"{address.url} needs the command ssh, which is not installed")
        client = EngineClient("unix:///ssh", **options)
        pool = SshPool(address.url, WORKERS, TIMEOUT_S)
        client.get_adapter(client.base_url).get_connection = lambda url, proxies=None: pool
        return client
    if not address.url.startswith("tcp://"):
        client = EngineClient(address.url, **options)
        client.trust_env = False  # Otherwise, each call searches the environment for proxies, and the disk for .netrc.
        return client
    client = EngineClient(address.url, tls=_tls(address), **options)
    client.trust_env = False  # REQUESTS_CA_BUNDLE would take precedence over the engine's own certificates.
    adapter = sdk("requests.adapters").HTTPAdapter(pool_maxsize=WORKERS)
    adapter.poolmanager.connection_pool_kw["socket_options"] = [
        (socket.IPPROTO_TCP, socket.TCP_NODELAY, 1),
        (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        *(
            (socket.IPPROTO_TCP, getattr(socket, name), value)
            for name, value in _ALIVE.items()
            if hasattr(socket, name)
        ),
    ]
    if address.certs:
        adapter.poolmanager.connection_pool_kw["ssl_context"] = _verifying_context(address.certs)
    client.mount(client.base_url, adapter)
    return client


def _verifying_context(certs: str) -> ssl.SSLContext:
    """Verify the chain and the name of an engine as the command `docker` does.

    urllib3's own context also rejects an authority without a key usage extension, such as the authorities of
    `docker:27-dind` and of Docker's manual. The SDK adds the files in `certs` to this context.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    if not os.path.exists(os.path.join(certs, "ca.pem")):
        context.load_default_certs()
    return context


def _tls(address: EngineAddress) -> Any:
    """The settings of the SDK, or False. The engine's certificate is always verified."""
    if not address.certs:
        return False
    ca, cert, key = [os.path.join(address.certs, name) for name in ("ca.pem", "cert.pem", "key.pem")]
    own = (cert, key) if os.path.exists(cert) or os.path.exists(key) else None
    try:
        return sdk("docker.tls").TLSConfig(client_cert=own, ca_cert=ca if os.path.exists(ca) else None, verify=True)
    except sdk("docker.errors").TLSParameterError as error:
        raise EngineRefused(f"the certificates in {address.certs} are incomplete: {error}") from error


def machine_address(address: EngineAddress) -> str:
    """The IP address at which the engine's machine is reached, or an empty string if it is this one. Raises OSError."""
    host = address.machine
    if host and address.url.startswith("ssh://"):
        host = ssh_hostname(address.url)
    return str(socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)[0][4][0]) if host else ""
