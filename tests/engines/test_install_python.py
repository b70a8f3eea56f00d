"""Which Python the installer chooses for the service."""

import shutil
import subprocess
from collections.abc import Iterator

import pytest
from fresh_machine import Machine, fresh_machine
from installed_server import MACHINE, PATIENCE_S, write_files
from network_hosts import skip_without_namespaces
from python_mirror import DOWNLOADED, MIRROR, VERSION, offer_python
from waiting import until

from raftyard.cli.install.scripts import BUILD_SCRIPTS, script_path

pytestmark = [pytest.mark.engines, pytest.mark.story, pytest.mark.timeout(300)]
PYTHON = f"bin/python{VERSION}"
ARCHIVE = f"/{MIRROR}/python.tar.zst"


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """Its PATH only has Debian's Python. Ours is in /srv/shared, in root's home, and in the home of a user."""
    skip_without_namespaces()
    with fresh_machine(tmp_path_factory.mktemp("server")) as machine:
        write_files(machine.files, MACHINE)
        offer_python(machine.files)
        for name in BUILD_SCRIPTS:
            shutil.copy(script_path(name), machine.files / "srv")
        shutil.unpack_archive(machine.files / ARCHIVE.lstrip("/"), machine.files / "srv/shared")
        machine.start()
        machine.shell("rm -f /usr/local/bin/python3* && mkdir -p /home/me && chmod 700 /root")
        machine.shell("for home in /root /home/me; do cp -a /srv/shared/python $home; done")
        machine.shell("chown daemon /home/me")
        yield machine


def provide(machine: Machine, preferred: str = "") -> subprocess.CompletedProcess[str]:
    return machine.run(f"sh /srv/provide_python.sh 0 {preferred}")


def test_a_python_for_all_users_is_kept_although_its_link_leads_through_roots_home(machine: Machine) -> None:
    machine.shell("ln -s /srv/shared/python /root/linked")
    assert provide(machine, f"/root/linked/{PYTHON}").stdout == f"/srv/shared/python/{PYTHON}\n"


@pytest.mark.parametrize("preferred", ["", "/usr/bin/python3", f"/root/python/{PYTHON}", f"/home/me/python/{PYTHON}"])
def test_the_path_is_searched_instead_of_using_an_old_private_or_foreign_one(machine: Machine, preferred: str) -> None:
    machine.shell(f"ln -s /srv/shared/python/{PYTHON} /usr/local/bin")
    provided = provide(machine, preferred)
    machine.shell(f"rm /usr/local/{PYTHON}")

    assert provided.stdout == f"/srv/shared/python/{PYTHON}\n"
    assert not machine.path("/opt/raftyard").exists()


def test_a_wrong_download_leaves_nothing_and_is_explained(machine: Machine) -> None:
    machine.shell(f"cp {ARCHIVE} /tmp/archive && echo changed >>{ARCHIVE}")
    refused = provide(machine)
    machine.shell(f"mv /tmp/archive {ARCHIVE}")

    assert (refused.returncode, refused.stdout) == (1, "")
    assert f"/usr/local/{PYTHON}" in refused.stderr and "/etc/uv/uv.toml" in refused.stderr
    assert not machine.path("/opt/raftyard").exists()


def test_an_interrupted_download_leaves_nothing(machine: Machine) -> None:
    machine.shell(f"mv {ARCHIVE} /tmp/archive && mkfifo {ARCHIVE}")  # The download never ends.
    machine.shell("systemd-run --unit download --property KillMode=process sh /srv/provide_python.sh 0")
    until(lambda: machine.run("pgrep --full '[p]ython install'").returncode == 0, PATIENCE_S)

    machine.shell("systemctl kill --signal INT download")  # Like Ctrl-C, this reaches all of its processes.

    until(lambda: machine.run("pgrep --full '[_]python.sh'").returncode == 1, PATIENCE_S)
    machine.shell(f"mv /tmp/archive {ARCHIVE}")
    assert not machine.path("/opt/raftyard").exists()


def test_a_python_is_downloaded_once_and_again_if_it_is_damaged(machine: Machine) -> None:
    provided = provide(machine)
    assert provided.stdout == f"{DOWNLOADED}/{PYTHON}\n", provided.stderr
    assert "downloading" in provided.stderr
    assert provide(machine).stderr == ""

    machine.shell(f": >{DOWNLOADED}/{PYTHON}")  # As after a power cut.

    assert provide(machine).stdout == provided.stdout
    assert machine.shell(f"{DOWNLOADED}/{PYTHON} -V").startswith(f"Python {VERSION}.")
    assert machine.shell("ls -A /opt/raftyard") == f"python{VERSION}\n"
