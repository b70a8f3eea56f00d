"""Finds domains that are open to everybody, although labels for Traefik ask for a guard. Earlier versions read the
rule of a router and ignored its middlewares."""

from collections.abc import Iterable, Iterator
from functools import lru_cache

from ...parsing.traefik.domains import unguarded
from ...parsing.traefik.routers import routers_by_service
from ...responses import ProblemView
from ...state.specs.service import Domain
from ...state.values.records import ServiceRecord
from ..kinds import problem
from ..words import some

_Service = tuple[str, tuple[tuple[str, str], ...], tuple[Domain, ...]]
"""Name, labels and domains."""


def open_domain_problems(services: Iterable[ServiceRecord]) -> Iterator[ProblemView]:
    """One problem for each service."""
    stacks: dict[str, list[_Service]] = {}
    for record in services:
        spec = record.spec
        if record.stack and (spec.labels or spec.container_labels) and not spec.is_job:
            labels = (*spec.container_labels.items(), *spec.labels.items())
            stacks.setdefault(record.stack, []).append((record.name, labels, spec.domains))
    for stack in stacks.values():
        if any(domains for _, _, domains in stack):
            for service, names, guard in _open_in(tuple(stack)):
                yield problem("domain-unguarded", service=service, domains=some(names, "domain"), guard=guard)


@lru_cache(1024)
def _open_in(stack: tuple[_Service, ...]) -> list[tuple[str, list[str], str]]:
    """List each service of a stack that has open domains, with those domains and one of the missing guards. The result
    is cached, because the leader asks repeatedly."""
    routers = routers_by_service({name: dict(labels) for name, labels, _ in stack})
    found = []
    for name, _, domains in stack:
        guards = {f"{domain.name}{domain.path}": guard for domain, guard in unguarded(domains, routers.get(name, ()))}
        if guards:
            found.append((name, list(guards), next(iter(guards.values()))))
    return found
