"""The passwords and allowed addresses of domains. Tokens for single stacks may set their own, but cannot change or
remove an administrator's."""

from collections.abc import Collection, Iterable
from hashlib import sha256

import msgspec

from ..specs.service import Domain, ServiceSpec
from ..tables.services import Service


def of_administrators(services: Iterable[Service]) -> dict[str, tuple[str, Domain]]:
    """Find the guarded domains whose guards were not set by a stack's token. Returns (service name, domain) by the
    digest of the guard."""
    return {
        digest: (service.name, domain)
        for service in services
        for digest, domain in guards_of(service.spec).items()
        if digest not in service.token_guards
    }


def note_own(services: Iterable[Service], of_others: Collection[str]) -> None:
    """Record that a stack's token has deployed these services. Any guard that is not `of_others` is the token's own."""
    for service in services:
        own = tuple([digest for digest in guards_of(service.spec) if digest not in of_others])
        if own != service.token_guards:
            service.token_guards = own


def guards_of(spec: ServiceSpec) -> dict[str, Domain]:
    """The guarded domains, by a digest of what is guarded and how."""
    return {_digest(domain): domain for domain in spec.domains if domain.is_guarded}


def _digest(domain: Domain) -> str:
    guard = domain.name, domain.path, domain.match, sorted(domain.password), sorted(domain.allow)
    return sha256(msgspec.json.encode(guard)).hexdigest()[:32]
