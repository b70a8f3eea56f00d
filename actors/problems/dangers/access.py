"""Compares who can reach the services: their domains, the guards of these, their ports and their networks."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property

from ...responses import Danger
from ...state.specs.domains import find_route, wildcard_of
from ...state.specs.kept_settings import keep_stack_settings
from ...state.specs.service import Domain, ServiceSpec, has_docker_networks
from ...state.specs.taken_over import why_needs_our_networks
from ..networking.wider_access import AccessComparison, list_edited_networks
from .sides import Former, Sides

Specs = Mapping[str, ServiceSpec]
_USUAL_RANGE = "10.64.0.0/10"
_GUARDS = {"password": "password", "allow": "list of allowed addresses"}


class Routes:
    """The domains of some services."""

    def __init__(self, specs: Iterable[ServiceSpec]) -> None:
        self._specs = specs

    @cached_property
    def _by_name(self) -> dict[str, list[Domain]]:
        routes: dict[str, list[Domain]] = {}
        for spec in self._specs:
            for route in spec.domains:
                routes.setdefault(route.name, []).append(route)
        return routes

    def find_serving(self, address: Domain) -> Domain | None:
        """Find the route that answers at the name and path of `address`."""
        candidates = [*self._by_name.get(address.name, ()), *self._by_name.get(wildcard_of(address.name), ())]
        return find_route(candidates, address.name, address.path)


def compare_domains(old: Former, successors_routes: Sequence[Domain], after: Routes) -> Iterator[Danger]:
    """List the dangers to the domains of a service: domains that are removed, and guards that are lost. If nothing
    serves an address after the change, it is compared with the routes of the service's successor."""
    for route in old.spec.domains:
        address, serving = f"{route.name}{route.path}", after.find_serving(route)
        if serving is None or (serving.name, serving.path) != (route.name, route.path):
            yield old.danger("domain-removed", f"The domain {address} of {old.name} is removed.")
        for field, guard in _GUARDS.items():
            if not getattr(route, field):
                continue
            if serving is not None and not serving.redirect:
                if not getattr(serving, field):
                    yield old.danger("guard-removed", f"{address} loses its {guard}.")
                elif serving.match == "exact" != route.match:
                    yield old.danger("guard-removed", f"The paths below {address} lose their {guard}.")
            elif not any(getattr(new, field) for new in successors_routes):
                for new in successors_routes:
                    if not new.redirect and new not in old.spec.domains:
                        yield old.danger("guard-removed", f"{new.name}{new.path} lacks the {guard} that {address} had.")


def compare_networking(sides: Sides) -> Iterator[Danger]:
    """Compare ports and networks. These depend on settings that a service keeps although its new spec omits them."""
    proposal, state = sides.proposal, sides.state
    if not proposal.specs:
        return
    if proposal.service:
        if not any(spec.ports for spec in proposal.specs.values()):
            return
        before = _recall_service(sides)
        after = {name: spec for name, spec in before.items() if name not in proposal.removes}
        for name in proposal.specs:
            after[name] = state.predict_spec(name, sides.after[name], keeps_replicas=False)
    else:
        known = state.recall_stack(sides.stack).before_deploying(proposal.specs)
        after = keep_stack_settings(known, proposal.specs, proposal.keeps_replicas)
        yield from _compare_networks(sides, known.services, after)
        before = known.services or known.removed  # A stack that returns after `down` is compared with what it was.
        if proposal.is_rollback and not known.services:
            removed = state.recall_stack(sides.stack).removed
            before = {name: spec for name, spec in removed.items() if sides.past.is_in_newest_release(name)}
    our_range = state.hosts.networks.range or _USUAL_RANGE
    comparison = AccessComparison(sides.stack, before, after, our_range, proposal.mounted_ranges)
    yield from comparison.list_dangers()
    if proposal.is_rollback:
        yield from comparison.list_new_ports()
        yield from _list_new_domains(before, after)


def _recall_service(sides: Sides) -> dict[str, ServiceSpec]:
    """Return the specs with which the change of a single service is compared."""
    name = sides.proposal.service
    # Another service of its stack may be the one that trusts the visitors.
    specs = {other: old.spec for other, old in sides.before.items() if sides.stack or other == name}
    if name not in specs and sides.proposal.is_rollback and sides.past.is_in_newest_release(name):
        specs[name] = sides.after[name]  # The user has removed this very service, and asks to have it back.
    return specs


def _compare_networks(sides: Sides, before: Specs, after: Specs) -> Iterator[Danger]:
    if any(map(has_docker_networks, before.values())) and not any(map(has_docker_networks, after.values())):
        why = why_needs_our_networks(sides.proposal.specs) or "they end at one host"
        sentence = (
            f"All services of {sides.stack} restart once to leave Docker's networks, because {why}. Their data "
            "stays, but their addresses change, so rules that trust Docker's range, 172.16.0.0/12, stop matching."
        )
        yield Danger(kind="networks-replaced", service="", sentence=sentence)
    else:
        # A service that the deployment leaves out may keep a network internal.
        yield from list_edited_networks(sides.stack, before, {**sides.after, **after})


def _list_new_domains(before: Specs, after: Specs) -> Iterator[Danger]:
    """List the unguarded addresses that the change opens, where nothing answers now. A site that only moves to another
    address is left out, because it is already public."""
    served = Routes(before.values())
    for name, spec in after.items():
        addresses = {(route.name, route.path) for route in spec.domains}
        earlier = before[name].domains if name in before else ()
        if any((route.name, route.path) not in addresses and not route.is_guarded for route in earlier):
            continue
        for route in spec.domains:
            if not (route.is_guarded or route.redirect) and served.find_serving(route) is None:
                sentence = f"The domain {route.name}{route.path} of {name} opens again."
                yield Danger(kind="domain-opened", service=name, sentence=sentence)
