"""Derives from names which stack owns what, as was done before `Rules.OWNERS_ARE_RECORDED`."""

from ..rules import Rules
from ..tables.versions import earlier_specs
from ..values.commands import PutStack
from .holdings import Holding, Taken, addresses_of, names_of
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.services import Service


def held_by_others(tables: ClusterTables, command: PutStack) -> Holding | None:
    """The first thing in a deployment that another service uses, or whose name fits a stack with a longer name."""
    stack = command.name
    others = [service for service in tables.services if service.stack != stack]
    taken = {str(holding) for other in others for holding in names_of(other.spec, other.stack)}
    own = {str(holding) for service in tables.services.of_stack(stack) for holding in names_of(service.spec, stack)}
    stacks = *[other.stack for other in others], *_with_volumes(tables)
    similar = tuple([f"{other}_" for other in stacks if other.startswith(f"{stack}_")])
    addresses = Taken([address for other in others for address in addresses_of(other.spec)])
    for _, spec in command.services:
        for holding in names_of(spec, stack):
            if str(holding) in taken or (str(holding) not in own and holding.name.startswith(similar)):
                return holding
        for address in addresses_of(spec):
            if address in addresses:
                return address
    return None


def remember_stack(tables: ClusterTables, service: Service) -> None:
    """Remember the stack of a service that is being removed. It may be the stack's last service, but its volumes stay,
    and still belong to the stack."""
    if tables.rules >= Rules.OWNERS_ARE_RECORDED:
        return
    specs = service.spec, *earlier_specs(service).values()
    if service.stack and service.stack not in tables.former_stacks and any(spec.volumes for spec in specs):
        tables.former_stacks = *_with_volumes(tables), service.stack


def _with_volumes(tables: ClusterTables) -> tuple[str, ...]:
    """List the stacks that were removed while they had volumes, and whose name is still the prefix of a volume."""
    known = tables.volumes.known_volumes() if tables.former_stacks else ()
    begins = {name[:end] for name in known for end, letter in enumerate(name) if letter == "_"}
    return tuple([stack for stack in tables.former_stacks if stack in begins])
