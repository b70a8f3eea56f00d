"""Prevents changes with which the volumes of a stack could not be copied together."""

from collections.abc import Mapping

from msgspec.structs import replace

from ..specs.service import ServiceSpec
from ..specs.volumes import Owner, volumes_of
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values.records import Refused


def check_keeps_copies(name: str, service: Service | None, spec: ServiceSpec) -> None:
    """Raise Refused if the change of a single service would change its number of copies."""
    present = 1 if service is None else service.spec.copies
    if spec.copies != present:
        how = f"deploy a Compose file with `x-raftyard: {{copies: {spec.copies}}}` at its top level"
        raise Refused("invalid", f"copies applies to a whole stack; keep `copies: {present}` for {name}, or {how}")


def with_copies_of(spec: ServiceSpec, service: Service) -> ServiceSpec:
    """Give an earlier spec the present number of copies, which belongs to the stack and not to a version."""
    return spec if spec.standbys or spec.copies == service.spec.copies else replace(spec, copies=service.spec.copies)


def check_copied_once(tables: ClusterTables, stack: str, specs: Mapping[str, ServiceSpec]) -> None:
    """Raise Refused if these services would copy a volume that another stack copies."""
    copied: set[str] = set()
    for name, spec in specs.items():
        if spec.copies > 1:
            copied.update(volumes_of(spec, Owner(name, stack)))
    if not copied:
        return
    for other in tables.services:
        if other.stack == stack or other.spec.copies <= 1:
            continue
        for volume in other.volumes:
            if volume in copied:
                why = f"{volume} is already copied with the stack {other.stack}"
                raise Refused("invalid", f"{why}; put the services that share it into one stack")
