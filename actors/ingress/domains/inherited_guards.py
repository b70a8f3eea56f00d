"""Extends the guard of a path to the other routes that reach the same path in the same replicas.

With a password on `shop.test/admin`, both `www.shop.test/admin` and a stripped `shop.test/api/admin` ask for it.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ...state.specs.domains import Site, covers_path, find_route
from ...state.specs.service import Domain, HostPort


def inherited_sites(sites: Sequence[Site]) -> list[Site]:
    """Derive the additional sites that prevent guards from being bypassed. Addresses that users have listed are left
    unchanged.

    The `settings.path` of a derived site is the path of its original, because only that part may be stripped.
    """
    by_name: dict[str, list[Domain]] = {}
    by_port: dict[tuple[str, HostPort], list[Domain]] = {}
    for site in sites:
        route = site.settings or Domain(name=site.domain, path=site.path)
        by_name.setdefault(route.name, []).append(route)
        if not route.redirect:
            by_port.setdefault((site.service, site.port), []).append(route)
    listed = {(site.domain, site.path) for site in sites}
    stacks = {site.service: site.stack for site in sites}
    derived: dict[tuple[str, str], Site] = {}
    for (service, port), routes in by_port.items():
        for entrance, path, settings in _ways_to_guards(routes):
            name = entrance.name
            if (name, path) not in listed and find_route(by_name[name], name, path) is entrance:
                site = Site(domain=name, path=path, service=service, port=port, settings=settings)
                derived.setdefault((name, path), replace(site, stack=stacks[service]))
    return list(derived.values())


def _ways_to_guards(routes: Sequence[Domain]) -> Iterator[tuple[Domain, str, Domain]]:
    """Yield each route, the path at which it would reach a guarded path, and the settings that it needs there."""
    paths = [route for route in routes if route.path and not route.strip_prefix]
    guards = [route for route in paths if route.is_guarded]
    exceptions = [
        route
        for route in paths
        if not route.is_guarded and any(guard.name == route.name and covers_path(guard, route.path) for guard in guards)
    ]
    for entrance in routes:
        for target in sorted((*guards, *exceptions), key=lambda route: route.name != entrance.name):
            if entrance.is_guarded and entrance.name != target.name:
                continue  # Another domain with its own guard is a deliberate second entrance.
            password, allow = target.password or entrance.password, target.allow or entrance.allow
            settings = replace(entrance, password=password, allow=allow, match=target.match)
            yield entrance, entrance.path + target.path if entrance.strip_prefix else target.path, settings
            if entrance.strip_prefix and entrance.match == "prefix":
                yield entrance, entrance.path + target.path[1:], settings
