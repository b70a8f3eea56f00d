"""The domains that HTTP health checks send as `Host`, because Django and Rails refuse other names."""

from collections.abc import Iterable

from ..tables.services import Service

MAX_HOSTS = 20


def list_check_hosts(service: Service, services: Iterable[Service]) -> tuple[str, ...]:
    """List the names to try in turn, until a replica accepts one (`replicas/engine/probes.py`).

    A replica may not know a domain that was added after its start, so earlier domains follow the current ones. The
    stack's other domains come last: the service may be behind a web server that passes on the visitor's `Host`.
    """
    siblings = [other for other in services if service.stack and other.stack == service.stack]
    names = [name for owner in (service, *siblings) for name in _list_domains(owner)]
    return tuple(dict.fromkeys(names))[:MAX_HOSTS]


def _list_domains(service: Service) -> list[str]:
    specs = [service.spec, *[spec for _, spec in reversed(service.earlier)]]
    if service.previous is not None:
        specs.insert(1, service.previous[1])
    names = []
    for spec in specs:
        served = [domain.name for domain in spec.domains if not domain.redirect]
        # Any name can stand for a wildcard, but an exact one is more likely to be accepted.
        names += [name.replace("*", "www") for name in sorted(served, key=lambda name: "*" in name)]
    return names
