"""Tracks the IP address at which this host reaches each other host, where that differs from the address in the log.

A host in another network cannot use a private address. It tries the addresses from which the other host has connected,
and the addresses that third hosts use. A wrong guess does no harm, because only the right host has the key.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from ipaddress import IPv6Address, ip_address

from ..transport.interface import split

MAX_GUESSES = 4
"""How many addresses are tried for each host."""


class Routes:
    """The routes to other hosts, which are identified by their HOST:PORT in the log. One thread at a time changes this,
    and any may read it."""

    def __init__(self, detours: Mapping[str, str] | None = None, public: str = "") -> None:
        self.detours = dict(detours or {})
        """The IP address that last worked for each host that does not answer at its address in the log."""
        self.public = public
        """The public IP address of this host, if it knows one."""
        self.also_listens_at: tuple[str, ...] = ()
        """The IP addresses at which this host accepts others, besides the one in the log."""
        self._guesses: dict[str, tuple[str, ...]] = {}

    def ip_of(self, host: str) -> str:
        """Return the IP address to use for this host."""
        return self.detours.get(host) or split(host)[0]

    def all_ips_of(self, host: str) -> tuple[str, ...]:
        """List the IP addresses that this host may have, beginning with the one in use."""
        return tuple(dict.fromkeys([self.ip_of(host), split(host)[0], *self._guesses.get(host, ())]))

    def ips_to_try(self, host: str, *, is_connected: bool) -> tuple[str, ...]:
        """List the IP addresses to switch to if the host answers there. The host's address in the log is always
        preferred."""
        return tuple([ip for ip in self.all_ips_of(host)[1:] if not is_connected or ip == split(host)[0]])

    def set_hosts(self, hosts: Iterable[str]) -> None:
        """Forget all hosts but these."""
        self._guesses = {host: self._guesses.get(host, ()) for host in hosts}
        self.detours = {host: ip for host, ip in self.detours.items() if host in self._guesses}

    def guess(self, host: str, text: str) -> None:
        """Note that this host may have this IP address."""
        ip = remote_ip(text)
        known = self._guesses.get(host)
        if ip and known is not None and ip not in (*known, *[split(other)[0] for other in self._guesses]):
            self._guesses = self._guesses | {host: (ip, *known)[:MAX_GUESSES]}

    def use(self, host: str, ip: str) -> None:
        """Note that this host has answered at this IP address."""
        others = {other: detour for other, detour in self.detours.items() if other != host}
        self.detours = others if ip == split(host)[0] else others | {host: ip}


def remote_ip(text: str) -> str:
    """Return the usual form of an IP address at which another machine can be. Empty for any other text."""
    with suppress(ValueError):
        ip = ip_address(text)
        ip = (ip.ipv4_mapped or ip) if isinstance(ip, IPv6Address) else ip
        if not (ip.is_loopback or ip.is_link_local or ip.is_unspecified or ip.is_multicast or "%" in text):
            return str(ip)
    return ""


def with_ip(host: str, ip: str) -> str:
    """Replace the IP address in HOST:PORT."""
    return f"{f'[{ip}]' if ':' in ip else ip}:{split(host)[1]}"
