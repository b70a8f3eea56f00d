"""Decides which services of a Compose document are deployed."""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from .values import texts

INACTIVE = "x-raftyard-inactive"
"""The top-level key that lists services which a deployment leaves as they are: their profile is not enabled, or the
user has named other services. The document may still describe them, for their relations to the others."""
NONE_ENABLED = "every service belongs to a profile, and none is enabled"


def apply_profiles(document: dict[str, Any], profiles: Collection[str], variables: Mapping[str, str]) -> None:
    """Leave out the services that have profiles, none of which is enabled. The enabled ones are `profiles` or, if that
    is empty, those in COMPOSE_PROFILES. Raises InvalidCall."""
    enabled = set(profiles) or {name.strip() for name in variables.get("COMPOSE_PROFILES", "").split(",")}
    services = document["services"]
    document["services"] = {name: service for name, service in services.items() if _is_enabled(name, service, enabled)}
    record_choice(document, services)


def _is_enabled(name: str, service: Any, enabled: set[str]) -> bool:
    """Check whether one of a service's profiles is enabled. An empty profile is enabled unless others are named."""
    profiles = texts(service.get("profiles"), f"$.services.{name}.profiles") if isinstance(service, dict) else ()
    return not profiles or "*" in enabled or not enabled.isdisjoint(profiles)


def record_choice(document: dict[str, Any], all_services: Iterable[object]) -> None:
    """Record which services of its files a document leaves out, and remove the profiles of the others."""
    for service in document["services"].values():
        if isinstance(service, dict):
            service.pop("profiles", None)
    if inactive := [str(name) for name in all_services if name not in document["services"]]:
        document[INACTIVE] = sorted(inactive)


def active_services(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the services that a document deploys."""
    return {name: service for name, service in document["services"].items() if name not in document.get(INACTIVE, ())}
