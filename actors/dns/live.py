"""The `DnsWorld` of a live server: its interfaces, its resolver, and the providers."""

import socket
import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

import msgspec

from ..causes.stored import without_advice_mark
from ..ingress.domains.host_probes import MAX_PROBES, ask_health_url
from ..portable.ip_addresses import is_own, is_private, lasting_addresses
from ..state.values.dns import DnsZone, WebHost
from .interface import Exchange
from .packages import NotInstalled, ProviderPackages
from .plans import RecordSet
from .providers import PROVIDERS, hide_credentials, provider_arguments

PROBE_S = 1.8
READ_S, WRITE_S = 25.0, 3.0
"""How long a provider may take to list a zone, and for each change."""
MAX_PROBLEM = 400
_PROGRAM = Path(__file__).with_name("octodns_program.py")


class LiveDns:
    """The real implementation of `DnsWorld`. The web server listens at `address` and `http_port`. `public` is the
    setting PUBLIC_HOST."""

    def __init__(self, data: Path, address: str, http_port: int, public: str) -> None:
        self._packages = ProviderPackages(data.resolve() / ".dns")
        self._address = address
        self._http_port = http_port
        self._public = public

    def find_addresses(self, peer: str) -> WebHost:
        found = [self._address]
        if self._address in ("0.0.0.0", "::"):
            # A floating address is listed after the host's own in IPv4. In IPv6, they cannot be told apart.
            ipv6 = [address for address in lasting_addresses(6) if not is_private(address)]
            found = [peer, *lasting_addresses(4)[:1], *(ipv6 if len(ipv6) == 1 else ())]
        addresses = []
        for text in (self._public, *found):
            with suppress(ValueError):
                addresses.append(str(ip_address(text)))
        translated = addresses[0] if self._public and not is_own(self._public) else ""
        return WebHost(addresses=tuple(dict.fromkeys(addresses)), translated=translated)

    def probe(self, addresses: Sequence[str]) -> dict[str, int]:
        with ThreadPoolExecutor(MAX_PROBES) as threads:
            statuses = threads.map(lambda address: ask_health_url(address, self._http_port, PROBE_S)[0], addresses)
            return dict(zip(addresses, statuses, strict=True))

    def resolve(self, names: Sequence[str]) -> dict[str, tuple[str, ...]]:
        return {name: _look_up(name) for name in names}

    def exchange(self, zone: DnsZone, expected: Sequence[RecordSet], changes: Sequence[RecordSet]) -> Exchange:
        """See `DnsWorld.exchange`. The credentials are passed through a pipe, so no process list contains them."""
        limit_s = READ_S + WRITE_S * len(changes)
        try:
            order = {
                "paths": self._packages.provide(zone.provider),
                "provider": PROVIDERS[zone.provider].class_path,
                "arguments": provider_arguments(zone),
                "zone": zone.name,
                "expected": expected,
                "changes": changes,
                "limit_s": limit_s,
            }
            command = [sys.executable, "-P", str(_PROGRAM)]
            data = msgspec.json.encode(order)
            ended = subprocess.run(command, input=data, capture_output=True, timeout=limit_s, check=False)
            answer = msgspec.json.decode(ended.stdout, type=Exchange)
        except NotInstalled as error:
            return Exchange(problem=str(error))
        except subprocess.TimeoutExpired:
            return Exchange(problem=f"the provider does not answer within {limit_s:g} s")
        except OSError as error:
            return Exchange(problem=f"octoDNS cannot be started: {error.strerror}")
        except msgspec.DecodeError:
            return Exchange(problem=f"octoDNS has failed with exit code {ended.returncode}")
        problem = without_advice_mark(" ".join(hide_credentials(answer.problem, zone).split()))
        return msgspec.structs.replace(answer, problem=problem[:MAX_PROBLEM].rstrip("."))


def _look_up(name: str) -> tuple[str, ...]:
    with suppress(OSError, UnicodeError):
        found = socket.getaddrinfo(name.replace("*", "raftyard-wildcard"), None, type=socket.SOCK_STREAM)
        return tuple(sorted({str(entry[4][0]) for entry in found}))
    return ()
