"""Keeps the passwords and address lists of domains through rollbacks, so that no rollback admits a visitor who is
currently locked out.

A guard that the undone deployment had dropped is restored, because restoring it cannot let anybody in.
"""

from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from itertools import pairwise

from msgspec.structs import replace

from ..rules import Rules
from ..specs.domains import DEFAULT_PORT, find_route, port_of, wildcard_of, with_ports
from ..specs.service import Domain, HostPort, ServiceSpec, is_same_template
from ..tables.services import Service
from ..tables.versions import earlier_specs
from ..values.removals import RemovedService


def keep_guards(restored: ServiceSpec, current: ServiceSpec) -> ServiceSpec:
    """Give the spec that a rollback restores the guards of the current one.

    If a guard was added meanwhile, the open domains and public ports of the restored spec could bypass it. The service
    then keeps its current domains, and the guarded port stays private.
    """
    return _merge_guards(restored, current, restored.domains)


def _merge_guards(restored: ServiceSpec, current: ServiceSpec, original: Sequence[Domain]) -> ServiceSpec:
    """Apply the current guards. `original` are the restored routes as they were deployed."""
    if restored.is_job or not any(route.is_guarded for route in (*restored.domains, *current.domains)):
        return restored
    has_new_guard = any(_is_new_guard(route, original) for route in current.domains)
    routes: dict[tuple[str, str], Domain] = {}
    for route in restored.domains:
        serving = find_route(current.domains, route.name, route.path)
        if serving is not None and not (route.is_guarded and route.path != serving.path and serving in original):
            routes[_address(route)] = _with_guard_of(route, serving)
        elif route.is_guarded or route.redirect or not has_new_guard:
            routes[_address(route)] = route
    if has_new_guard:
        for route in current.domains:
            routes.setdefault(_address(route), _with_target_in(route, restored))
    return _with_private_ports(with_ports(replace(restored, domains=tuple(routes.values()))))


def keep_stack_guards(
    restored: Mapping[str, ServiceSpec], current: Mapping[str, ServiceSpec]
) -> dict[str, ServiceSpec]:
    """Apply `keep_guards` to the services of a stack, by name. A guard follows its domain to another service, for
    example when a rename is undone."""
    owners = {_address(route): name for name, spec in restored.items() for route in spec.domains}
    routes: dict[str, list[Domain]] = {}
    for name, spec in current.items():
        for route in spec.domains:
            siblings = [other for other in spec.domains if other.name == route.name or name not in restored]
            heirs = (owners[_address(other)] for other in (route, *siblings) if _address(other) in owners)
            routes.setdefault(next(heirs, name), []).append(route)
    return {
        name: keep_guards(spec, replace(spec, domains=tuple(routes.get(name, ())))) for name, spec in restored.items()
    }


def keep_guards_since(restored: ServiceSpec, service: Service, version: int, rules: int) -> ServiceSpec:
    """Apply `keep_guards` to an earlier version of a service. A guard that is missing now is restored in its last form,
    unless it was removed after the undone change, and without a release."""
    routes = {_address(route): route for route in restored.domains}
    later = [*[spec for number, spec in earlier_specs(service).items() if number > version], service.spec]
    for before, after in pairwise([later[0], *later]):
        guards_before = {_address(route): (route.password, route.allow) for route in before.domains}
        for route in after.domains:
            known, guard = routes.get(_address(route)), (route.password, route.allow)
            is_changed = guards_before.get(_address(route), guard) != guard
            if known is not None and is_changed and is_same_template(before, after):
                known = replace(known, password=(), allow=())
            if known is not None:
                routes[_address(route)] = _with_guard_of(known, route)
    updated = replace(restored, domains=tuple(routes.values()))
    skipped = _list_with_dropped_guards(restored, later) if rules >= Rules.ROLLBACKS_RESTORE_WHAT_SERVED else []
    for spec in [*skipped, service.spec]:
        updated = _merge_guards(updated, spec, restored.domains)
    return updated


def _list_with_dropped_guards(restored: ServiceSpec, later: Sequence[ServiceSpec]) -> list[ServiceSpec]:
    """List the past versions that had a guarded route which the rollback brings back: no later version has served the
    route, but the restored one does."""

    def serves(spec: ServiceSpec, route: Domain) -> bool:
        return find_route(spec.domains, route.name, route.path) is not None

    def is_brought_back(route: Domain, since: Sequence[ServiceSpec]) -> bool:
        return serves(restored, route) and not any(serves(spec, route) for spec in since)

    return [
        spec
        for count, spec in enumerate(later[:-1], 1)
        if any(route.is_guarded and is_brought_back(route, later[count:]) for route in spec.domains)
    ]


def spec_before_release(service: Service, rules: int) -> ServiceSpec:
    """Return the spec that undoes the last release of a service, with the guards that it has to keep."""
    assert service.previous is not None, "there is nothing to roll back to"
    template, spec = service.previous
    version = max([number for number, earlier in earlier_specs(service).items() if earlier == spec], default=template)
    return keep_guards_since(spec, service, version, rules)


def update_removed_guards(removed: dict[str, RemovedService], service: Service) -> None:
    """Pass the guards of a service on to the removed services of its stack whose domains it has taken over. Those
    services could be restored after this one is gone, too."""
    if not any(route.is_guarded for route in service.spec.domains):
        return
    for name, record in removed.items():
        if record.stack == service.stack and record.definition.spec.domains:
            spec = keep_stack_guards({name: record.definition.spec}, {service.name: service.spec})[name]
            removed[name] = replace(record, definition=replace(record.definition, spec=spec))


def _address(route: Domain) -> tuple[str, str]:
    return route.name, route.path


def _is_new_guard(route: Domain, restored: Sequence[Domain]) -> bool:
    """Check whether the restored routes lack a guard at this path. A renamed domain has no new guard."""
    is_served = any(route.name in (other.name, wildcard_of(other.name)) for other in restored)
    is_served |= find_route(restored, route.name, route.path) is not None
    return route.is_guarded and not any(
        other.is_guarded and other.path == route.path and (other.name == route.name or not is_served)
        for other in restored
    )


def _with_guard_of(route: Domain, serving: Domain) -> Domain:
    """Copy the guard of the route that now serves the same requests."""
    match = serving.match if serving.is_guarded and route.path == serving.path else route.match
    return replace(route, password=serving.password or route.password, allow=serving.allow or route.allow, match=match)


def _with_target_in(route: Domain, spec: ServiceSpec) -> Domain:
    """Point a route to a port on which the replicas of this spec listen."""
    if port_of(spec, replace(route, sticky=False)) is not None or not spec.domains:
        return route
    return replace(route, target=(find_route(spec.domains, route.name, route.path) or spec.domains[0]).target)


def _with_private_ports(spec: ServiceSpec) -> ServiceSpec:
    """Publish the ports behind guards only on the loopback address."""
    guarded = [port_of(spec, route) for route in spec.domains if route.is_guarded and not route.redirect]
    targets = {port.target or port.published for port in guarded if port is not None}

    def private(port: HostPort) -> HostPort:
        is_public = not (port.host_ip and ip_address(port.host_ip).is_loopback)
        is_guarded = port.protocol == "tcp" and (port.target or port.published) in targets
        return replace(port, host_ip=DEFAULT_PORT.host_ip) if is_public and is_guarded else port

    network_mode = "" if targets and spec.network_mode == "host" else spec.network_mode
    return replace(spec, ports=tuple(dict.fromkeys(map(private, spec.ports))), network_mode=network_mode)
