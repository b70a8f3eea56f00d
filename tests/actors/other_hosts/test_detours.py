"""Hosts whose addresses in the log lead nowhere, as between private networks. All really listen on 127.0.0.1."""

from contextlib import ExitStack, closing

import pytest
from msgspec.structs import replace
from waiting import until
from yard_process import free_base

from raftyard.actors.other_hosts import routes as routes_module
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.other_hosts.routes import Routes, with_ip
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.state.values.commands import RULES

pytest.importorskip("zmq", reason="pip install -e '.[test]'")

from raftyard.actors.other_hosts import host_transport
from raftyard.actors.other_hosts.joining import JoinAnswer, new_key, public_key


@pytest.mark.slow
def test_hosts_that_only_know_the_first_find_each_other_and_prefer_direct_ways(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(routes_module, "remote_ip", str)
    monkeypatch.setattr(host_transport, "SHARE_MS", 50)
    port, keys = free_base(), [new_key() for _ in range(3)]
    records = tuple(
        HostRecord(id=f"0000000{n}", address=f"127.0.0.1{n}:{port + n}", key=public_key(key), rules=RULES)
        for n, key in enumerate(keys)
    )
    first = records[0].address
    routes, transports = [Routes(), Routes({first: "127.0.0.1"}), Routes({first: "127.0.0.1"})], []
    with ExitStack() as stack:
        for record, key, known in zip(records, keys, routes, strict=True):
            own = replace(record, address=with_ip(record.address, "127.0.0.1"))
            transport = host_transport.HostTransport(own, key, HostTable(own), print, print, routes=known)
            transports.append(stack.enter_context(closing(transport)))
            transport.follow(Hosts(all=records), lambda *_: JoinAnswer(status="wait"))

        until(lambda: all(len(known.detours) == 2 for known in routes))
        until(lambda: not any(transport.problems() for transport in transports))

        transports[0].listen_also(first)
        until(lambda: not any(first in known.detours for known in routes))
        until(lambda: not any(transport.problems() for transport in transports))
