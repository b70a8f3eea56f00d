"""Selects the pages that hosts request from the versions of a site: its `check_pages`, or else its front page."""

from .domains import address_of, find_route, port_of
from .service import Domain, HostPort, Page, ServiceSpec

RoutedPage = tuple[HostPort, Domain, Page]
"""A page, with the published port and the route through which visitors get it. Without a domain, the route has no
name."""


def find_front_page(spec: ServiceSpec) -> tuple[HostPort, Domain] | None:
    """Choose the route with which hosts try a site that lists no pages, and return it with its port. A guarded route is
    left alone, because a request for it may start something."""
    if spec.check_pages is not None or spec.has_health_check or spec.is_job or not spec.update.judges_requests:
        return None
    for route in sorted(spec.domains, key=lambda route: len(route.path)):
        port = port_of(spec, route)
        if port is not None and is_http(route) and not route.is_guarded and "*" not in route.name:
            return address_of(port), without_settings(route)
    return None


def list_check_pages(spec: ServiceSpec) -> tuple[RoutedPage, ...]:
    """List the pages that the user has named."""
    if not spec.check_pages or not spec.update.judges_requests:
        return ()
    return tuple([routed for page in spec.check_pages if (routed := route_page(spec, page))])


def route_page(spec: ServiceSpec, page: Page) -> RoutedPage | None:
    """Find out how visitors get a page. A page without a domain belongs to the first domain that has its path. The
    result is None if no plain HTTP request for it would reach the service."""
    if not spec.domains:
        ports = [port for port in spec.ports if port.protocol == "tcp" and not port.proxy_protocol]
        return (address_of(ports[0]), Domain(name=page.domain), page) if ports else None
    path, _, _ = page.path.partition("?")
    names = [page.domain] if page.domain else [route.name for route in spec.domains if "*" not in route.name]
    for name in names:
        route = find_route(spec.domains, name, path)
        if route is not None and is_http(route) and (port := port_of(spec, route)):
            return address_of(port), Domain(name=name, path=route.path, strip_prefix=route.strip_prefix), page
    return None


def is_http(route: Domain) -> bool:
    """Check whether the requests of a route reach the replicas as plain HTTP."""
    return route.protocol == "http" and not route.redirect


def without_settings(route: Domain) -> Domain:
    """Keep only what decides which requests a route gets, and how they reach a replica."""
    return Domain(name=route.name, path=route.path, match=route.match, strip_prefix=route.strip_prefix)
