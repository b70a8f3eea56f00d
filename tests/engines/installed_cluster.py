"""Three machines with systemd and Docker, on which `raftyard install` has made a cluster."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from pathlib import Path

from fresh_machine import Machine, fresh_machine
from inside_replicas import RAFTYARD
from month.images import run_docker
from network_hosts import Namespace
from waiting import until
from wheelhouse import pack_requirements

ADDRESSES, OUTSIDE = ("10.0.0.1", "10.0.0.2", "10.0.0.3"), "10.0.0.254"
PATIENCE_S = 120.0
LAN = """
[Unit]
Before=network.target network-online.target
Wants=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until ip link set eth0 up; do sleep 0.1; done; ip address add {address}/24 dev eth0'
ExecStart=ip route add default via {gateway}
ExecStop=ip link delete eth0
[Install]
WantedBy=multi-user.target
"""
"""Like any network manager, it takes the network down during a shutdown."""
FILES = {
    "etc/docker/daemon.json": "{}",
    "etc/pip.conf": "[global]\nno-index = true\nfind-links = /srv/wheels\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\n",
}
MAKE_KEY = """
useradd --create-home me && runuser -u me -- mkdir -m 700 /home/me/.ssh
runuser -u me -- ssh-keygen -q -t ed25519 -N '' -f /home/me/.ssh/id_ed25519
echo StrictHostKeyChecking accept-new >/home/me/.ssh/config && cat /home/me/.ssh/id_ed25519.pub
"""


def say(*words: object) -> None:
    print(time.strftime("%T"), *words, flush=True)


class InstalledCluster:
    """Machines are given by their addresses. This process reaches them from OUTSIDE."""

    def __init__(self, machines: dict[str, Machine], switch: Namespace) -> None:
        self.machines, self._switch = machines, switch
        self._ports = count(1)
        self.ports: dict[str, str] = {}

    def power_on(self, address: str) -> None:
        machine, port = self.machines[address], f"port{next(self._ports)}"
        self.ports[address] = port

        def plug_in() -> None:
            peer = f"peer name eth0 address 02:00:00:00:00:0{address[-1]} netns {machine.pid}"
            self._switch.run(*f"ip link add {port} up master bridge type veth {peer}".split())

        machine.start(plug_in)

    @contextmanager
    def partitioned(self, address: str) -> Iterator[None]:
        """Packets between this machine and the others vanish. This process still reaches all."""
        rule = f"ip saddr {{ {', '.join(ADDRESSES)} }} ip daddr {{ {', '.join(ADDRESSES)} }}"
        rules = [f"{direction} {self.ports[address]} {rule} drop" for direction in ("iifname", "oifname")]
        chain = "\n".join(["type filter hook forward priority 0", *rules])
        self._switch.run("nft", "-f", "-", text=f"table bridge cut {{\nchain cut {{\n{chain}\n}}\n}}\n")
        try:
            yield
        finally:
            self._switch.run("nft", "delete table bridge cut")

    def type(self, address: str, command: str) -> str:
        say(f"{address}$ {command}")
        output = self.machines[address].shell(f"{command} 2>&1")
        print(output, end="", flush=True)
        return output

    def list_replicas(self, address: str, service: str) -> list[str]:
        return self.machines[address].run(f"docker ps -qf label=raftyard.service={service}").stdout.split()

    def print_logs(self) -> None:
        for address, machine in self.machines.items():
            print(address, machine.run("raftyard status 2>&1; journalctl -u raftyard -n 60 --no-hostname").stdout)


@contextmanager
def installed_cluster(folder: Path, *images: str) -> Iterator[InstalledCluster]:
    """`images` come from the engine beside this process."""
    archive, wheels = folder / "images.tar", folder / "wheels"
    wheels.mkdir()
    with ExitStack() as stack, ThreadPoolExecutor() as threads:
        saved = threads.submit(run_docker, "save", "--output", archive, *images)
        pack_requirements("raftyard", ("hosts", "notify"), wheels)
        switch = stack.enter_context(closing(Namespace()))
        switch.run("ip", "link", "add", "bridge", "up", "type", "bridge")
        link = f"ip link add outside up type veth peer name port0 netns {switch.pid}"
        subprocess.run(f"{link} && ip address add {OUTSIDE}/24 dev outside", shell=True, check=True)
        switch.run("ip", "link", "set", "port0", "up", "master", "bridge")
        machines = {address: stack.enter_context(_machine(folder / address, wheels)) for address in ADDRESSES}
        cluster = InstalledCluster(machines, switch)

        def start(address: str) -> None:
            cluster.power_on(address)
            machines[address].shell("rm -f /usr/local/bin/docker; systemctl enable --now lan docker")

        def load_images(machine: Machine) -> None:
            saved.result()
            docker = f"unix://{machine.path('/run/docker.sock')}"
            subprocess.run(["docker", "--host", docker, "load", "--quiet", "--input", archive], check=True)

        list(threads.map(start, ADDRESSES))
        loaded = threads.map(load_images, machines.values())
        _install(cluster, threads)
        list(loaded)
        try:
            yield cluster
        finally:
            cluster.print_logs()


@contextmanager
def _machine(folder: Path, wheels: Path) -> Iterator[Machine]:
    address, layers, disk = folder.name, folder / "layers", folder / "docker"
    for new in (layers, disk):
        new.mkdir(parents=True)
    with fresh_machine(layers) as machine:
        (layers / "docker").symlink_to(disk)
        shutil.copytree(wheels, machine.files / "srv/wheels")
        lan, name = LAN.format(address=address, gateway=OUTSIDE), f"server{address[-1]}"
        own = {"etc/hostname": name, "etc/hosts": f"127.0.0.1 localhost {name}\n", "etc/machine-id": address[-1] * 32}
        for path, text in (FILES | own | {"usr/local/lib/systemd/system/lan.service": lan}).items():
            (machine.files / path).parent.mkdir(parents=True, exist_ok=True)
            (machine.files / path).write_text(text)
        yield machine
    shutil.rmtree(disk)


def _install(cluster: InstalledCluster, threads: ThreadPoolExecutor) -> None:
    first, *others = ADDRESSES
    cluster.type(first, f"{RAFTYARD} install --set DEFAULT_HOST={first}")
    founder = cluster.machines[first]
    key, program = founder.shell(MAKE_KEY).strip(), founder.shell("realpath /opt/raftyard/current").strip()

    def add_host(address: str) -> None:
        machine = cluster.machines[address]
        shutil.copytree(founder.path(program), machine.path(program), symlinks=True)  # This saves time.
        machine.shell(f"mkdir -p -m 700 /root/.ssh /run/sshd && echo '{key}' >/root/.ssh/authorized_keys")
        machine.shell("ssh-keygen -A && /usr/sbin/sshd")
        cluster.type(first, f"SUDO_USER=me raftyard install root@{address}")

    list(threads.map(add_host, others))
    until(lambda: founder.run("raftyard status --exit-code").returncode == 0, PATIENCE_S)
