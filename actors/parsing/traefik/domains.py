"""Combines the Traefik routers of one service into its domains. No router may serve requests that another one
guards."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...state.specs.service import Domain
from ..domains import MOST_DOMAINS
from .middlewares import Settings
from .routers import Router
from .rules import Place

_MOST_PLACES = 3 * MOST_DOMAINS
"""The maximum number of names and paths in the routers of a service. It is limited because all routers are compared
with each other, and exceeds MOST_DOMAINS because many files have two routers for each domain."""
_MOST_ROUNDS = 5
_ADVICE = "remove the label, or write x-raftyard: {domains: […]}"


class Note(NamedTuple):
    """Why a label of a router has no effect."""

    router: Router
    label: str
    why: str


def domains_of(routers: Sequence[Router]) -> tuple[list[Settings], list[Note]]:
    """Return the domains of these routers, in the form that a spec has, and the notes for users."""
    if sum(len(router.places) or 1 for router in routers) > _MOST_PLACES:
        why = f"no router gets a domain, because they have more than {_MOST_PLACES} names and paths; use fewer"
        return [], [Note(routers[0], f"{routers[0].label}.rule", why)]
    routers = _for_https(routers)
    notes = [Note(router, label, why) for router in routers for label, why in router.ignored]
    for router in routers:
        if router.refusal is not None:
            label, why = router.refusal
            notes.append(Note(router, label, f"the router gets no domain, because {why}; {_ADVICE}"))
    # A guard that loses its domain leaves its requests to other routers, which then lose theirs.
    for _ in range(_MOST_ROUNDS):
        found, lost = _compared(routers)
        if not lost:
            return found, notes
        notes += [Note(router, f"{router.label}.rule", why) for router, _, why in lost]
        gone = {(router.owner, router.label, place) for router, place, _ in lost}
        routers = [
            router._replace(
                domains={at: it for at, it in router.domains.items() if (router.owner, router.label, at) not in gone}
            )
            for router in routers
        ]
    return [], notes


def _compared(routers: Sequence[Router]) -> tuple[list[Settings], list[tuple[Router, Place, str]]]:
    """Return the domains, and the places of routers that cannot have one, each with the reason."""
    found: dict[tuple[str, str], Settings] = {}
    lost = []
    for router in routers:
        for place, domain in router.domains.items():
            site = f"{place.name}{place.path}"
            if guarded := next((other for other in routers if _would_open(router, place, other)), None):
                lost.append((router, place, f"{site} would be a way around the guard of {guarded.label}"))
            elif found.setdefault((domain["name"], domain["path"]), domain) != domain:
                lost.append((router, place, f"another router has {site} with other settings"))
    return list(found.values()), lost


def _for_https(routers: Sequence[Router]) -> list[Router]:
    """Select the routers that count for HTTPS. Every domain redirects HTTP to HTTPS anyway, so a router that does
    nothing else only counts for names that have no other router."""
    others = [router for router in routers if not router.is_for_http]
    taken = {name for router in others for name in router.names or [place.name for place in router.places] or [""]}
    for router in routers:
        places = tuple([place for place in router.places if taken.isdisjoint((place.name, ""))])
        if router.is_for_http and (places or not taken):
            domains = {place: domain for place, domain in router.domains.items() if place in places}
            others.append(router._replace(places=places, domains=domains))
    return others


def _would_open(router: Router, place: Place, other: Router) -> bool:
    """Whether a domain at this `place` of `router` would get requests that the `other` router guards."""
    if other is router or not other.guard:
        return False
    if not other.places:
        return not other.names or any(map(place.has_name, other.names))
    for theirs in other.places:
        guards = _guards(other.domains.get(theirs, {}))
        if guards and guards == _guards(router.domains[place]):
            continue
        is_same = (theirs.name, theirs.path.rstrip("/")) == (place.name, place.path.rstrip("/"))
        # A name wins over a wildcard here whatever their paths are, and a longer path over a shorter one.
        is_below = theirs.has_name(place.name) and theirs.path != place.path and theirs.path.startswith(place.path)
        is_outranked = theirs.covers(place) and other.priority > router.priority
        if is_same or is_outranked or (is_below and theirs.name != place.name) or (place.covers(theirs) and not guards):
            return True
    return False


def _guards(domain: Settings) -> Settings:
    return {key: domain[key] for key in ("password", "allow") if key in domain}


def unguarded(domains: Sequence[Domain], routers: Sequence[Router]) -> Iterator[tuple[Domain, str]]:
    """Yield the domains of a service that are open although its routers have a guard, each with that guard."""
    for router in [candidate for candidate in _for_https(routers) if candidate.guard][:_MOST_PLACES]:
        if router.places:
            serving = [_serving(place, domains) for place in router.places]
        else:
            serving = [domain for domain in domains if not router.names or domain.name in router.names]
        yield from (
            (domain, router.guard)
            for domain in serving
            if domain is not None and not (domain.is_guarded or domain.redirect)
        )


def _serving(place: Place, domains: Sequence[Domain]) -> Domain | None:
    path = place.path.rstrip("/")
    named = [
        domain for domain in domains if domain.name == place.name and (domain.match != "exact" or domain.path == path)
    ]
    found = [domain for domain in named if f"{path}/".startswith(f"{domain.path}/")]
    return max(found, key=lambda one: len(one.path), default=None)
