"""A fresh machine on which the commands of the README install a server."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from importlib.metadata import distribution
from pathlib import Path

import pytest
from fresh_machine import Machine, fresh_machine
from network_hosts import skip_without_namespaces
from python_mirror import DOWNLOADED, MIRROR, offer_python
from wheelhouse import pack, pack_requirements
from yard_process import ROOT

PATIENCE_S = 60.0
MACHINE = {
    "etc/docker/daemon.json": '{"storage-driver": "vfs"}',  # The machine's files are in an overlay already.
    "usr/local/lib/systemd/system/docker.service.d/patience.conf": "[Service]\nRestartSec=2\nStartLimitBurst=30\n",
    "etc/pip.conf": f"[global]\nno-index = true\nfind-links = /srv /{MIRROR}\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\n",
}


def readme_blocks() -> tuple[str, list[str]]:
    """Return the Compose file and the commands of the README's section about servers."""
    section = (ROOT / "README.md").read_text().partition("## Put a site online")[2]
    compose, commands = re.findall(r"^```\w*\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[:2]
    return compose, commands.splitlines()


def copy_sources(clone: Path) -> None:
    """Copy the files of this checkout that an installation needs."""
    for folder in ("actors", "api", "cli", "raftyard"):
        shutil.copytree(ROOT / folder, clone / folder)
    for file in (".python-version", "LICENSE", "README.md", "pyproject.toml", "setup.cfg"):
        shutil.copy(ROOT / file, clone)


def type_in_clone(machine: Machine, command: str) -> str:
    """Run a command as root, for whom sudo changes nothing, and return its output."""
    return machine.shell(f'sudo() {{ "$@"; }}; cd /srv/raftyard && {command}')


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """Debian with its own Docker and a clone, after the README's commands up to the deployment."""
    skip_without_namespaces()
    compose, (get_command, install, _) = readme_blocks()
    with fresh_machine(tmp_path_factory.mktemp("server")) as machine:
        clone = machine.files / "srv/raftyard"
        write_files(machine.files, MACHINE | {"srv/raftyard/compose.yaml": compose})
        copy_sources(clone)
        pack_requirements("raftyard", ("hosts", "notify"), machine.files / "srv")
        pack(distribution("setuptools"), machine.files / "srv")
        offer_python(machine.files)
        machine.start()
        machine.shell("rm -rf /usr/local/bin/docker /usr/local/bin/python3* /var/lib/docker")
        machine.shell("systemctl enable --now docker")
        docker = f"unix://{machine.path('/run/docker.sock')}"
        subprocess.run([ROOT / ".ci/engines", "import", docker, "busybox", "redis", "whoami"], check=True)
        # This environment is used once. Its Python is in root's home, where the service cannot use it.
        type_in_clone(machine, f"export HOME=/root PIP_NO_COMPILE=1; {get_command}")
        printed = type_in_clone(machine, install)
        assert "Raftyard runs at http://localhost:8000" in printed
        assert re.search(r"^found: Docker [\d.]+, HAProxy [\d.]+, certbot", printed) and "TCP 80, 443" in printed
        type_in_clone(machine, "rm -r .venv /root/.local/share/uv actors api cli raftyard")
        yield machine


def write_files(folder: Path, texts: dict[str, str]) -> None:
    for name, text in texts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def is_well(machine: Machine) -> bool:
    return machine.run("raftyard status --exit-code").returncode == 0


def program_of(machine: Machine) -> Path:
    """The folder that the program of this machine gets on others."""
    script = "from pathlib import Path; from raftyard.cli.install import program, wheel"
    script += "; print(program.folder_for(wheel.pack_wheel(Path('/tmp'))))"
    return Path(machine.shell(f'/opt/raftyard/current/bin/python -c "{script}"').strip())


@pytest.fixture
def other(server: Machine, tmp_path: Path) -> Iterator[Machine]:
    """A machine that the user `me` of the first one reaches by SSH. It already has the program and its Python,
    which saves time."""
    with fresh_machine(tmp_path) as machine:
        write_files(machine.files, MACHINE)
        offer_python(machine.files)
        for folder in (str(program_of(server)), DOWNLOADED):
            shutil.copytree(server.path(folder), machine.files / folder.lstrip("/"), symlinks=True)
        machine.start()
        server.connect(machine)
        server.shell("useradd --create-home me && runuser -u me -- mkdir -m 700 /home/me/.ssh")
        server.shell("runuser -u me -- ssh-keygen -q -t ed25519 -N '' -f /home/me/.ssh/id_ed25519")
        server.shell("echo StrictHostKeyChecking accept-new >/home/me/.ssh/config")
        key = server.shell("cat /home/me/.ssh/id_ed25519.pub").strip()
        machine.shell(f"mkdir -p -m 700 /root/.ssh /run/sshd && echo '{key}' >/root/.ssh/authorized_keys")
        machine.shell("ssh-keygen -A && /usr/sbin/sshd")
        yield machine
