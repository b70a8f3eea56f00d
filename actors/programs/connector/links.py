"""The VXLANs to other hosts, and the bridges that join them to the engine's networks.

Only packets to known replicas leave the host. Broadcasts do not: Docker without its userland proxy returns them to the
sender, so they would go round forever.
"""

from __future__ import annotations

import json
import socket
import struct
from ipaddress import IPv4Interface
from typing import Any, NamedTuple

from .commands import ip, run
from .wireguard import VXLAN_PORT, tunnel_address

CONTROL = -1
"""In place of the number of a network: the VXLAN of the connectors."""
OWN = "own"
_WAY_OUT = "eth0"
"""In Podman, the port to the connector's own network."""
_ARP_REPLY = struct.pack(">3H2BH", 0x0806, 1, 0x0800, 6, 4, 2)
"""The type of the frame, and the header of a reply for IPv4 on Ethernet (RFC 826)."""


def tunnel_name(network: int) -> str:
    return f"vx{network + 1}"


def own_link(network: int | str) -> str:
    """Return the name of the link with the connector's address in a network. It is not the bridge, which would pass
    translated packets on with the hardware address of their sender if the machine filters bridges."""
    return f"{OWN}{network}"


def own_mac(address: str) -> str:
    """Derive a hardware address from an IP address, as Docker does. Podman would give each connector a new one, while
    replicas still remember the previous connector's."""
    return f"02:42:{IPv4Interface(address).packed.hex(':')}"


def control_address(host: int | str) -> str:
    """Return the address of a host's connector in the VXLAN of the connectors."""
    return f"169.254.{int(host) >> 8}.{int(host) & 255}"


def _control_mac(host: int | str) -> str:
    return f"02:52:59:00:{int(host) >> 8:02x}:{int(host) & 255:02x}"


def _numbers(wanted: dict[str, Any]) -> list[int]:
    return [network["number"] for network in wanted["networks"].values()]


class _Peer(NamedTuple):
    """A destination that a VXLAN reaches: an IP address, its hardware address, and the host that has them."""

    address: str
    mac: str
    host: str


class Links:
    """Maintains the bridges and VXLANs, and remembers what it has configured."""

    def __init__(self) -> None:
        self._peers: dict[str, set[_Peer]] = {}

    def join(self, wanted: dict[str, Any]) -> None:
        """Give each of the engine's networks a bridge, with a link for the connector itself."""
        _keep_way_out()
        links = _links()
        if gone := _gone(wanted, links):
            for number in gone:
                if tunnel_name(number) in links:
                    self._know(tunnel_name(number), set())
                _remove_bridge(number, links)
            links = _links()
        for network in wanted["networks"].values():
            _join_port(network, links)

    def open_tunnels(self, wanted: dict[str, Any]) -> None:
        """Open the VXLANs on top of WireGuard. Without encryption, Raftyard opens them in the network of the
        machine."""
        links = _links()
        here = tunnel_address(wanted["me"])
        for number in (CONTROL, *_numbers(wanted)):
            if tunnel_name(number) not in links:
                ip(
                    f"link add {tunnel_name(number)} type vxlan id {wanted['first_id'] + number} local {here} "
                    f"dstport {VXLAN_PORT} ttl 64 nolearning proxy"
                )

    def connect(self, wanted: dict[str, Any]) -> None:
        """Join the VXLANs to the networks, and reach the connectors of other hosts."""
        links = _links()
        me = wanted["me"]
        mtu = wanted["mtu"]
        if missing := {tunnel_name(number) for number in (CONTROL, *_numbers(wanted))} - links.keys():
            raise OSError(f"Raftyard has not opened {', '.join(sorted(missing))} yet")
        if not links[tunnel_name(CONTROL)]["addr_info"]:
            ip(
                f"link set {tunnel_name(CONTROL)} address {_control_mac(me)} mtu {mtu} up",
                f"address add {control_address(me)}/16 dev {tunnel_name(CONTROL)}",
            )
        connectors = {_Peer(control_address(host), _control_mac(host), at) for host, at in _hosts(wanted).items()}
        self._know(tunnel_name(CONTROL), connectors)
        for number in _numbers(wanted):
            if links[tunnel_name(number)].get("master") != f"net{number}":
                ip(f"link set {tunnel_name(number)} master net{number} mtu {mtu} up")

    def reach(self, wanted: dict[str, Any], heard: dict[str, list[dict[str, Any]]]) -> None:
        """Correct what the VXLANs know about the replicas on other hosts."""
        hosts = _hosts(wanted)
        for number in _numbers(wanted):
            reported = {
                _Peer(replica["at"][str(number)][0], replica["at"][str(number)][1], hosts[host])
                for host, there in heard.items()
                for replica in there
                if host in hosts and str(number) in replica["at"]
            }
            known = self._peers.get(tunnel_name(number), set())
            # A replica that was cut off can have the same fixed address as its successor. The known one keeps it.
            replicas = {*{peer.address: peer for peer in (*sorted(reported), *(reported & known))}.values()}
            self._know(tunnel_name(number), replicas)
            if new := replicas - known:
                _announce(f"net{number}", new)

    def _know(self, link: str, peers: set[_Peer]) -> None:
        """Send packets to exactly these peers. The VXLAN itself answers ARP requests for their addresses."""
        before = self._peers.get(link, set())
        gone, new = before - peers, peers - before
        neighbours = [f"neighbour delete {peer.address} dev {link}" for peer in gone]
        neighbours += [f"neighbour replace {peer.address} lladdr {peer.mac} dev {link}" for peer in new]
        where = [f"fdb delete {peer.mac} dev {link} dst {peer.host}" for peer in gone]
        where += [f"fdb replace {peer.mac} dev {link} dst {peer.host}" for peer in new]
        if link != tunnel_name(CONTROL):
            where += [f"fdb delete {peer.mac} dev {link} master" for peer in gone]
            where += [f"fdb replace {peer.mac} dev {link} master static sticky" for peer in new]
        if gone or new:
            ip(*neighbours)
            run("bridge", "-batch", "-", text="\n".join(where))
        self._peers[link] = peers


def _announce(bridge: str, peers: set[_Peer]) -> None:
    """Tell the replicas here who has these addresses now, with gratuitous ARP. From Docker 28 on, the next replica with
    the same address has another hardware address, and they would use the previous one for half a minute."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link:
        for peer in peers:
            mac, address = bytes.fromhex(peer.mac.replace(":", "")), socket.inet_aton(peer.address)
            link.sendto(b"\xff" * 6 + mac + _ARP_REPLY + (mac + address) * 2, (bridge, 0))


def _hosts(wanted: dict[str, Any]) -> dict[str, str]:
    """Return where to send the packets for each other host. Hosts with a different encryption setting are left out,
    because they would not answer."""
    is_encrypted = wanted["mode"] == "encrypted"
    return {
        number: tunnel_address(number) if is_encrypted else host["address"]
        for number, host in wanted["hosts"].items()
        if bool(host["key"]) == is_encrypted
    }


def _keep_way_out() -> None:
    """Make sure that the default route goes through the connector's own network. Podman gives each new port a default
    route, which is used until the port is in its bridge. Other hosts would keep answering to that port, through which
    wireguard-go can then send nothing. These routes have a metric (from netavark 1.3 on), so one without a metric takes
    precedence. Docker has a single default route, without a metric, and moves it by itself."""
    for route in json.loads(run("ip", "-json", "route", "show", "default")):
        if route.get("dev") == _WAY_OUT and route.get("metric"):
            ip(f"route replace default via {route['gateway']} dev {_WAY_OUT}")


def _links() -> dict[str, Any]:
    return {link["ifname"]: link for link in json.loads(run("ip", "-json", "address"))}


def _gone(wanted: dict[str, Any], links: dict[str, Any]) -> list[int]:
    """List the numbers of the bridges whose networks no longer exist. A new network may have that number by now."""
    addresses = {network["number"]: network["address"] for network in wanted["networks"].values()}
    return [
        number
        for number in (int(name[3:]) for name in links if name.startswith("net"))
        if number not in addresses or _addresses(links.get(own_link(number))) - {addresses[number]}
    ]


def _join_port(network: dict[str, Any], links: dict[str, Any]) -> None:
    """Put the port to the engine's network into a bridge, and move its address to the connector's own link."""
    number, address = network["number"], network["address"]
    bridge, own = f"net{number}", own_link(number)
    port = next((link for link in links.values() if address in _addresses(link) and link["ifname"] != own), None)
    if port is None:
        if bridge not in links:
            raise OSError(f"the engine has not connected {address} yet")
        return
    if bridge not in links:
        ip(f"link add {bridge} arp off type bridge")
    if own not in links:
        ip(f"link add {own} type veth peer name to{own}")
    ip(
        # The bridge would keep the packets for its own link if the port had the same hardware address.
        f"link set {port['ifname']} address {own_mac(address).replace('02:42', '02:52', 1)} master {bridge}",
        f"link set to{own} mtu {port['mtu']} master {bridge} up",
        f"link set {bridge} up",
        f"link set {own} address {own_mac(address)} mtu {port['mtu']} up",
        f"address replace {address} dev {own}",
        f"address flush dev {port['ifname']}",
    )


def _remove_bridge(number: int, links: dict[str, Any]) -> None:
    """Delete a bridge, and return the address to the engine's port if that still exists. `_join_port` finds the port by
    this address when the network has replicas again."""
    bridge, own = f"net{number}", own_link(number)
    others = (tunnel_name(number), f"to{own}")
    ports = [name for name, link in links.items() if link.get("master") == bridge and name not in others]
    if own in links:
        addresses = _addresses(links[own])
        ip(*(f"address replace {address} dev {port}" for port in ports for address in addresses), f"link delete {own}")
    ip(f"link delete {bridge}")


def _addresses(link: dict[str, Any] | None) -> set[str]:
    """Return the IPv4 addresses of a link, with their prefix lengths."""
    found = link["addr_info"] if link else ()
    return {f"{info['local']}/{info['prefixlen']}" for info in found if info["family"] == "inet"}
