"""Detects the changes of a database that would prevent its new members from reaching the old ones."""

import re

from ..state.specs.service import ServiceSpec
from .driver import volume_target

_PORT_FLAG = re.compile(r" (?:-p ?|(?:-c|--)?port=)(\d{1,5})")


def must_restart_together(old: ServiceSpec, new: ServiceSpec) -> bool:
    """Check whether old and new members must restart together, because their networks or ports differ. If the location
    of their data changes too, members are still replaced one at a time, because they may start without data."""
    if not old.standbys or (volume_target(old), old.env.get("PGDATA")) != (volume_target(new), new.env.get("PGDATA")):
        return False
    return (sorted(old.networks), _port(old)) != (sorted(new.networks), _port(new))


def _port(spec: ServiceSpec) -> str:
    flags: list[str] = _PORT_FLAG.findall(" ".join(["", *(spec.entrypoint or ()), *spec.command]))
    return flags[-1] if flags else spec.env.get("PGPORT") or "5432"
