"""Three hosts in namespaces of this machine, each with its own network, processes and Docker engine.

They need `.ci/engines run COMMAND`. The first process of a host holds its namespaces: when it ends, the kernel ends all
others there, as if somebody had pulled the plug.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

lazy import docker  # type: ignore[import-untyped, unused-ignore]

from ._server import until

HOSTS = 3
IMAGE = "busybox:1"
STORE = os.environ.get("RAFTYARD_IMAGE_STORE", "classic")
SHUTDOWN_S = 90.0
"""The default stop timeout of systemd. Docker takes about 16 s."""


class Namespaces:
    """A network, processes and mounts of their own, until `end`."""

    def __init__(self) -> None:
        own = ("unshare", "--net", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc")
        pipe = subprocess.PIPE
        self._first = subprocess.Popen([*own, "sh", "-c", "echo ready; exec cat"], stdin=pipe, stdout=pipe)
        assert self._first.stdout is not None
        self._first.stdout.readline()
        self.pid = self._first.pid
        self.run("ip", "link", "set", "lo", "up")

    def inside(self, *command: str) -> list[str]:
        """The command, run there."""
        at = f"/proc/{self.pid}/ns"
        return ["nsenter", f"--net={at}/net", f"--pid={at}/pid_for_children", f"--mount={at}/mnt", *command]

    def run(self, *command: str) -> None:
        """Configure the network. Process IDs are those outside."""
        subprocess.run(["nsenter", f"--net=/proc/{self.pid}/ns/net", *command], check=True)

    def end(self) -> None:
        """Kill everything there."""
        self._first.kill()
        self._first.communicate()


class Host(Namespaces):
    """One of the machines, with its engine. `connect` gives its process with this ID a network interface.
    Under `.ci/newest-engines`, `store` selects its image store: `classic` or `containerd`."""

    def __init__(self, number: int, folder: Path, connect: Callable[[int, int], None], store: str = STORE) -> None:
        self._store = store
        self._number = number
        self._connect = connect
        self.address = f"10.0.0.{number}"
        self.folder = folder / str(number)
        self.folder.mkdir()
        self.engine_url = f"unix://{self.folder}/docker.sock"
        self._cgroup = f"{folder.parent.name}/{number}"
        self._begin()

    def _begin(self) -> None:
        super().__init__()
        self._started: list[subprocess.Popen[Any]] = []
        self._connect(self._number, self.pid)
        self.run("ip", "address", "add", f"{self.address}/24", "dev", "lan")
        self.run("ip", "link", "set", "lan", "up")

    def shut_down(self) -> None:
        """Ask all programs to end, and wait until they have. Raises TimeoutExpired if one does not. The engine
        is exempt: `end` kills it, as systemd would."""
        subprocess.run(self.inside("kill", "-TERM", "-1"), check=False)
        engine, *others = self._started
        for process in others:
            process.wait(SHUTDOWN_S)
        with suppress(subprocess.TimeoutExpired):
            engine.wait(SHUTDOWN_S)

    def restart(self, mount_disks: Callable[[], None] = lambda: None) -> None:
        """Turn the machine off and on. Only the engine starts again."""
        self.end()
        self._begin()
        mount_disks()
        # On a machine, these files would be in memory.
        shutil.rmtree(self.folder / "exec", ignore_errors=True)
        for name in ("docker.pid", "docker.sock"):
            (self.folder / name).unlink(missing_ok=True)
        self.start_engine()

    def start_engine(self, image: Path | None = None) -> None:
        """Without --live-restore, which Docker Swarm does not allow."""
        at = self.folder
        words = ["dockerd", "--host", self.engine_url, "--pidfile", f"{at}/docker.pid"]
        words += ["--data-root", f"{at}/docker", "--exec-root", f"{at}/exec"]
        words += ["--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", f"/{self._cgroup}"]
        if "RAFTYARD_ENGINES_ROOT" in os.environ:  # .ci/newest-engines
            words = ["unshare", "--mount", str(Path(__file__).parents[1] / ".ci" / "engines"), "enter", *words]
            # Debian 13's Docker 26 has no option --feature.
            features = {"containerd-snapshotter": self._store == "containerd"}
            (at / "daemon.json").write_text(json.dumps({"features": features}))
            words += ["--config-file", f"{at}/daemon.json"]
        self.start(words, "docker.log")
        wait_for_engine(self._started[-1], at / "docker.sock", at / "docker.log")
        if image is not None:
            self.docker("load", "--input", str(image))
        self._client = docker.APIClient(self.engine_url, version="auto", timeout=120)

    def start(self, command: list[str], log: str, **environment: str) -> None:
        """A program that goes on, in the directory of this host."""
        # With other mounts, a process begins in the root directory.
        command = self.inside("env", f"--chdir={self.folder}", *command)
        with (self.folder / log).open("ab") as file:
            self._started.append(subprocess.Popen(command, env=os.environ | environment, stdout=file, stderr=file))

    def docker(self, *words: str) -> str:
        """What the `docker` command prints."""
        command = ["docker", "--host", self.engine_url, *words]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def running(self) -> int:
        """The number of containers that run here, according to the engine."""
        return len(self._client.containers(quiet=True))

    def cpu_ns(self, container: str) -> int:
        """The CPU time that a container has used."""
        return int(self._client.stats(container, stream=False, one_shot=True)["cpu_stats"]["cpu_usage"]["total_usage"])

    def end(self) -> None:
        """See Namespaces."""
        super().end()
        self._thaw_containers()
        for process in self._started:
            process.send_signal(signal.SIGCONT)  # nsenter stops when its program does, and does not continue with it.
            process.wait()

    def _thaw_containers(self) -> None:
        """With cgroup v1, a paused container only dies once it is thawed, and its namespace would never end."""
        for container in self.folder.glob("docker/containers/*"):
            with suppress(FileNotFoundError):
                Path("/sys/fs/cgroup/freezer", self._cgroup, container.name, "freezer.state").write_text("THAWED")


def wait_for_engine(engine: subprocess.Popen[Any], address: Path, log: Path) -> None:
    """Wait until it accepts connections. Its socket appears before that, and remains if the engine fails."""

    def listens() -> bool:
        if engine.poll() is not None:
            raise RuntimeError(f"the engine has ended:\n{log.read_text()[-2000:]}")
        with socket.socket(socket.AF_UNIX) as client:
            return client.connect_ex(str(address)) == 0

    until(listens)


def share_processors(programs: int) -> None:
    """Give the containers of all hosts as much of the processors as so many programs. They are in one control group
    here, which exists once one of them has started, and would count as a single program."""
    group = Path(os.environ["RAFTYARD_ENGINES"]).name
    for file, share in ((f"cpu/{group}/cpu.shares", 1024), (f"{group}/cpu.weight", 100)):
        place = Path("/sys/fs/cgroup", file)
        if place.exists():
            place.write_text(str(programs * share))


@contextmanager
def three_hosts(*images: str, count: int = HOSTS, stores: Sequence[str] = ()) -> Iterator[list[Host]]:
    """10.0.0.1 to 10.0.0.3, which reach each other and this process at 10.0.0.254. Their engines have `images` of
    Docker's, and IMAGE. `count` sets another number of hosts, and `stores` the image stores of the first ones."""
    folder = Path(os.environ["RAFTYARD_ENGINES"]) / f"hosts-{os.urandom(4).hex()}"
    folder.mkdir()
    image = folder / "image.tar"  # All engines need the same one. An import would give it another ID on each.
    docker = ("docker", "--host", os.environ["RAFTYARD_TEST_DOCKER"])
    subprocess.run([*docker, "save", "--output", str(image), IMAGE, *images], check=True)
    with ExitStack() as stack:
        switch = Namespaces()
        stack.callback(switch.end)
        switch.run("ip", "link", "add", "bridge", "up", "type", "bridge")

        def connect(number: int, pid: int) -> None:
            port = f"port{number}"
            # After a host was turned off, the kernel needs a moment to remove this.
            subprocess.run(switch.inside("ip", "link", "delete", port), check=False, stderr=subprocess.DEVNULL)
            switch.run("ip", "link", "add", port, "type", "veth", "peer", "name", "lan", "netns", str(pid))
            switch.run("ip", "link", "set", port, "master", "bridge", "up")

        connect(254, os.getpid())
        stack.callback(subprocess.run, ["ip", "link", "delete", "lan"], check=False)
        for words in ("address add 10.0.0.254/24 dev lan", "link set lan up"):
            subprocess.run(["ip", *words.split()], check=True)
        hosts = []
        for number in range(1, count + 1):
            host = Host(number, folder, connect, *stores[number - 1 : number])
            stack.callback(host.end)
            host.start_engine(image)
            hosts.append(host)
        yield hosts
