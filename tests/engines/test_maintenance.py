"""The years of a server with a site: upgrades of Raftyard and Debian, security updates, mistakes, and a second host.

The tests follow each other on one server.
"""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from debian_servers import DebianServer, debian_server
from network_hosts import skip_without_namespaces
from python_mirror import DOWNLOADED, MAKE_ENVIRONMENT, publish_patch
from waiting import until
from yard_process import ROOT

from raftyard.cli.install.wheel import pack_wheel

pytestmark = [pytest.mark.engines, pytest.mark.story, pytest.mark.release("maintenance"), pytest.mark.timeout(1800)]
RELEASE = "13b3035b"
PATIENCE_S = 120.0
SITE = """
services:
  web:
    image: busybox:1
    init: true
    command: httpd -f -h /site
    ports: ["81:80"]
    volumes: ["site:/site"]
    x-raftyard: {domains: [shop.example.com]}
volumes: {site: {}}
"""
VISIT = "curl -fsSk -m 20 --connect-to ::127.0.0.1: https://shop.example.com"
REPLICAS = "docker ps --quiet --filter label=raftyard.stack=shop"
SETTINGS = "/etc/raftyard/raftyard.env"
BUSY_APT = """
import fcntl, subprocess, time
files = [open(path, "w") for path in ("/var/lib/apt/lists/lock", "/var/lib/dpkg/lock-frontend")]
for file in files:
    fcntl.lockf(file, fcntl.LOCK_EX)
for file, waiter in zip(files, ("^sleep 2", "^apt-get install")):
    while subprocess.run(["pgrep", "-f", waiter]).returncode:
        time.sleep(0.5)
    time.sleep(3)
    file.close()
"""
"""Holds each of apt's locks until the installer has met it."""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DebianServer]:
    """Debian 12 with the released version, its default settings, and a site whose page is in a volume."""
    skip_without_namespaces()
    with debian_server("bookworm", tmp_path_factory.mktemp("server")) as server:
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", "--prefix=raftyard/", RELEASE])
        server.path("/srv/released.tar").write_bytes(archive)
        # Python's own error message advises this package, which an upgrade of Debian does not replace.
        server.apt("install python3.11-venv")
        server.use_earlier_wheels("bookworm")
        server.shell("cd /srv && python3 -m venv venv && venv/bin/pip install --no-compile ./released.tar")
        server.shell("/srv/venv/bin/raftyard install --yes")
        docker = f"unix://{server.path('/run/docker.sock')}"
        subprocess.run([ROOT / ".ci/engines", "import", docker, "busybox"], check=True)
        server.write("/srv/shop.yaml", SITE)
        server.shell("raftyard stack deploy /srv/shop.yaml shop --wait")
        server.shell("raftyard exec shop_web -- sh -c 'echo orders >/site/index.html'")
        wait_for_site(server)
        yield server


def wait_for_site(server: DebianServer) -> None:
    """The site has to return before any `raftyard` command runs, because that could repair something."""
    try:
        until(lambda: server.run(VISIT).stdout == "orders\n", PATIENCE_S)
        until(lambda: server.run("raftyard status --exit-code").returncode == 0, PATIENCE_S)
    except BaseException:
        print(server.run("journalctl -u raftyard -u docker -n 80; docker ps -a; raftyard status 2>&1").stdout)
        raise


def test_the_site_returns_with_its_data_after_upgrades_of_raftyard_and_debian(server: DebianServer) -> None:
    server.use_packages_of("bookworm")
    server.apt("install pipx")
    wheel = pack_wheel(server.path("/srv")).name
    server.shell(f"export HOME=/root; cd && {MAKE_ENVIRONMENT} && .venv/bin/pip install --no-compile /srv/{wheel}")
    server.shell("/root/.venv/bin/raftyard install --yes && rm -r /root/.venv /root/.local /srv/venv")
    wait_for_site(server)

    server.use_packages_of("trixie")
    server.apt("full-upgrade")
    server.apt("autoremove --purge '?and(?installed,?name(python3.11))'")
    server.reboot()

    wait_for_site(server)
    assert "Python was removed" not in server.shell("journalctl -u raftyard")


def test_the_service_replaces_a_python_that_is_gone(server: DebianServer) -> None:
    server.use_wheels("")  # PyPI is away until the reboot.
    server.shell(f"rm -r {DOWNLOADED}")
    until(lambda: "Python was removed" in server.shell("journalctl -u raftyard"), PATIENCE_S)
    assert "can reach PyPI, and run: sudo raftyard install" in server.run("raftyard status").stderr
    assert "run: sudo raftyard install" in server.run("runuser -u nobody raftyard status").stderr

    server.shell("systemctl stop raftyard && flock /opt/raftyard/bin true")
    server.use_packages_of("trixie")
    server.reboot()

    wait_for_site(server)
    assert server.shell("realpath /opt/raftyard/current/bin/python").startswith(DOWNLOADED)
    server.shell("/opt/raftyard/current/bin/docker-compose version && raftyard install")


def list_listeners(server: DebianServer) -> set[str]:
    return set(server.shell(r"ss -Hltnp 'sport = 443 or sport = 81' | grep -oP 'pid=\K\d+'").split())


@contextmanager
def replacing_outdated_listeners(server: DebianServer) -> Iterator[None]:
    """After the block, wait until no listener runs replaced code, and check that no request was lost meanwhile."""

    def is_current() -> bool:
        search = "grep -E '/(usr|opt)/.*(deleted)'"
        return all(server.run(f"{search} /proc/{pid}/maps").returncode == 1 for pid in list_listeners(server))

    server.write("/srv/visit", f"until [ -e /srv/enough ]; do {VISIT} http://localhost:81; done >/srv/visits 2>&1")
    server.shell("rm -f /srv/enough && systemd-run --unit visitors sh /srv/visit")
    yield
    until(is_current, PATIENCE_S)
    server.write("/srv/enough", "")
    until(lambda: server.run("systemctl is-active visitors").returncode, PATIENCE_S)
    visits = server.path("/srv/visits").read_text().splitlines()
    print(f"{len(visits)} requests")
    assert set(visits) == {"orders"}


def test_security_updates_take_effect_without_a_command_or_a_lost_request(server: DebianServer) -> None:
    before = list_listeners(server)
    with replacing_outdated_listeners(server):
        server.apt("install --reinstall haproxy libssl3t64 libc6")

    assert len(before) == 2 and before.isdisjoint(list_listeners(server))
    assert "Raftyard runs" in server.shell("raftyard install"), "the server itself is restarted"


def test_the_installer_updates_its_python_without_a_lost_request(server: DebianServer) -> None:
    before, replicas = list_listeners(server), server.shell(REPLICAS)
    publish_patch(server.path("/"), 99)
    with replacing_outdated_listeners(server):
        printed = server.shell("raftyard install")

    assert "downloading Python" in printed and "Raftyard runs" in printed
    assert len(before - list_listeners(server)) == 1, "the proxy is replaced, but not HAProxy"
    assert server.shell(REPLICAS) == replicas
    assert "downloading Python" not in server.shell("raftyard install")
    wait_for_site(server)


def test_the_installer_works_although_it_cannot_look_for_updates(server: DebianServer) -> None:
    server.use_wheels("")
    ran = server.run("raftyard install")
    server.use_packages_of("trixie")

    assert ran.returncode == 0 and "Python may lack security updates" in ran.stderr
    assert "already runs" in ran.stdout


@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("PUBLISH_HOST=198.51.100.7", "no interface of this machine has this address"),
        ("PORT=22", "port 22 is in use; stop what listens there, or use another one: sudo raftyard install --set"),
        ("KEY_FILE=/root/key", "Permission denied"),
    ],
)
def test_a_bad_setting_is_explained_and_leaves_the_server_working(
    server: DebianServer, setting: str, reason: str
) -> None:
    before = server.path(SETTINGS).read_text()
    assert reason in server.run(f"raftyard install --set {setting}").stderr
    assert server.path(SETTINGS).read_text() == before
    assert "already runs" in server.shell("raftyard install")
    wait_for_site(server)


def test_edited_settings_that_fail_are_put_aside(server: DebianServer) -> None:
    failure = server.run(f"echo CLOCK=virtual >>{SETTINGS} && raftyard install").stderr
    assert "all replicas are simulated" in failure and "runs again" in failure
    assert "CLOCK=virtual" in server.path(f"{SETTINGS}.rejected").read_text()
    wait_for_site(server)


def test_other_users_are_told_to_use_sudo(server: DebianServer) -> None:
    assert "with sudo" in server.run("runuser -u nobody raftyard host list").stderr
    server.write("/etc/sudoers.d/path", "Defaults secure_path=/usr/sbin:/usr/bin\n")
    server.shell("sudo raftyard host list")


def test_a_worker_joins_with_the_shared_settings_while_its_apt_is_busy(server: DebianServer, tmp_path: Path) -> None:
    with debian_server("trixie", tmp_path) as worker:
        server.connect(worker)
        key = server.shell("mkdir -p /root/.ssh && cd /root/.ssh && ssh-keygen -qN '' -f id_ed25519 && cat *.pub")
        server.write("/root/.ssh/config", "StrictHostKeyChecking accept-new\n")
        worker.write("/root/.ssh/authorized_keys", key)
        worker.write("/srv/busy.py", BUSY_APT)
        worker.shell("systemd-run python3 /srv/busy.py")
        server.shell("raftyard install --set DEFAULT_HOST=10.0.0.1 --set KEY_FILE=/etc/raftyard/key")

        printed = server.shell("raftyard install root@10.0.0.2 --worker")

        assert "copied settings: KEY_FILE=/etc/raftyard/key" in printed
        assert worker.shell("cat /etc/raftyard/key") != server.shell("cat /etc/raftyard/key")
        until(lambda: "worker" in server.shell("raftyard host list"), PATIENCE_S)
