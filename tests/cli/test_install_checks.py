"""What `raftyard install` finds out about its machine: programs, ports, the SSH agent, and a damaged program."""

import os
import socket
import subprocess
from importlib.metadata import metadata
from pathlib import Path

import click
import pytest

from raftyard.cli.errors import Failed, Invalid
from raftyard.cli.install import dependencies, firewall, listening
from raftyard.cli.install.scripts import script_path
from raftyard.cli.install.ssh_agent import agent_variable
from raftyard.server.settings import Settings

PROCESSES = Settings(runtime=("process",))


def script(path: Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only folder with programs. It has an old HAProxy, certbot, and an apt-get that installs restic."""
    for module in (dependencies, firewall):
        monkeypatch.setattr(module, "SEARCHED", str(tmp_path))
    script(tmp_path / "haproxy", "echo 'HAProxy version 2.4.24-0ubuntu0.22.04.1 2023/10/31'")
    script(tmp_path / "certbot", "echo certbot 2.10.0")
    script(tmp_path / "packaged", "echo restic 0.14.0 compiled with go1.19.8")
    script(tmp_path / "apt-get", f'[ "$1" = install ] && /bin/cp {tmp_path}/packaged {tmp_path}/restic')
    return tmp_path


def test_without_consent_programs_are_only_listed(programs: Path, capsys: pytest.CaptureFixture[str]) -> None:
    dependencies.provide_dependencies(PROCESSES, "no")
    assert capsys.readouterr().out.splitlines() == [
        "found: certbot 2.10.0",
        "too old: HAProxy 2.4.24; domains need 2.6 or later",
        "missing: restic, for backups of volumes",
        "to install restic, run this command again with --yes",
    ]
    assert not (programs / "restic").exists()


@pytest.mark.parametrize("agrees", [True, False])
@pytest.mark.slow
def test_missing_programs_are_installed_if_the_user_agrees(
    programs: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, agrees: bool
) -> None:
    monkeypatch.setattr(click, "confirm", lambda *_, **__: agrees)
    dependencies.provide_dependencies(PROCESSES, "ask")
    assert capsys.readouterr().out.endswith("found: restic 0.14.0\n") == agrees


@pytest.mark.slow
def test_a_package_that_cannot_be_installed_ends_the_installation(programs: Path) -> None:
    script(programs / "apt-get", "echo 'E: Unable to locate package restic' >&2; exit 100")
    with pytest.raises(Failed, match="Unable to locate package restic\nInstall them yourself"):
        dependencies.provide_dependencies(PROCESSES, "yes")


def test_each_distribution_has_its_own_packages(programs: Path) -> None:
    missing = [dependencies.Found(one, None) for one in (dependencies.ENGINE, dependencies.WIREGUARD_GO)]
    assert dependencies.missing_packages(missing) == ["docker.io", "wireguard-go"]
    (programs / "apt-get").rename(programs / "dnf")
    assert dependencies.missing_packages(missing) == ["podman"]
    (programs / "dnf").unlink()
    assert dependencies.missing_packages(missing) == []


@pytest.mark.slow
def test_without_epel_the_other_packages_are_installed(programs: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name in ("apt-get", "haproxy", "certbot"):
        (programs / name).unlink()
    script(programs / "dnf", f'[ "$1" = repoquery ] || echo "$@" >{programs}/asked')
    dependencies.provide_dependencies(PROCESSES, "yes")
    assert (programs / "asked").read_text() == "install --assumeyes haproxy\n"
    assert "does not offer certbot and restic; enable EPEL" in capsys.readouterr().err


def test_the_installer_provides_the_python_that_raftyard_requires() -> None:
    required = metadata("raftyard")["Requires-Python"].removeprefix(">=")
    assert f"version={required}" in script_path("provide_python.sh").read_text().splitlines()


def test_a_taken_port_and_a_foreign_address_are_refused_in_advance(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listening, "is_service_active", lambda: False)
    with socket.create_server(("127.0.0.1", 0)) as other, pytest.raises(Invalid, match="in use.* --set PORT=8100"):
        listening.check_listening(Settings(port=other.getsockname()[1], publish_host="0.0.0.0"))
    for name in ("default_host", "peer_host", "publish_host", "web_host"):
        with pytest.raises(Failed, match=f"(?s)198.51.100.7.*{name.upper()}"):
            listening.check_listening(Settings(**{name: "198.51.100.7"}))


@pytest.mark.slow
@pytest.mark.parametrize("docker", ["echo /var/snap/docker/common/var-lib-docker", "exit 1"], ids=["runs", "stopped"])
def test_the_snap_of_docker_is_refused(programs: Path, monkeypatch: pytest.MonkeyPatch, docker: str) -> None:
    script(programs / "docker", docker)
    if docker == "exit 1":
        monkeypatch.setattr(dependencies, "SNAP_COMMAND", programs / "docker")
    with pytest.raises(Failed, match=r"(?s)deletes its volumes.*apt install docker\.io"):
        dependencies.provide_dependencies(Settings(), "yes")
    assert dependencies.look_for_dependencies(PROCESSES)


@pytest.mark.slow
def test_a_snap_that_is_left_beside_another_docker_is_ignored(programs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    script(programs / "docker", "echo /var/lib/docker")
    script(programs / "dockerd", "echo Docker version 28.2.2")
    monkeypatch.setattr(dependencies, "SNAP_COMMAND", programs / "docker")
    assert dependencies.look_for_dependencies(Settings())[0].version == "28.2.2"


@pytest.mark.slow
def test_apt_restarts_no_services(programs: Path) -> None:
    script(programs / "apt-get", f'echo "$NEEDRESTART_SUSPEND" >{programs}/suspended')
    dependencies.install_packages(["restic"])
    assert (programs / "suspended").read_text() == "1\n"


@pytest.mark.slow
def test_only_an_active_firewall_counts(programs: Path) -> None:
    script(programs / "firewall-cmd", "exit 252")
    script(programs / "ufw", "echo Status: inactive")
    assert firewall.active_firewall() is None
    script(programs / "ufw", "echo Status: active")
    assert firewall.active_firewall() == "ufw"
    script(programs / "firewall-cmd", "echo running")
    assert firewall.active_firewall() == "firewalld"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rules", "found"),
    [
        ("-P INPUT ACCEPT\n-A INPUT -j REJECT --reject-with icmp-host-prohibited", "iptables"),
        ("-P INPUT DROP\n-A INPUT -i lo -j ACCEPT", "iptables"),
        ('-P INPUT ACCEPT\n-A INPUT -m comment --comment "all the rest" -j DROP', "iptables"),
        ("-P INPUT ACCEPT\n-A INPUT -s 192.0.2.1/32 -j DROP\n-A INPUT -j DROP_LISTED", None),
    ],
    ids=["oracle", "policy", "comment", "single addresses"],
)
def test_plain_rules_count_if_they_refuse_everything_else(programs: Path, rules: str, found: str | None) -> None:
    script(programs / "ufw", "echo Status: inactive")
    script(programs / "iptables", f"echo '{rules}'")
    assert firewall.active_firewall() == found


def test_the_ports_follow_the_settings() -> None:
    assert list(firewall.ports_to_open(Settings(), "ufw")) == []
    host = Settings(default_host="10.0.0.1", port=9000, stack_network="unencrypted")
    assert [line.strip() for line in firewall.ports_to_open(host, "ufw") if "sudo" in line] == [
        "sudo ufw allow 80,443/tcp",
        "sudo ufw allow 9000/tcp",
        "sudo ufw allow 8998,8999/tcp",
        "sudo ufw allow 8998,8999/udp",
        "sudo ufw allow from HOST to any port 4789 proto udp",
        "sudo ufw allow PORT/tcp",
    ]
    lines = list(firewall.ports_to_open(host, "firewalld"))
    assert "  sudo firewall-cmd --permanent --add-port=80/tcp --add-port=443/tcp" in lines
    assert lines[-1] == "  sudo firewall-cmd --reload"
    lines = list(firewall.ports_to_open(host, "iptables"))
    assert "  sudo iptables -I INPUT -p tcp -m multiport --dports 80,443 -j ACCEPT" in lines
    assert "  sudo iptables -I INPUT -s HOST -p udp -m multiport --dports 4789 -j ACCEPT" in lines
    assert "/etc/iptables/rules.v4" in lines[-2]
    assert "  TCP and UDP 8998, 8999: other hosts" in firewall.ports_to_open(host, None)


def test_the_agent_of_the_caller_is_found_through_sudo(tmp_path: Path) -> None:
    agent = tmp_path / "agent"
    for id, name, parent in ((30, "a) b", 20), (20, "sudo", 1)):
        (tmp_path / str(id)).mkdir()
        (tmp_path / f"{id}/stat").write_text(f"{id} ({name}) S {parent} 0")
    (tmp_path / "20/environ").write_text(f"HOME=/home/me\0SSH_AUTH_SOCK={agent}\0")
    caller = {"SUDO_UID": str(os.getuid())}
    assert agent_variable(caller, 30, tmp_path) == {}, "the agent has ended"
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(agent))
    assert agent_variable(caller, 30, tmp_path) == {"SSH_AUTH_SOCK": str(agent)}
    assert agent_variable({"SUDO_UID": str(os.getuid() + 1)}, 30, tmp_path) == {}, "it belongs to somebody else"
    assert agent_variable(caller | {"SSH_AUTH_SOCK": "kept"}, 30, tmp_path) == {}


@pytest.mark.slow
@pytest.mark.parametrize("damage", [": >bin/raftyard", ": >'a module.py'", "rm 'a module.py'", "touch incomplete"])
def test_a_damaged_program_is_replaced_and_an_intact_one_stays(tmp_path: Path, damage: str) -> None:
    folder, python, wheel = tmp_path / "program", tmp_path / "python", tmp_path / "raftyard.whl"
    wheel.touch()
    script(tmp_path / "command", f"echo {wheel}")
    script(
        python,
        f'mkdir "$3/bin"; cp {tmp_path}/command "$3/bin/raftyard"; cp {tmp_path}/command "$3/bin/python"\n'
        f'echo text >"$3/a module.py"; echo made >>{tmp_path}/log',
    )
    (tmp_path / "bin").mkdir()
    script(tmp_path / "bin/sync", "")  # The real one waits for the files of all other tests.

    def make() -> int:
        words = ["sh", script_path("make_program.sh"), python, folder, wheel]
        environment = {"PATH": f"{tmp_path}/bin:{os.defpath}"}
        return subprocess.run(words, env=environment, check=False).returncode

    assert (make(), make(), (tmp_path / "log").read_text()) == (0, 0, "made\n")
    subprocess.run(damage, shell=True, cwd=folder, check=True)
    assert (make(), (tmp_path / "log").read_text()) == (0, "made\nmade\n")
    (folder / "a module.py").unlink()
    script(python, "exit 1")
    assert make() == 1 and (folder / "bin/raftyard").exists(), "what cannot be replaced stays"
