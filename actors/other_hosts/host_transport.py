"""The connections of a host to the other hosts of its cluster, as listed in the log."""

from collections.abc import Callable
from threading import Lock
from time import monotonic
from typing import Any

from ..messages import cluster_actor
from ..messages.host import ShareRoutes
from ..portable.ip_addresses import is_own, is_private, source_address
from ..state.nodes.hosts import HostRecord, Hosts
from ..transport.hello import Hello
from ..transport.interface import ActorLocations, split
from ..transport.zeromq import FORMER, TRIAL, Guests, Peer, ZeroMQ
from . import worker_limits
from .codec import HOST_CODEC
from .joining import JoinAnswer, guests
from .routes import Routes, remote_ip, with_ip

SHARE_MS = 3_000
TOLERATED = 3
"""How many rejections are not logged. The other hosts may learn of a new host slightly later than the host itself."""


class HostTransport(ZeroMQ):
    """Listens on the address of `own`, whose private key is `key`. Everything else works as in `transport.connect`."""

    codec = HOST_CODEC

    def __init__(
        self,
        own: HostRecord,
        key: str,
        places: ActorLocations,
        deliver: Callable[[str, Any], None],
        disconnected: Callable[[str], None],
        copied: Callable[[str], None] = lambda _: None,
        former: tuple[str, ...] = (),
        routes: Routes | None = None,
        rerouted: Callable[[], None] = lambda: None,
    ) -> None:
        """Start listening. The transport keeps the `routes` up to date, and calls `rerouted` after a change.

        If this host runs on a copy of another's data, the original still listens at one of the `former` addresses, and
        `copied` is called with that address.
        """
        self._own = own
        self._copied = copied
        self._former = former
        self._workers: frozenset[str] = frozenset()
        self._routes = routes or Routes()
        self._rerouted = rerouted
        self._deliver_to_actor = deliver
        self._lock = Lock()
        self._hosts = Hosts()
        self._invited: list[Guests] = []
        self._origins: dict[str, str] = {}
        """The IP address from which each host last connected, by host ID. A host's connection outlasts a change of its
        record."""
        self._share_at_s = 0.0
        super().__init__(
            own.id,
            own.address,
            key.encode(),
            {},
            places,
            self._take_message,
            disconnected,
            Hello(own.version),
            advice="if that lasts, one of the two has been removed from the cluster; it can join again with an empty "
            "directory",
            tolerated=TOLERATED,
        )

    def follow(self, hosts: Hosts, answer: Callable[[HostRecord, str], JoinAnswer]) -> None:
        """Connect to these hosts. Processes that know one of the secrets may ask to join: `answer(host, secret)`."""
        self._workers = hosts.workers

        def accept(secret: str) -> Guests:
            return guests(secret, self._own.version, lambda host: answer(host, secret))

        with self._lock:
            self._hosts = hosts
            self._invited = [accept(secret) for secret in (hosts.secret, hosts.worker_secret) if secret]
            self._routes.set_hosts([host.address for host in hosts.all])
            for host in hosts.all:
                self._routes.guess(host.address, self._origins.get(host.id, ""))
            self._listen_publicly()
            self.connect_to(self._list_peers(), self._invited)

    def _others(self) -> list[HostRecord]:
        return [host for host in self._hosts.all if host.id != self._own.id]

    def _list_peers(self) -> dict[str, Peer]:
        peers = {}
        away = self.problems()
        for host in self._others():
            key = host.key.encode()
            peers[host.id] = Peer(with_ip(host.address, self._routes.ip_of(host.address)), key)
            for ip in self._routes.ips_to_try(host.address, is_connected=host.id not in away):
                peers[f"{TRIAL}{host.address} {ip}"] = Peer(with_ip(host.address, ip), key)
        taken = [self._own.address, *[host.address for host in self._others()]]
        former = [address for address in self._former if address not in taken]
        return peers | {FORMER + address: Peer(address, self._own.key.encode()) for address in former}

    def _update_peers(self) -> None:
        with self._lock:
            if self._hosts.all and (peers := self._list_peers()) != self._wanted:
                self.connect_to(peers, self._invited)

    def _listen_publicly(self) -> None:
        """Also listen at the public address. A host in a private network does this once another host needs it."""
        routes = self._routes
        own = split(self._own.address)[0]
        others = [routes.ip_of(host.address) for host in self._others()] if remote_ip(own) and is_private(own) else []
        sources = [source_address(ip) for ip in others if _is_public(ip)]
        for ip in (routes.public, *filter(_is_public, sources)):
            if ip and ip not in (own, *routes.also_listens_at) and (":" in ip) == (":" in own) and is_own(ip):
                routes.also_listens_at += (ip,)
                self.listen_also(with_ip(self._own.address, ip))

    def called_from(self, peer: str, ip: str) -> None:
        with self._lock:
            if (host := self._hosts.find(peer)) is not None:
                self._origins[peer] = ip
                self._routes.guess(host.address, ip)

    def answered(self, trial: str) -> None:
        with self._lock:
            if trial not in self._list_peers():
                return  # A better address has answered first.
            self._routes.use(*trial.removeprefix(TRIAL).split())
            self._listen_publicly()
        self._rerouted()

    def repeat(self) -> int | None:
        """Try other addresses for missing hosts, and tell the others which ones work."""
        self._update_peers()
        shared = self._routes.detours | ({self._own.address: self._routes.public} if self._routes.public else {})
        if not shared or self._own.id in self._workers:
            return None
        if monotonic() >= self._share_at_s:
            self._share_at_s = monotonic() + SHARE_MS / 1000
            for host in self._others():
                self.send(f"{cluster_actor('0')}@{host.id}", ShareRoutes(routes=tuple(shared.items())))
        return SHARE_MS

    def _take_message(self, to: str, message: Any) -> None:
        if type(message) is not ShareRoutes:
            self._deliver_to_actor(to, message)
            return
        with self._lock:
            for host, ip in message.routes:
                self._routes.guess(host, ip)
        self._update_peers()

    def copied(self, address: str) -> None:
        self._copied(address)

    def refusal(self, sender: str, to: str, message: Any) -> str:
        """Say why a message is refused. Workers may send fewer kinds of messages than other hosts."""
        return worker_limits.refusal(sender, to, message, self._places.get) if sender in self._workers else ""


def _is_public(ip: str) -> bool:
    return bool(remote_ip(ip)) and not is_private(ip)
