"""Tells hosts which redirects they may follow when they request a site's pages (`ingress/ports/page_request.py`)."""

from collections.abc import Iterable

from ..specs.domains import address_of, port_of
from ..specs.pages import is_http, without_settings
from ..specs.service import Domain, HostPort
from ..tables.services import Service


def list_page_routes(site: Service, services: Iterable[Service]) -> tuple[tuple[Domain, HostPort | None], ...]:
    """List all routes of the site's domains, each with the port behind it. That is None for a route that must not be
    requested, because it is guarded or belongs to another service."""
    spec = site.spec
    routes: list[tuple[Domain, HostPort | None]] = []
    for route in spec.domains:
        port = port_of(spec, route) if is_http(route) and not route.is_guarded else None
        routes.append((without_settings(route), port and address_of(port)))
    names = {route.name for route in spec.domains}
    for other in services:
        if other is not site and not other.is_removed:
            routes += [(without_settings(route), None) for route in other.spec.domains if route.name in names]
    return tuple(routes)
