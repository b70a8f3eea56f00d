"""Describes the passwords and allowed addresses of services, so that a rollout can wait until all hosts have them."""

from collections.abc import Iterable
from hashlib import sha256

from ..state.specs.domains import Site


def guard_digests(sites: Iterable[Site]) -> dict[str, str]:
    """Return a digest of the guards of each service that has any, so that hosts can compare them without revealing
    them."""
    guards: dict[str, list[str]] = {}
    for site in sites:
        if (settings := site.settings) is not None and settings.is_guarded:
            words = (site.domain, site.path, settings.match, *settings.password, "", *settings.allow)
            guards.setdefault(site.service, []).append(" ".join(words))
    return {name: sha256("\n".join(sorted(lines)).encode()).hexdigest()[:16] for name, lines in guards.items()}
