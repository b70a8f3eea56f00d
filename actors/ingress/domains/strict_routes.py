"""Which routes could be a way around a guard, because a replica may understand a request differently than HAProxy."""

from collections.abc import Collection, Sequence

import msgspec

from ...state.specs.domains import Site, wildcard_of
from .web_server import Route


def beside_guards(sites: Sequence[Site]) -> set[tuple[str, str]]:
    """Return the domain and path of each site whose service has a guard on any of its sites."""
    services = {site.service for site in sites if site.settings is not None and site.settings.is_guarded}
    return {(site.domain, site.path) for site in sites if site.service in services}


def with_strictness(routes: Collection[Route], strict: Collection[tuple[str, str]]) -> list[Route]:
    """Mark the `strict` routes as strict, and also all routes that share a name with a guarded route."""
    guarded = [route.domain for route in routes if route.settings is not None and route.settings.is_guarded]
    names = {*guarded, *map(wildcard_of, guarded)}
    return [
        msgspec.structs.replace(route, is_strict=True)
        if route.domain in names or (route.domain, route.path) in strict
        else route
        for route in routes
    ]
