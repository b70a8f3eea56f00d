"""Whether containers still run is found out without their engine."""

import socket

from raftyard.actors.runtimes.containers.signs_of_life import probe_containers
from raftyard.actors.runtimes.interface import ObservedReplica, ReplicaKey


def replica(id, address, *ports):
    facts = {"key": ReplicaKey("home", "0", 1), "kind": "container", "state": "running", "digest": ""}
    return ObservedReplica(id=id, address=address, ports=tuple([(80, port) for port in ports]), **facts)


def test_a_refusal_only_counts_at_an_address_of_the_container():
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        is_open, is_closed = listening.getsockname()[1], closed.getsockname()[1]
        replicas = [
            replica("open", "127.0.0.1", is_open),
            replica("closed", "127.0.0.1", is_closed),
            replica("no ports", "127.0.0.1"),
            replica("no network", ""),
            replica("own address", "127.0.0.2", is_closed),
        ]
        assert probe_containers(replicas, shares_address=False) == {"open": True, "closed": False, "own address": True}
        assert probe_containers(replicas[-1:], shares_address=True) == {"own address": False}
