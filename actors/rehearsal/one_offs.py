"""Guesses which services do their work once and exit, although the file does not make them jobs."""

from collections.abc import Mapping
from typing import Any

from ..parsing.compose.extensions import OURS
from ..state.specs.service import ServiceSpec
from .known_images import is_infrastructure, looks_like_store, looks_one_off, looks_resident


def is_one_off(short: str, given: Mapping[str, Any], spec: ServiceSpec, *, is_needed: bool) -> bool:
    """Guess whether a service does its work once and exits. `given` is its definition in the file, and `is_needed` says
    whether another service depends on it."""
    serves = spec.ports or spec.domains or spec.expose or (spec.healthcheck and spec.healthcheck.test[1:])
    if spec.is_job or spec.standbys or spec.restart.condition == "any" or serves:
        return False
    if looks_one_off(short):
        return True
    is_resident = looks_resident(short) or is_infrastructure(spec.image) or looks_like_store(short, spec.image, [])
    return states_restart(given) and spec.restart.condition == "none" and not is_needed and not is_resident


def states_restart(given: Mapping[str, Any]) -> bool:
    """Check whether the file has a restart policy for a service."""
    ours, deploy = given.get(OURS) or {}, given.get("deploy") or {}
    return (given.get("restart"), deploy.get("restart_policy"), ours.get("restart")) != (None, None, None)
