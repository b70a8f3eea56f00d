"""Connectors and replicas in plain network namespaces, which start much faster than containers."""

import json
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from network_hosts import Namespace
from waiting import until
from yard_process import ROOT

from raftyard.actors.programs.connector.dns import _addresses_in
from raftyard.actors.programs.connector.handover import FLOWS_FILE
from raftyard.actors.programs.connector.links import CONTROL, tunnel_name
from raftyard.actors.runtimes.containers.networks.shared_addresses import NetworkPlace

NETWORKS = (0, 1)
PORT = 7000
PROGRAMS = ROOT / "actors/programs"
FIREWALL = "table ip engine { chain forwarded { type filter hook forward priority 0; ct state invalid drop; }; }"


class ReplicaNamespace(Namespace):
    """Its sockets belong to the test."""

    def __init__(self, host: ConnectorHost, address: str, network: int) -> None:
        super().__init__()
        self.address, self.mac = address, f"02:42:{socket.inet_aton(address).hex(':')}"
        self._resolver = host.places[network].connector
        host.plug_in(self, "eth0", address, network)
        self.listener, self.datagrams = self.socket(), self.socket(socket.SOCK_DGRAM)
        for one in (self.listener, self.datagrams):
            one.bind(("", PORT))
        self.listener.listen()

    def socket(self, kind: int = socket.SOCK_STREAM) -> socket.socket:
        with self.entered():
            made = socket.socket(socket.AF_INET, kind)
        made.settimeout(30)
        return made

    def resolve(self, name: str) -> list[str]:
        """Empty if the connector does not answer yet."""
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        with self.socket(socket.SOCK_DGRAM) as asking:
            asking.settimeout(0.3)
            asking.sendto(b"\0\7\1\0\0\1" + bytes(6) + labels + b"\0\0\1\0\1", (self._resolver, 53))
            try:
                return sorted(_addresses_in(asking.recv(512)))
            except TimeoutError:
                return []

    def close(self) -> None:
        self.listener.close()
        self.datagrams.close()
        super().close()


class ConnectorHost(Namespace):
    """Plays the engine, with a bridge for each network, and Raftyard. Like Podman's, its firewall drops invalid
    packets."""

    def __init__(self, number: int, switch: Namespace, folder: Path, stack: ExitStack) -> None:
        super().__init__()
        stack.callback(self.close)
        self.places = [NetworkPlace(range="10.64.0.0/10", network=network, me=number) for network in NETWORKS]
        self.replicas: dict[ReplicaNamespace, dict[str, Any]] = {}
        self._number, self._folder, self._stack, self._ports = number, folder, stack, 0
        folder.mkdir()
        ip(switch, f"link add port{number} up master bridge type veth peer name lan netns {self.pid}")
        commands = [f"address add 10.0.0.{number}/24 dev lan", "link set lan up"]
        commands += [f"link add engine{network} up type bridge" for network in NETWORKS]
        ip(self, *commands)
        self.run("nft", FIREWALL)
        self._start()
        stack.callback(self._remove)

    def _connect_networks(self) -> None:
        commands = []
        for network in (CONTROL, *NETWORKS):
            tunnel = tunnel_name(network)
            commands.append(f"link add {tunnel} type vxlan id {network + 9} dstport 4789 nolearning proxy")
            commands.append(f"link set {tunnel} netns {self.connector.pid}")
        ip(self, *commands)
        for network, place in enumerate(self.places):
            self.plug_in(self.connector, f"eth{network}", place.connector, network)

    def plug_in(self, container: Namespace, link: str, address: str, network: int) -> None:
        self._ports += 1
        peer = f"peer name {link} address 02:42:{socket.inet_aton(address).hex(':')} mtu 1450 netns {container.pid}"
        ip(self, f"link add veth{self._ports} up master engine{network} type veth {peer}")
        ip(container, f"address add {address}/17 dev {link}", f"link set {link} up")

    def _start(self) -> None:
        """As with an engine, the program runs before it has its networks."""
        self.connector = Namespace()
        files = (str(self._folder / name) for name in ("wanted.json", "addresses.json"))
        command = self.connector.inside(sys.executable, "-S", "-m", "connector", *files)
        with (self._folder / "log").open("w") as log:
            self._program = subprocess.Popen(command, cwd=PROGRAMS, stderr=log)
        until((self._folder / "log").read_text)
        self._connect_networks()
        self.tell()

    def _remove(self) -> None:
        self._program.kill()
        self._program.wait()
        ip(self.connector, *(f"link delete {tunnel_name(network)}" for network in (CONTROL, *NETWORKS)))
        self.connector.close()

    def replace_connector(self) -> None:
        """Start another one in a new namespace, and hand the connections over to it."""
        command = self.connector.inside(sys.executable, "-S", "-m", "connector.handover")
        (self._folder / FLOWS_FILE).write_bytes(subprocess.check_output(command, cwd=PROGRAMS))
        self._remove()
        (self._folder / "wanted.json").unlink()
        self._start()

    def read_rules(self) -> str:
        return subprocess.check_output(self.connector.inside("nft", "list ruleset"), text=True)

    def report(self) -> Any:
        """Return what the connector has last said."""
        return json.loads((self._folder / "log").read_text().splitlines()[-1])

    def start(self, service: str, network: int = 0, rank: str | None = None) -> ReplicaNamespace:
        """A healthy replica. With a `rank`, its service has standbys."""
        replica = ReplicaNamespace(
            self, str(self.places[network].subnet[self._number * 512 + 256 + self._ports]), network
        )
        self._stack.callback(replica.close)
        at = {str(network): [replica.address, replica.mac, service, f"shop_{service}"]}
        self.replicas[replica] = {"at": at, "healthy": True, "links": {}, "dns": [], "internal": True}
        if rank is not None:
            self.replicas[replica] |= {"id": replica.address, "rank": rank}
        self.tell()
        return replica

    def set_rank(self, member: ReplicaNamespace, rank: str | None) -> None:
        """Of a replica of a service with standbys."""
        self.replicas[member] |= {"id": member.address, "rank": rank}
        self.tell()

    def tell(self) -> None:
        networks = {
            str(network): {"number": network, "address": f"{place.connector}/17", "services": str(place.services)}
            for network, place in enumerate(self.places)
        }
        hosts = {other: {"address": f"10.0.0.{other}", "key": ""} for other in (1, 2, 3) if other != self._number}
        wanted = {"me": self._number, "mode": "unencrypted", "mtu": 1450, "hosts": hosts, "networks": networks}
        (self._folder / "new.json").write_text(json.dumps(wanted | {"replicas": [*self.replicas.values()]}))
        (self._folder / "new.json").replace(self._folder / "wanted.json")


def ip(where: Namespace, *commands: str) -> None:
    where.run("ip", "-batch", "-", text="\n".join(commands))


def three_hosts(folder: Path, stack: ExitStack) -> list[ConnectorHost]:
    """They end with the `stack`."""
    switch = Namespace()
    stack.callback(switch.close)
    ip(switch, "link add bridge up type bridge")
    return [ConnectorHost(number, switch, folder / str(number), stack) for number in (1, 2, 3)]
