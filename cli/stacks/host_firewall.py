"""Says what this machine's firewall does to the ports of Raftyard's proxy, which differs from what it does to Docker's.

The server only reads the firewall for new ports. Commands that run as root on its machine check all of them.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from urllib.parse import urlsplit

from raftyard.actors.problems.loopback import is_loopback
from raftyard.actors.problems.networking.firewall_rules import is_guarded_in_docker
from raftyard.actors.problems.words import describe_addresses
from raftyard.actors.state.specs.service import HostPort, ServiceSpec, has_docker_ports
from raftyard.api.client import Client
from raftyard.projects.server_facts import describe_host
lazy from raftyard.actors.responses import ProblemView

from ..client.answered_specs import decode_spec
from ..errors import Failed
from ..system_command import SEARCHED, run
from .ufw_status import is_blocked_by_ufw

MAX_READ_S = 10.0
Specs = Mapping[str, ServiceSpec]


class HostFirewall:
    """The firewall rules of the server's machine, which are read when they are first needed. `published_at` is the
    address on which ports are published if they do not specify one."""

    def __init__(self, published_at: str) -> None:
        self._published_at = published_at

    def describe_ports(self, specs: Specs) -> Iterator[str]:
        """Yield a warning for each proxied port that is closed, or no longer guarded."""
        for name, spec in specs.items():
            for port in self._list_proxied(spec):
                number, protocol = port.published, port.protocol
                if is_blocked_by_ufw(self._ufw_status, number, protocol):
                    yield (
                        f"ufw blocks port {number}/{protocol} of {name} for other machines; "
                        f"to open it, run: sudo ufw allow {number}/{protocol}"
                    )
                elif is_guarded_in_docker(self._docker_rules, number, port.target or number, protocol):
                    yield (
                        f"the rules in DOCKER-USER do not apply to port {number}/{protocol} of {name}, because "
                        "Raftyard's proxy publishes it; repeat them in the chain INPUT, or give the service "
                        "`x-raftyard: {direct_ports: true}`"
                    )

    def correct_addresses(self, note: ProblemView, specs: Specs) -> list[ProblemView]:
        """Correct a note that says which addresses answer other machines. If ufw blocks some of them, they move to a
        separate note."""
        if note["kind"] != "answers-others":
            return [note]
        blocked: dict[str, list[str]] = {}
        reachable: dict[str, list[str]] = {}
        for name, places in note.get("addresses", {}).items():
            for place in places:
                group = blocked if self._is_blocked(place, specs.get(name, ServiceSpec())) else reachable
                group.setdefault(name, []).append(place)
        if not blocked:
            return [note]
        parts = (reachable, "also from other machines"), (blocked, "but ufw blocks other machines")
        return [
            note | {"sentence": f"{describe_addresses(some)}, {how}.", "addresses": some} for some, how in parts if some
        ]

    def _is_blocked(self, place: str, spec: ServiceSpec) -> bool:
        """Check whether the firewall blocks a place.

        `place` is the URL of a domain, or an address such as `localhost:53/udp`."""
        if place.startswith("https://"):
            return is_blocked_by_ufw(self._ufw_status, urlsplit(place).port or 443, "tcp")
        number, _, protocol = place.rpartition(":")[2].partition("/")
        key = int(number), protocol or "tcp"
        is_proxied = any((port.published, port.protocol) == key for port in self._list_proxied(spec))
        return is_proxied and is_blocked_by_ufw(self._ufw_status, *key)

    def _list_proxied(self, spec: ServiceSpec) -> list[HostPort]:
        ports = [] if has_docker_ports(spec) else [port for port in spec.ports if port.mode == "ingress"]
        return [port for port in ports if port.published and not is_loopback(port.host_ip or self._published_at)]

    @cached_property
    def _ufw_status(self) -> str:
        return _read_rules("ufw", "status", "verbose")

    @cached_property
    def _docker_rules(self) -> str:
        return _read_rules("iptables", "-w", "-S", "DOCKER-USER")


def describe_all_ports(client: Client, answered: Mapping[str, object]) -> list[str]:
    """Return the firewall warnings for the proxied ports of these specs, which are given as the server has sent them.
    There are none unless the server runs on this machine."""
    host = describe_host(client)
    if not (host.is_here and host.socket):
        return []
    specs = {name: decode_spec(spec) for name, spec in answered.items()}
    return list(HostFirewall(host.published_at).describe_ports(specs))


def _read_rules(*command: str) -> str:
    """Return the output of a firewall command, or an empty string if the program is missing or refuses this user."""
    path = os.pathsep.join(filter(None, (os.environ.get("PATH"), SEARCHED)))
    with suppress(Failed):
        return run(*command, env=os.environ | {"LC_ALL": "C", "LANGUAGE": "C", "PATH": path}, timeout=MAX_READ_S)
    return ""
