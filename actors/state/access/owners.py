"""Records which stack owns each volume and network.

Names are ambiguous: `shop_db_data` can be `db_data` of `shop`, or `data` of `shop_db`. The first stack that declares a
volume or network owns it, for as long as any service uses it or an engine has the volume. A volume or network that is
`external` or has its own `name` is shared on purpose, and has no owner.
"""

from collections.abc import Iterable, Iterator

from ..rules import Rules
from ..specs.containers import name_in_stack
from ..specs.service import ServiceSpec
from ..tables.versions import earlier_specs
from ..values.owners import OwnerRecord
from ..values.records import Refused
from .holdings import Holding, Taken, holdings_of, names_of
lazy from ..tables.cluster_tables import ClusterTables


def check_free(tables: ClusterTables, stack: str, specs: Iterable[ServiceSpec]) -> None:
    """Raises Refused if a stack would get a volume or network of another one, just because their names are equal."""
    if tables.rules < Rules.OWNERS_ARE_RECORDED or not stack:
        return
    owned = [holding for holding in new_names(tables, stack, specs) if (holding.kind, holding.name) in tables.owners]
    current = _current(tables) if owned else {}
    for holding in owned:
        if known := current.get((holding.kind, holding.name)):
            needs_external = holding.kind == "volume" and tables.rules >= Rules.WRITERS_ARE_CHECKED
            keys = f"`name: {holding.name}`" + (" and `external: true`" if needs_external else "")
            advice = f"rename it in {stack}, or declare it with {keys} to share it"
            raise Refused("taken", f"{holding} belongs to stack {known.stack}; {advice}")


def new_names(tables: ClusterTables, stack: str, specs: Iterable[ServiceSpec]) -> list[Holding]:
    """The volumes and networks that these specs declare, and that their stack neither owns nor uses already."""
    wanted = dict.fromkeys([holding for spec in specs for holding in names_of(spec, stack) if not holding.is_exact])
    foreign = [holding for holding in wanted if owner_of(tables, holding.kind, holding.name) != stack]
    used = {holding for service in tables.services.of_stack(stack) for holding in names_of(service.spec, stack)}
    return [holding for holding in foreign if holding not in used]


def owner_of(tables: ClusterTables, kind: str, name: str) -> str:
    """Return the stack that owns a volume or network. Empty if it has no owner."""
    known = tables.owners.get((kind, name))
    return "" if known is None else known.stack


def record(tables: ClusterTables, stack: str, specs: Iterable[ServiceSpec]) -> None:
    """Record the stack as the owner of the volumes and networks that these specs declare."""
    if tables.rules < Rules.OWNERS_ARE_RECORDED or not stack:
        return
    wanted = [declared for spec in specs for declared in _declared(spec, stack)]
    if any(owner_of(tables, declared.kind, declared.name) != stack for declared in wanted):
        tables.owners = _current(tables)
        _add(tables, wanted)


def adopt(tables: ClusterTables) -> None:
    """Record the owners of what older rules have created: what stacks use now or have used, and the volumes that
    removed stacks have left. A name that fits several stacks gets no owner."""
    services = [service for service in tables.services if service.stack]
    _add(tables, [declared for service in services for declared in _declared(service.spec, service.stack)])
    earlier = [(spec, service.stack) for service in services for spec in earlier_specs(service).values()]
    _add(tables, [declared for spec, stack in earlier for declared in _declared(spec, stack)])
    stacks = {*tables.former_stacks, *[service.stack for service in services]}
    used = Taken([holding for service in tables.services for holding in names_of(service.spec, service.stack)])
    for name in tables.volumes.known_volumes():
        fitting = [name[:end] for end, letter in enumerate(name) if letter == "_" and name[:end] in stacks]
        if len(fitting) == 1 and fitting[0] in tables.former_stacks and Holding("volume", name) not in used:
            _add(tables, [OwnerRecord(kind="volume", name=name, stack=fitting[0])])
    tables.owners, tables.former_stacks = _current(tables), ()


def held(tables: ClusterTables, stack: str | None = None) -> list[Holding]:
    """List everything that a stack uses or owns. Without `stack`, do so for all services and stacks of the cluster."""
    services = tables.services if stack is None else tables.services.of_stack(stack)
    owned = [Holding(owner.kind, owner.name) for owner in _current(tables).values() if stack in (None, owner.stack)]
    used = [holding for service in services for holding in holdings_of(service.spec, service.stack)]
    return [*dict.fromkeys(used + owned)]


def existing(tables: ClusterTables) -> list[Holding]:
    """The volumes and networks that services use, and the volumes that engines have, whoever has created them."""
    used = [holding for service in tables.services for holding in names_of(service.spec, service.stack)]
    return used + [Holding("volume", name) for name in tables.volumes.known_volumes()]


def _current(tables: ClusterTables) -> dict[tuple[str, str], OwnerRecord]:
    """The owners of the volumes and networks that still exist."""
    there = Taken(existing(tables))
    return {key: owner for key, owner in tables.owners.items() if owner.has_driver or Holding(*key) in there}


def _declared(spec: ServiceSpec, stack: str) -> Iterator[OwnerRecord]:
    drivers = [name_in_stack(mount, mount.source, stack) for mount in spec.volumes if mount.driver not in ("", "local")]
    for kind, name, is_exact in names_of(spec, stack):
        if not is_exact:
            yield OwnerRecord(kind=kind, name=name, stack=stack, has_driver=kind == "volume" and name in drivers)


def _add(tables: ClusterTables, records: Iterable[OwnerRecord]) -> None:
    for owner in records:
        tables.owners.setdefault((owner.kind, owner.name), owner)
