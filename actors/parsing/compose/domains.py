"""The domains of a stack, including the domains in the labels with which Compose files configure Traefik."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from ..domains import spelled_out
from ..errors import InvalidCall
from ..passwords import is_plain
from ..traefik.domains import domains_of
from ..traefik.routers import routers_by_service
from .networking import NetworkingReader
from .notes import Draft, Notes

_ONE_PORT = re.compile(r"([1-9]\d{0,4})", re.ASCII)
MOST_PLAIN = 50
"""How many passwords in one file may be unhashed. Hashing each takes about 5 ms."""


def has_traefik(services: Mapping[str, Any]) -> bool:
    """Whether Traefik itself is among the services of a file. It then reads the labels of the others."""
    images = [service.get("image") for service in services.values() if isinstance(service, Mapping)]
    return any(isinstance(image, str) and re.search(r"(^|/)traefik(:|@|$)", image) for image in images)


def read_labels(drafts: Mapping[str, Draft], notes: Notes, networking: NetworkingReader) -> None:
    """Give services the domains in their Traefik labels, unless they already have domains or are jobs. Routers that
    Raftyard cannot implement are reported as ignored, because the file may be meant for a Traefik elsewhere."""
    labels = {name: _labels(draft) for name, draft in drafts.items() if not _is_job(draft)}
    for name, routers in routers_by_service(labels).items():
        if drafts[name].get("domains") is not None:
            continue
        domains, found = domains_of(routers)
        for router, label, why in found:
            notes.ignore(f"{drafts[router.owner].path}.labels.{label}", why)
        is_external = _has_external_network(drafts[name])
        if domains and (selected := networking.select_domains(name, domains, has_external_network=is_external)):
            drafts[name].put("domains", "labels", selected)


def check_passwords(drafts: Mapping[str, Draft]) -> None:
    """Raise InvalidCall if hashing the passwords of all services would take too long."""
    domains = [spelled_out(domain) for draft in drafts.values() for domain in _items(draft.get("domains"))]
    logins = [login for domain in domains if isinstance(domain, Mapping) for login in _items(domain.get("password"))]
    if (plain := sum(isinstance(login, str) and is_plain(login) for login in logins)) > MOST_PLAIN:
        hint = f"write at most {MOST_PLAIN}, and the others as lines from `htpasswd -nB USER`"
        raise InvalidCall("$.services", f"{plain} passwords are not hashed", hint)


def _items(value: object) -> Sequence[object]:
    return value if isinstance(value, list | tuple) else ()


def _is_job(draft: Draft) -> bool:
    return draft.get("mode") in ("replicated-job", "global-job", "cron")


def _has_external_network(draft: Draft) -> bool:
    networks = draft.get("networks")
    joined = networks.values() if isinstance(networks, Mapping) else ()
    return any(isinstance(network, Mapping) and network.get("external") for network in joined)


def _labels(draft: Draft) -> dict[str, str]:
    both = [draft.get("container_labels"), draft.get("labels")]
    # The labels below `x-raftyard` have not been checked yet.
    texts = [item for labels in both if isinstance(labels, Mapping) for item in labels.items()]
    return {label: value for label, value in texts if isinstance(label, str) and isinstance(value, str)}


def use_exposed_port(exposed: object, draft: Draft) -> None:
    """Route domains without a port to the port in `expose`, if that names exactly one TCP port. Invalid domains stay as
    they are, and are refused later."""
    domains = draft.get("domains")
    if not isinstance(exposed, list) or not isinstance(domains, list) or _publishes_tcp(draft):
        return
    named = dict.fromkeys([str(port).removesuffix("/tcp") for port in exposed if not str(port).endswith("/udp")])
    found = _ONE_PORT.fullmatch(next(iter(named))) if len(named) == 1 else None
    if found is None or int(found[1]) > 65_535:
        return
    draft.fields["domains"] = [
        {**domain, "target": int(found[1])} if isinstance(domain, Mapping) and domain.get("target", 0) == 0 else domain
        for domain in map(spelled_out, domains)
    ]


def _publishes_tcp(draft: Draft) -> bool:
    """Check whether a service publishes TCP ports. Its domains then route to the first of them."""
    ports = draft.get("ports")
    given = [port for port in ports if isinstance(port, Mapping)] if isinstance(ports, list) else []
    return any((port.get("protocol", "tcp"), port.get("mode", "ingress")) == ("tcp", "ingress") for port in given)
