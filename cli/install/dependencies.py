"""The other programs that a server uses: finds out which versions are installed, and installs missing programs from the
distribution's packages."""

import os
import re
import shutil
import socket
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from itertools import groupby
from pathlib import Path
from typing import Literal, NamedTuple

import click

from raftyard.actors.projects.docker_compose import parse_version
from raftyard.server.settings import Settings

from ..errors import Failed
from ..system_command import SEARCHED, run, succeeds
from .scripts import APT_WAIT_S, script_path

DOCKER_SOCKET = Path("/run/docker.sock")
SNAP_COMMAND = Path("/snap/bin/docker")
Consent = Literal["yes", "ask", "no"]
"""Whether missing programs are installed."""
_VERSION = re.compile(r"(?<!\d)\d+\.\d+(\.\d+)?")
_ANSWER_S = 120.0
_PING_S = 10.0
_IN_EPEL = ("btrfs-progs", "certbot", "restic")
"""RHEL and its rebuilds only have these packages in an additional repository."""


class Dependency(NamedTuple):
    """A program that the server uses. `command` prints its version. `apt` and `dnf` name its package for each package
    manager, and are empty if that one does not install it."""

    name: str
    command: str
    oldest: str
    purpose: str
    apt: str
    dnf: str


DOCKER = Dependency("Docker", "dockerd --version", "20.10", "containers", "docker.io", "")
PODMAN = Dependency("Podman", "podman --version", "4.3", "containers", "", "podman")
ENGINE = Dependency("Docker or Podman", "", "", "containers", DOCKER.apt, PODMAN.dnf)
FOR_ALL = (
    Dependency("HAProxy", "haproxy -v", "2.6", "domains", "haproxy", "haproxy"),
    Dependency("certbot", "certbot --version", "2.1", "certificates from Let's Encrypt", "certbot", "certbot"),
    Dependency("restic", "restic version", "0.14", "backups of volumes", "restic", "restic"),
)
FOR_CONTAINERS = (
    Dependency("WireGuard", "wg --version", "1.0", "networks across hosts", "wireguard-tools", "wireguard-tools"),
    Dependency("nftables", "nft --version", "1.0", "addresses of services", "nftables", "nftables"),
    Dependency("iproute2", "ip -V", "", "networks of stacks", "iproute2", "iproute"),
)
BTRFS = Dependency("btrfs-progs", "btrfs --version", "5.10", "copies of volumes", "btrfs-progs", "btrfs-progs")
WIREGUARD_GO = Dependency(
    "wireguard-go", "wireguard-go --version", "", "networks across hosts on this kernel", "wireguard-go", ""
)


class Found(NamedTuple):
    """A dependency as found on this machine.

    `version` is None if the program is missing, and empty if it does not say."""

    dependency: Dependency
    version: str | None

    @property
    def is_too_old(self) -> bool:
        return bool(self.version) and _numbers(self.version or "") < _numbers(self.dependency.oldest)


def provide_dependencies(settings: Settings, consent: Consent) -> bool:
    """Report which dependencies are installed, and install the missing ones if the user agrees. Returns whether the
    user has agreed to install packages. Raises Failed if the installation fails."""
    found = look_for_dependencies(settings)
    for line in described(found):
        click.echo(line)
    packages = missing_packages(found)
    if not packages:
        return consent == "yes"
    if consent == "no" or (consent == "ask" and not click.confirm(f"Install {', '.join(packages)}?", default=True)):
        click.echo(f"to install {', '.join(packages)}, run this command again with --yes")
        return False
    if offered := _select_offered(packages):
        install_packages(offered)
    for line in described([program for program in look_for_dependencies(settings) if program not in found]):
        click.echo(line)
    return True


def look_for_dependencies(settings: Settings) -> list[Found]:
    """Look for the programs that a server with these settings can use. Raises Failed if its engine cannot work."""
    if settings.runtime and "container" not in settings.runtime:
        return [_look_for(dependency) for dependency in FOR_ALL]
    has_module = Path("/sys/module/wireguard").exists() or succeeds(_path("modinfo") or "modinfo", "wireguard")
    wanted = (*FOR_ALL, *FOR_CONTAINERS, *(() if has_module else (WIREGUARD_GO,)))
    # Copies do not work with Podman, which is also what dnf would install.
    may_copy = has_docker() or not (has_podman() or _path("dnf"))
    return [_engine(), *map(_look_for, (*wanted, BTRFS) if may_copy else wanted)]


def described(found: Sequence[Found]) -> Iterator[str]:
    """Describe the programs: one line for all that are fine, and one for each of the others."""
    fine = [program for program in found if program.version is not None and not program.is_too_old]
    if fine:
        yield f"found: {', '.join([f'{program.dependency.name} {program.version}'.strip() for program in fine])}"
    for program in found:
        name, oldest, purpose = program.dependency.name, program.dependency.oldest, program.dependency.purpose
        if program.version is None:
            yield f"missing: {name}, for {purpose}"
        elif program.is_too_old:
            yield f"too old: {name} {program.version}; {purpose} need {oldest} or later"


def missing_packages(found: Sequence[Found]) -> list[str]:
    """List the missing packages that this distribution can install. A program that is too old is left out, because the
    distribution usually has no newer one."""
    missing = [program.dependency for program in found if program.version is None]
    packages = []
    if _path("apt-get"):
        packages = [dependency.apt for dependency in missing]
    elif _path("dnf"):
        packages = [dependency.dnf for dependency in missing]
    return [package for package in packages if package]


def has_docker() -> bool:
    """Check whether the machine has real Docker. With the package podman-docker, Docker's socket and command belong to
    Podman."""
    if DOCKER_SOCKET.exists():
        return not _is_podman_socket(DOCKER_SOCKET)
    return _path("dockerd") is not None


def _is_podman_socket(path: Path) -> bool:
    """Check whether an engine's socket belongs to Podman, by sending it a ping. If it does not answer, check whether it
    is a link to Podman's socket."""
    with closing(HTTPConnection("engine")) as connection, suppress(OSError, HTTPException):
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(_PING_S)
        connection.sock.connect(str(path))
        connection.request("GET", "/_ping")
        return "Libpod-Api-Version" in connection.getresponse().headers
    return path.resolve().name == "podman.sock"


def has_podman() -> bool:
    """Whether Podman is the machine's only engine."""
    return not has_docker() and _path("podman") is not None


def _select_offered(packages: list[str]) -> list[str]:
    """Return the packages that can be installed, and report the packages that dnf does not offer. If asked for one of
    them, dnf would install nothing at all."""
    if _path("apt-get"):
        return packages
    lacking = [package for package in packages if package in _IN_EPEL and not offered_version(package)]
    if lacking:
        click.echo(
            f"raftyard: dnf does not offer {' and '.join(lacking)}; enable EPEL, then run this command again. On "
            "AlmaLinux and Rocky Linux: sudo dnf install epel-release",
            err=True,
        )
    return [package for package in packages if package not in lacking]


def _engine() -> Found:
    if _is_docker_a_snap():
        raise Failed(
            "Docker is installed as a snap, which cannot run Raftyard's helper containers or use files outside of home "
            "directories.\nRemoving the snap deletes its volumes, so back them up first. Then replace it, and run this "
            "command again:\n  sudo snap remove docker && sudo apt install docker.io"
        )
    if has_docker():
        return Found(DOCKER, _look_for(DOCKER).version or "")
    return _look_for(PODMAN) if has_podman() else Found(ENGINE, None)


def _is_docker_a_snap() -> bool:
    """Check whether Docker is installed as a snap, by asking the engine where its data is. If it does not answer, look
    at which programs are installed."""
    try:
        folder = run("docker", "info", "--format={{.DockerRootDir}}", env={"PATH": SEARCHED}, timeout=_ANSWER_S).strip()
    except Failed:
        folder = ""
    return folder.startswith("/var/snap/") if folder else SNAP_COMMAND.exists() and _path("dockerd") is None


def _look_for(dependency: Dependency) -> Found:
    name, *options = dependency.command.split()
    program = _path(name)
    if program is None:
        return Found(dependency, None)
    try:
        version = _VERSION.search(run(program, *options, timeout=_ANSWER_S))
    except Failed:
        version = None
    return Found(dependency, version[0] if version else "")


def offered_version(package: str) -> tuple[int, ...]:
    """Return the major and minor version of a package that apt or dnf would install. Empty if there is none."""
    environment = {"PATH": SEARCHED, "LC_ALL": "C"}
    try:
        if apt := _path("apt-cache"):
            offer = run(apt, "policy", package, env=environment).partition("Candidate:")[2].partition("\n")[0]
        else:
            offer = run("dnf", "repoquery", "-q", "--latest-limit=1", "--qf=%{version}", package, env=environment)
    except Failed:
        return ()
    return parse_version(offer)


def install_packages(packages: Sequence[str]) -> None:
    """Install packages with apt or dnf. Raises Failed."""
    click.echo(f"installing {', '.join(packages)}")
    try:
        if apt := _path("apt-get"):
            # Ubuntu's needrestart would restart services, including Docker.
            environment = dict(os.environ, DEBIAN_FRONTEND="noninteractive", NEEDRESTART_SUSPEND="1", PATH=SEARCHED)
            run("/bin/sh", script_path("apt_update.sh"), str(APT_WAIT_S), env=environment)
            options = ("--yes", "--no-remove", "-o", f"DPkg::Lock::Timeout={APT_WAIT_S}")
            # Docker needs the packages that it recommends, whereas wireguard-tools may recommend a whole kernel.
            for is_docker, group in groupby(packages, lambda package: package.startswith("docker")):
                recommends = "--install-recommends" if is_docker else "--no-install-recommends"
                # With a terminal as its input, apt would swallow commands that were pasted after this one.
                run(apt, "install", *options, recommends, *group, env=environment, input="")
        else:
            run(_path("dnf") or "dnf", "install", "--assumeyes", *packages)
    except Failed as error:
        raise Failed(f"{error.message}\nInstall them yourself, or continue without them.") from None
    if "haproxy" in packages:  # Debian starts one, and the server runs its own.
        succeeds(_path("systemctl") or "systemctl", "disable", "--now", "haproxy.service")


def _path(program: str) -> str | None:
    return shutil.which(program, path=SEARCHED)


def _numbers(version: str) -> tuple[int, ...]:
    return tuple([int(number) for number in version.split(".") if number])
