"""Serves REST and the dashboard for the first of several simulated hosts. Time only passes while they are asked."""

from collections.abc import Iterator
from contextlib import contextmanager
from threading import RLock
from typing import Any

from shop_hosts import ShopHosts, shop as shop
from yard_process import free_base

from raftyard.actors.system import Promise
from raftyard.api import create_server
from raftyard.api.access import Caller
from raftyard.server.rest_to_actors import ActorClusters


class Tokens:
    """Knows one token for each combination of rights: `raftyard_read,deploy:shop`."""

    def find(self, token: str) -> Caller:
        return Caller("ci", frozenset(token.removeprefix("raftyard_").split(",")))


class ServedHosts:
    """What `ActorClusters` needs of a system. Tests hold the `lock` while they use the hosts."""

    def __init__(self, hosts: ShopHosts) -> None:
        self.hosts, self.lock, self.port = hosts, RLock(), free_base()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.hosts.system("a"), name)

    def ask_later(self, actor: str, message: Any, **_: Any) -> Promise:
        with self.lock:
            promise = self.hosts.system("a").ask_later(actor, message)
            self.hosts.until(lambda: promise.kept)
        return promise

    def ask(self, actor: str, message: Any, **_: Any) -> Any:
        return self.ask_later(actor, message).result()

    def until(self, holds: Any) -> None:
        """Let time pass until a function of the hosts is true."""
        with self.lock:
            self.hosts.soon(lambda: holds(self.hosts))


@contextmanager
def served_hosts(schedule: str = "") -> Iterator[ServedHosts]:
    """The server's own token is `secret`."""
    with ShopHosts(schedule) as hosts:
        served = ServedHosts(hosts)
        clusters = ActorClusters(served)  # type: ignore[arg-type]
        server = create_server(clusters, token="secret", tokens=Tokens(), page="secure")
        server.start()
        server.open(served.port)
        try:
            yield served
        finally:
            server.stop(1.0)
