"""Where a container engine is, in the words of the `docker` command: DOCKER_HOST, contexts, and their certificates."""

import json
import os
import re
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import msgspec

from ....problems.loopback import is_loopback
from ...interface import EngineRefused

_PORT = 2375
"""The port that the `docker` command uses if a URL has none, also with TLS."""
_CERTIFICATES = ("ca.pem", "cert.pem", "key.pem")
_SSH = re.compile(r"ssh://(\w[\w.-]*@)?(\w[\w.-]*|\[[0-9a-fA-F:]+\])(:\d+)?/?", re.ASCII)
"""Matches an SSH URL. No part may begin with a hyphen, which `ssh` would take for an option."""


class EngineAddress(msgspec.Struct, frozen=True, kw_only=True):
    """The address of an engine. `certs` is the directory with its TLS certificates, or empty without TLS."""

    url: str
    certs: str = ""

    @property
    def machine(self) -> str:
        """The name or address of the engine's machine, as its user wrote it. Empty if it is this one."""
        parts = urlsplit(self.url)
        host = parts.hostname or ""
        return "" if parts.scheme not in ("tcp", "ssh") or (parts.scheme == "tcp" and _is_loopback(host)) else host


def usual_engine(environ: Mapping[str, str], *, allow_insecure: bool = False) -> EngineAddress:
    """The engine of the `docker` command, or else the first of the usual sockets that exists. Raises EngineRefused."""
    if environ.get("DOCKER_HOST"):
        return named_engine(environ["DOCKER_HOST"], environ, allow_insecure=allow_insecure)
    name = _selected(environ)
    if name != "default":
        return named_engine(name, environ, allow_insecure=allow_insecure)
    home, runtime = environ.get("HOME", ""), environ.get("XDG_RUNTIME_DIR", "")
    places = ["/var/run/docker.sock", "/run/podman/podman.sock"]
    places += [f"{runtime}/docker.sock", f"{runtime}/podman/podman.sock"] if runtime else []
    places += [f"{home}/.docker/run/docker.sock"] if home else []
    return EngineAddress(url="unix://" + next((place for place in places if os.path.exists(place)), places[0]))


def named_engine(name: str, environ: Mapping[str, str], *, allow_insecure: bool = False) -> EngineAddress:
    """The engine with this URL, or in the Docker context with this name. The certificates are those in
    `tcp://…?certs=DIRECTORY`, or else where the `docker` command looks for them. Raises EngineRefused."""
    if name == "default" != environ.get("DOCKER_HOST"):
        return usual_engine({**environ, "DOCKER_CONTEXT": name}, allow_insecure=allow_insecure)
    if "://" not in name:
        found = _context(name, environ)
        if found is None:
            raise EngineRefused(f"{name} is no Docker context (`docker context ls`) and no URL such as ssh://user@host")
        return _checked(found, allow_insecure=allow_insecure)
    url, _, query = name.partition("?")
    certs = parse_qs(query).get("certs", [""])[0] or environ.get("DOCKER_CERT_PATH", "")
    if not certs and environ.get("DOCKER_TLS_VERIFY"):
        certs = str(_folder(environ))
    return _checked(EngineAddress(url=url, certs=certs), allow_insecure=allow_insecure)


def _folder(environ: Mapping[str, str]) -> Path:
    return Path(environ.get("DOCKER_CONFIG") or Path(environ.get("HOME", "/"), ".docker"))


def _selected(environ: Mapping[str, str]) -> str:
    """The context that `docker context use` has selected, which Docker Desktop and rootless Docker use."""
    try:
        config = json.loads((_folder(environ) / "config.json").read_text(encoding="utf-8"))
        return str(environ.get("DOCKER_CONTEXT") or config.get("currentContext") or "default")
    except OSError, ValueError, AttributeError:
        return environ.get("DOCKER_CONTEXT") or "default"


def _context(name: str, environ: Mapping[str, str]) -> EngineAddress | None:
    contexts, id = _folder(environ) / "contexts", sha256(name.encode()).hexdigest()
    try:
        meta = json.loads((contexts / "meta" / id / "meta.json").read_text(encoding="utf-8"))
        url = str(meta["Endpoints"]["docker"]["Host"])
    except OSError, ValueError, KeyError, TypeError:
        return None
    certs = contexts / "tls" / id / "docker"
    return EngineAddress(url=url, certs=str(certs) if certs.is_dir() else "")


def _checked(address: EngineAddress, *, allow_insecure: bool) -> EngineAddress:
    """The address as the SDK expects it. Raises EngineRefused."""
    url = address.url
    if url.startswith("ssh://"):
        if not _SSH.fullmatch(url):
            raise EngineRefused(f"{url} is not an address of the form ssh://user@host:port")
        return EngineAddress(url=url.rstrip("/"))
    if not url.startswith("tcp://"):
        return EngineAddress(url=url)
    try:
        parts = urlsplit(url)
        host, port = parts.hostname, parts.port
    except ValueError:
        host = port = None
    if not host:
        raise EngineRefused(f"{url} is not an address of the form tcp://host:2376")
    if address.certs and not any(os.path.isfile(os.path.join(address.certs, name)) for name in _CERTIFICATES):
        raise EngineRefused(f"{address.certs} has no certificates for {url}: put {', '.join(_CERTIFICATES)} there")
    if not (address.certs or allow_insecure or _is_loopback(host)):
        raise EngineRefused(
            f"{url} has no TLS, so anyone in the network could control that machine: name the directory of its "
            "certificates in DOCKER_CERT_PATH, use ssh://, or set ALLOW_INSECURE_ENGINES=1"
        )
    shown = f"[{host}]" if ":" in host else host
    return EngineAddress(url=f"tcp://{shown}:{port or _PORT}", certs=address.certs)


def _is_loopback(host: str) -> bool:
    return host == "localhost" or is_loopback(host)
