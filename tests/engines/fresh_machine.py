"""A machine with systemd, without Raftyard and without a network: namespaces with the files of this machine, whose
changes stay there."""

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

from waiting import until

BOOT = Path(__file__).with_name("boot_machine.sh")
NAMESPACES = ("--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup")
PATIENCE_S = 60.0
BOOT_S = 300.0
"""After an upgrade of the system, Raftyard installs itself again during the boot."""
CGROUPS = next((one for one in map(Path, ("/sys/fs/cgroup/unified", "/sys/fs/cgroup")) if one.exists()), Path())
ENVIRONMENT = {"HOME": "/srv", "LANG": "C.UTF-8", "PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}


class Machine:
    """`system` has the files that it starts with. If that is `/`, `layers` needs a file system of its own, and
    Docker keeps its data through reboots if `layers` has a folder `docker`."""

    def __init__(self, layers: Path, system: Path = Path("/")) -> None:
        self.files = layers / "upper"
        """Where its files can be prepared before it starts."""
        self._layers, self._system = layers, system
        # Parallel runs share the cgroups, and can have the same process ID in their own namespaces.
        self._cgroup = CGROUPS / f"raftyard-machine-{uuid4().hex}"
        self._process: subprocess.Popen[bytes] | None = None
        self.pid = 0
        """The ID that its first process has on this machine."""
        self.files.mkdir()

    def start(self, plug_in: Callable[[], object] = lambda: None) -> None:
        """Start it, and wait until its services have started. `plug_in` is called during the boot."""
        self._cgroup.mkdir(exist_ok=True)
        enter = f"echo $$ >{self._cgroup}/cgroup.procs && exec setpriv --pdeathsig KILL unshare"
        command = f'{enter} {" ".join(NAMESPACES)} --fork --kill-child "$@"'
        self._process = subprocess.Popen(["sh", "-c", command, "sh", str(BOOT), str(self._layers), str(self._system)])
        children = Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
        self.pid = int(until(lambda: children.read_text().split(), PATIENCE_S)[0])
        until(lambda: Path(f"/proc/{self.pid}/comm").read_text() == "systemd\n", PATIENCE_S)
        plug_in()
        until(lambda: self.run("systemctl is-active --quiet multi-user.target").returncode == 0, BOOT_S)

    def run(self, command: str) -> subprocess.CompletedProcess[str]:
        """What a line in a shell of root does."""
        return subprocess.run(
            ["nsenter", "--target", str(self.pid), "--all", "sh", "-c", command],
            env=ENVIRONMENT,
            capture_output=True,
            text=True,
            check=False,
        )

    def shell(self, command: str) -> str:
        """The same, if it succeeds: what it prints."""
        ran = self.run(command)
        assert ran.returncode == 0, f"{command}\n{ran.stdout}{ran.stderr}"
        return ran.stdout

    def path(self, there: str | Path) -> Path:
        """Where this machine finds a file of that one, while it runs."""
        return Path(f"/proc/{self.pid}/root{there}")

    def connect(self, other: Machine) -> None:
        """Let the two machines reach each other, at 10.0.0.1 and 10.0.0.2, until one of them ends."""
        link = ["ip", "link", "add", "eth0", "netns", str(self.pid), "type", "veth"]
        subprocess.run([*link, "peer", "name", "eth0", "netns", str(other.pid)], check=True)
        for machine, address in ((self, "10.0.0.1"), (other, "10.0.0.2")):
            machine.shell(f"ip address add {address}/24 dev eth0 && ip link set eth0 up")

    def shut_down(self) -> None:
        """Let systemd stop all units in order."""
        self.run("systemctl exit")
        self._process.wait(200)
        self.power_off()

    def power_off(self) -> None:
        """End everything that runs there at once."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            until(lambda: not Path(f"/proc/{self.pid}").exists(), PATIENCE_S)
        until(self._is_cleared, PATIENCE_S)

    def _is_cleared(self) -> bool:
        """The kernel may need a moment for the last processes."""
        try:
            for folder, _, _ in os.walk(self._cgroup, topdown=False):
                os.rmdir(folder)
        except OSError:
            return False
        return True


@contextmanager
def fresh_machine(folder: Path) -> Iterator[Machine]:
    """Not started yet. Its files are kept in memory."""
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", folder], check=True)
    try:
        machine = Machine(folder)
        try:
            yield machine
        finally:
            machine.power_off()
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
