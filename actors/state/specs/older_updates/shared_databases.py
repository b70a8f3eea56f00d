"""Corrects the older rules on the leader: they would start a second database server in a `shared` volume.

`apply` must not use this, because the table of databases may grow.
"""

from msgspec.structs import replace

from ..databases.files import find_database_files
from ..replacements import Replacement
from ..service import ServiceSpec


def stop_database_first(derived: Replacement, spec: ServiceSpec) -> Replacement:
    """Change the order for a database. Everything else stays as `apply` has derived it."""
    if "start-first" not in (derived.order, derived.rollback_order) or find_database_files(spec) is None:
        return derived
    why = "two database servers cannot use the same files"
    return replace(derived, order="stop-first", rollback_order="stop-first", why_stops_first=why)
