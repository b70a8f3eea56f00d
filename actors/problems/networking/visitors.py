"""Recognizes proxies and mail servers, whose rules depend on the addresses of their clients.

Behind the proxy for published ports, every client has a private address, which such programs often trust. The command
line uses this, too, so it imports nothing of the state.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

_PUBLIC_PORTS = frozenset({25, 53, 110, 143, 443, 465, 587, 993, 995, 4190, 8443})
"""Mail, DNS and HTTPS, where no X-Forwarded-For can be added."""
_PROGRAMS = frozenset(
    "apache2 apisix caddy dovecot envoy exim haproxy httpd kong mailserver nginx openresty postfix proxy squid swag "
    "traefik varnish".split()
)


def checks_client_addresses(names: Iterable[str], ports: Iterable[tuple[int, int]]) -> bool:
    """Guess whether a service is a proxy or mail server. `names`: its name, its image and the targets of its mounts.
    `ports`: the published and the target number of each port that other machines can reach."""
    if any(published == 80 or not _PUBLIC_PORTS.isdisjoint((published, target)) for published, target in ports):
        return True
    return any(not _PROGRAMS.isdisjoint(re.split(r"[^a-z0-9]", name.lower())) for name in names)
