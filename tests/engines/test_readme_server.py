"""The README's commands on a minimal Debian 13, and the upgrade of a server that they installed with the last release.

test_install.py follows the README on this machine's system, which is quick enough for every change.
"""

import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from installed_server import copy_sources, readme_blocks
from network_hosts import skip_without_namespaces
from released_versions import PREVIOUS_RELEASE
from rented_servers import PACKAGES, SERVERS, Rented, rented_servers
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.timeout(1800)]

RELEASED_GET_COMMAND = "python3 -m venv .venv && .venv/bin/pip install -e ."
PATIENCE_S = 120.0
NAME = "server1"
CLONE = "/home/root/raftyard"
AUTHORITY = "--set CERTIFICATES=https://acme.example.com:14000/dir"
"""Stands in for the answer to the question about Let's Encrypt."""
VISIT = "curl --fail --silent --show-error --max-time 20 --cacert /srv/authorities.pem https://shop.example.com"
REPLICAS = "docker ps --quiet --filter label=raftyard.stack=raftyard | sort"
REDIS = "raftyard exec raftyard_db -- redis-cli"


@pytest.fixture
def rented(tmp_path: Path) -> Iterator[Rented]:
    """What the README asks for: a host with pipx, a domain, and the Compose file."""
    skip_without_namespaces()
    if not PACKAGES.is_dir():
        pytest.skip("needs the packages that .ci/long downloads")
    with rented_servers(tmp_path, {NAME: SERVERS[NAME]}, suite="trixie") as made:
        made.add_record("shop.example.com", SERVERS[NAME])
        server = made.machines[NAME]
        server.apt("install pipx")
        server.shell("ln -sf pts/ptmx /dev/ptmx")  # The installer only asks in a terminal.
        server.write(f"{CLONE}/compose.yaml", readme_blocks()[0])
        yield made


def type_in_clone(rented: Rented, command: str) -> str:
    ran = rented.type(NAME, f"cd {CLONE} && {command}")
    print(f"$ {command}\n{ran.stdout}{ran.stderr}")
    assert ran.returncode == 0, command
    return ran.stdout


def follow_readme(rented: Rented, get_command: str) -> None:
    """Install the clone and deploy the site. Then store an order in its database."""
    _, install, up = readme_blocks()[1]
    type_in_clone(rented, get_command)
    in_terminal = shlex.join(["script", "--quiet", "--return", "--command", f"{install} {AUTHORITY}", "/dev/null"])
    assert "Install docker.io" in type_in_clone(rented, f"echo y | {in_terminal}")
    assert "https://shop.example.com" in type_in_clone(rented, up)
    assert "Hostname: " in rented.outside.shell(VISIT)
    type_in_clone(rented, f"{REDIS} set order teapot")


def check_reboot(rented: Rented) -> None:
    """Reboot the server, and check that the site returns with its order."""
    rented.machines[NAME].shut_down()
    rented.power_on(NAME)
    until(lambda: "Hostname: " in rented.outside.run(VISIT).stdout, PATIENCE_S)
    until(lambda: "teapot" in rented.type(NAME, f"{REDIS} get order").stdout, PATIENCE_S)
    until(lambda: "All is well" in rented.type(NAME, "raftyard status").stdout, PATIENCE_S)


@contextmanager
def losing_no_request(rented: Rented) -> Iterator[None]:
    outside = rented.outside
    outside.path("/srv/visit").write_text(f"until [ -e /srv/enough ]; do {VISIT}; sleep 0.1; done >/srv/visits 2>&1")
    outside.shell("systemd-run --unit visitors sh /srv/visit")
    yield
    outside.path("/srv/enough").touch()
    until(lambda: outside.run("systemctl is-active visitors").returncode, PATIENCE_S)
    visits = outside.path("/srv/visits").read_text().splitlines()
    print(f"{len(visits)} requests")
    assert visits
    assert [visit for visit in visits if not visit.startswith("Hostname: ")] == []


@pytest.mark.release("tutorial")
def test_the_readme_leads_to_a_trusted_site_that_survives_a_reboot(rented: Rented) -> None:
    copy_sources(rented.machines[NAME].path(CLONE))
    follow_readme(rented, readme_blocks()[1][0])
    check_reboot(rented)


@pytest.mark.release("upgrades")
def test_a_released_server_is_upgraded_and_rolled_back_to_its_first_release_without_a_lost_request(
    rented: Rented,
) -> None:
    server = rented.machines[NAME]
    clone = server.path(CLONE)
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", PREVIOUS_RELEASE])
    subprocess.run(["tar", "-x", "-C", clone], input=archive, check=True)
    server.use_earlier_wheels("trixie")
    follow_readme(rented, RELEASED_GET_COMMAND)
    server.use_packages_of("trixie")
    compose, (get_command, install, up) = readme_blocks()
    changed = compose.replace("  web:\n", "  web:\n    environment: {RELEASE: second}\n")
    server.write(f"{CLONE}/compose.yaml", changed)
    type_in_clone(rented, up)
    until(lambda: len(server.shell(REPLICAS).split()) == 4, PATIENCE_S)
    replicas = server.shell(REPLICAS)
    released_version = server.shell("raftyard --version")

    for package in ("actors", "api", "cli", "raftyard"):  # Like `git pull`, this leaves the old `.venv`.
        shutil.rmtree(clone / package)
    copy_sources(clone)
    server.write(f"{CLONE}/compose.yaml", changed)
    type_in_clone(rented, get_command)
    with losing_no_request(rented):
        type_in_clone(rented, install)
        assert server.shell("raftyard --version") != released_version
        type_in_clone(rented, up)
        assert server.shell(REPLICAS) == replicas
        type_in_clone(rented, "raftyard rollback")
        assert "RELEASE=second" not in type_in_clone(rented, "raftyard exec raftyard_web -- env")
    check_reboot(rented)
