"""Carries the guards of the releases that a rollback skips, and their owners, over to the versions that it restores.

Log entries depend on this file, so changing its results needs new rules. To improve the choice of a rollback, filter or
extend the result in `plans.py` or `choice.py`.
"""

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from ..access.domain_guards import guards_of
from ..domains.kept_guards import keep_stack_guards
from ..specs.domains import find_route, wildcard_of
from ..specs.service import Domain, ServiceSpec
from ..values.releases import Version

Versions = Mapping[str, Version]
"""By service."""


def keep_passed_guards(restored: Versions, passed: Iterable[Versions], running: Versions) -> dict[str, Version]:
    """Apply the guards of the `passed` releases, oldest first."""
    guarded = dict(restored)
    for release in passed:
        routes = [route for version in release.values() for route in version.spec.domains if route.is_guarded]
        if not routes:
            continue
        merged = keep_stack_guards(_specs_of(guarded), _specs_of(release))
        owners = find_owners([*guarded.values(), *release.values()])
        for name, version in guarded.items():
            if _could_expose(version.spec, routes, running.get(name)):
                guarded[name] = with_owners(replace(version, spec=merged[name]), owners)
    return guarded


def _could_expose(restored: ServiceSpec, routes: list[Domain], running: Version | None) -> bool:
    """Check whether these guarded routes are relevant to a restored spec. A domain that was added and later removed
    need not be restored, as long as the rollback exposes nothing."""
    if running is None or (running.spec.domains, running.spec.ports) != (restored.domains, restored.ports):
        return True
    if not restored.domains:
        return False
    names = {name for own in restored.domains for name in (own.name, wildcard_of(own.name))}
    return any(route.name in names or find_route(restored.domains, route.name, route.path) for route in routes)


def find_owners(versions: Iterable[Version]) -> dict[str, bool]:
    """Say for the digest of each guard whether a token for the stack has set it. Later versions prevail."""
    return {digest: digest in version.token_guards for version in versions for digest in guards_of(version.spec)}


def with_owners(version: Version, owners: Mapping[str, bool]) -> Version:
    """Record which guards of a version belong to a stack's token. A guard that was merged from several belongs to an
    administrator if any of them does."""
    own = [digest for digest in guards_of(version.spec) if owners.get(digest, all(owners.values()))]
    return replace(version, token_guards=tuple(own))


def _specs_of(versions: Versions) -> dict[str, ServiceSpec]:
    return {name: version.spec for name, version in versions.items()}
