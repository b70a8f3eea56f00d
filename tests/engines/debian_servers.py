"""Minimal Debian servers with a real apt, which have none of this machine's programs. `.ci/debian-system` prepares
their files."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from fresh_machine import Machine
from python_mirror import MIRROR, offer_python
from yard_process import ROOT

SYSTEMS = ROOT / "build/debian"


class DebianServer(Machine):
    def write(self, path: str, text: str) -> None:
        self.path(path).parent.mkdir(parents=True, exist_ok=True)
        self.path(path).write_text(text)

    def use_packages_of(self, suite: str) -> None:
        """Point apt and pip at this release. pip also finds what a test puts into /srv/wheels."""
        mirror = f"/srv/debian/{suite}/mirror"
        self.write("/etc/apt/sources.list", f"deb [trusted=yes] file:{mirror}/packages ./\n")
        self.use_wheels(f"{mirror}/wheels /srv/wheels /{MIRROR}")
        self.path("/srv/wheels").mkdir(exist_ok=True)

    def use_earlier_wheels(self, suite: str) -> None:
        """Point pip at what earlier releases of Raftyard need on this system's own Python."""
        self.use_wheels(f"/srv/debian/{suite}/mirror/earlier-wheels")

    def use_wheels(self, folders: str) -> None:
        self.write("/etc/pip.conf", f"[global]\nno-index = true\nfind-links = {folders}\n")

    def apt(self, words: str) -> None:
        options = "--yes -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold"
        self.shell(f"apt-get update; DEBIAN_FRONTEND=noninteractive apt-get {options} {words} </dev/null")

    def reboot(self) -> None:
        """Shut down in order, and start again."""
        self.shut_down()
        self.start()


@contextmanager
def stopped_debian_server(suite: str, folder: Path) -> Iterator[DebianServer]:
    """A server that has not started yet, whose disk is `folder`."""
    if not (SYSTEMS / suite / "root").exists():
        pytest.skip(f"needs Debian {suite}, which .ci/long prepares with .ci/debian-system")
    server = DebianServer(folder, SYSTEMS / suite / "root")
    try:
        offer_python(server.files)
        yield server
    finally:
        server.power_off()
        shutil.rmtree(folder)


@contextmanager
def debian_server(suite: str, folder: Path) -> Iterator[DebianServer]:
    """A running server, whose disk is `folder`."""
    with stopped_debian_server(suite, folder) as server:
        server.start()
        server.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        server.write("/etc/hosts", "127.0.0.1 localhost\n")
        server.use_packages_of(suite)
        yield server
