"""The relay between WireGuard, which only has IPv4, and hosts with IPv6 addresses. All on loopback."""

import socket
from contextlib import ExitStack
from tempfile import TemporaryDirectory

import pytest
from yard_process import PATIENCE_S

from raftyard.actors.programs.connector import ipv6_relay
from raftyard.actors.programs.connector.ipv6_relay import Ipv6Relay, pass_port


@pytest.mark.slow
def test_each_sender_gets_its_answers_and_known_hosts_outlast_strangers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ipv6_relay, "_MAX_STRANGERS", 2)
    with ExitStack() as stack:

        def open_udp(address: str) -> socket.socket:
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            opened = stack.enter_context(socket.socket(family, socket.SOCK_DGRAM))
            opened.settimeout(PATIENCE_S)
            opened.bind((address, 0))
            return opened

        try:
            wireguard, host = open_udp("127.0.0.1"), open_udp("::1")
        except OSError:
            pytest.skip("this machine has no IPv6")
        inbox = f"{stack.enter_context(TemporaryDirectory())}/inbox"
        endpoint = Ipv6Relay(wireguard.getsockname()[1], inbox).add_host(host.getsockname()[:2])
        pass_port(0, inbox)
        wireguard.sendto(b"hello", endpoint)
        port = host.recvfrom(100)[1][1]

        for sender in [*[open_udp("::1") for _ in range(4)], host]:
            sender.connect(("::1", port))
            sender.send(b"question")
            packet, source = wireguard.recvfrom(100)
            wireguard.sendto(packet.upper(), source)
            assert sender.recv(100) == b"QUESTION"
        assert source == endpoint
        pass_port(port, inbox)  # A server that has restarted does not know that the relay has its port.
