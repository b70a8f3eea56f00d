"""Docker on another machine: a second engine in a network namespace with its own address, reached with TLS."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from network_hosts import Namespace
from waiting import until

HERE, THERE = "10.9.0.1", "10.9.0.2"
IMAGES = ("busybox:1", "traefik/whoami")
PATIENCE_S = 60.0


class RemoteEngine(Namespace):
    """`certs` has the certificates of its clients."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = Path(os.environ["RAFTYARD_ENGINES"], "remote")
        self.certs = self.folder / "certs"
        self.certs.mkdir(parents=True)
        self._daemon: subprocess.Popen[bytes] | None = None
        self._sshd: subprocess.Popen[bytes] | None = None
        link = ["ip", "link", "add", "remote", "type", "veth", "peer", "name", "eth0", "netns", str(self.pid)]
        subprocess.run(link, check=True)
        subprocess.run(["ip", "address", "add", f"{HERE}/24", "dev", "remote"], check=True)
        subprocess.run(["ip", "link", "set", "remote", "up"], check=True)
        self.run("ip", "address", "add", f"{THERE}/24", "dev", "eth0")
        self.run("ip", "link", "set", "eth0", "up")

    def start(self) -> None:
        """Start Docker with the images of the first one."""
        make_certificate(self.certs)
        ca, cert, key = (str(self.certs / name) for name in ("ca.pem", "cert.pem", "key.pem"))
        state = Path(os.environ["RAFTYARD_ENGINES"]).name
        command = ["dockerd", f"--host=tcp://{THERE}:2376", f"--host=unix://{self.folder}/docker.sock"]
        command += ["--tlsverify", f"--tlscacert={ca}", f"--tlscert={cert}", f"--tlskey={key}"]
        command += [f"--data-root={self.folder}/data", f"--exec-root={self.folder}/exec"]
        command += [f"--pidfile={self.folder}/pid", f"--cgroup-parent=/{state}"]
        command += ["--exec-opt=native.cgroupdriver=cgroupfs"]
        with (self.folder / "log").open("wb") as log:
            self._daemon = subprocess.Popen(self.inside(*command), stdout=log, stderr=log)
        until(self._answers, PATIENCE_S)
        images = subprocess.run(
            ["docker", "--host", os.environ["RAFTYARD_TEST_DOCKER"], "save", *IMAGES],
            stdout=subprocess.PIPE,
            check=True,
        )
        subprocess.run(self.docker("load"), input=images.stdout, stdout=subprocess.DEVNULL, check=True)

    def serve_ssh(self) -> Path:
        """Start an SSH server, and return a directory with the command `ssh` for a user who calls this machine
        `remote`."""
        folder = self.folder / "ssh"
        folder.mkdir()
        for key in ("host", "user"):
            make_key = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / key)]
            subprocess.run(make_key, check=True)
        server = {
            "ListenAddress": THERE,
            "HostKey": folder / "host",
            "AuthorizedKeysFile": folder / "user.pub",
            "PidFile": "none",
            "StrictModes": "no",
            "SetEnv": f"DOCKER_HOST=unix://{self.folder}/docker.sock",
        }
        client = {
            "Hostname": THERE,
            "User": "root",
            "IdentityFile": folder / "user",
            "UserKnownHostsFile": folder / "known_hosts",
        }
        (folder / "server.conf").write_text(_lines(server))
        (folder / "client.conf").write_text("Host remote\n" + _lines(client))
        (folder / "known_hosts").write_text(f"{THERE} {(folder / 'host.pub').read_text()}")
        program = folder / "bin" / "ssh"
        program.parent.mkdir()
        program.write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {folder}/client.conf "$@"\n')
        program.chmod(0o755)
        command = [str(shutil.which("sshd")), "-D", "-e", "-f", str(folder / "server.conf")]
        with (folder / "log").open("wb") as log:
            self._sshd = subprocess.Popen(self.inside(*command), stdout=log, stderr=log)
        until(lambda: subprocess.run([program, "remote", "true"], capture_output=True, check=False).returncode == 0)
        return program.parent

    def docker(self, *words: str) -> list[str]:
        """A command of its own machine."""
        return ["docker", "--host", f"unix://{self.folder}/docker.sock", *words]

    def _answers(self) -> bool:
        assert self._daemon is not None and self._daemon.poll() is None, (self.folder / "log").read_text()
        return subprocess.run(self.docker("version"), capture_output=True, check=False).returncode == 0

    def stop(self) -> None:
        """End Docker, and its containers with it."""
        for daemon in (self._daemon, self._sshd):
            if daemon is not None:
                daemon.terminate()
                daemon.wait(PATIENCE_S)


def _lines(settings: dict[str, object]) -> str:
    return "".join([f"{name} {value}\n" for name, value in settings.items()])


def make_certificate(folder: Path) -> None:
    """One certificate that signs itself, for the engine and for its clients."""
    folder.mkdir(exist_ok=True)
    command = [
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:prime256v1",
        "-nodes",
    ]
    command += ["-subj", "/CN=engine", "-addext", f"subjectAltName=IP:{THERE}"]
    command += ["-keyout", str(folder / "key.pem"), "-out", str(folder / "cert.pem")]
    subprocess.run(command, check=True, capture_output=True)
    (folder / "ca.pem").write_bytes((folder / "cert.pem").read_bytes())


@contextmanager
def remote_engine() -> Iterator[RemoteEngine]:
    with ExitStack() as stack:
        engine = RemoteEngine()
        stack.callback(engine.close)
        stack.callback(engine.stop)
        engine.start()
        yield engine
