"""Checks the commands of tokens that may only deploy some stacks. Such a token cannot take anything that belongs to
others, and must not change anything that needs the right admin.

What belongs to other clusters is checked before a command is in the log (`frontdoor/access/other_clusters.py`).
"""

from ..rules import Rules
from ..tables.command_sources import as_deployment
from ..tables.kept_settings import complete_stack
from ..tables.volume_places import anonymous_places
from ..values import commands as c
from ..values.records import Refused
from . import admin_changes, older_ownership, owners
from .holdings import Holding, Taken, addresses_of
lazy from ..tables.cluster_tables import ClusterTables


def check_owner(tables: ClusterTables, command: c.Command, stacks: tuple[str, ...]) -> None:
    """Raises Refused unless a token for these stacks may give the command."""
    judges_changes = tables.rules >= Rules.RIGHTS_JUDGE_CHANGES
    match command:
        case c.PutStack(name=name) | c.RemoveStack(name=name) | c.RollBackStack(name=name) if name not in stacks:
            raise _refused(f"stack {name}")
        case c.PutStack(name=name):
            command = complete_stack(tables, command)
            if judges_changes:
                services = tables.services.of_stack(name)
                kept = {service.name: service.spec for service in services if service.name in command.keeps}
                admin_changes.check_deployment(services, kept | dict(command.services), tables.rules)
            _check_inherited_data(tables, command)
            is_recorded = tables.rules >= Rules.OWNERS_ARE_RECORDED
            taken = (_held_by_others if is_recorded else older_ownership.held_by_others)(tables, command)
            if taken is not None:
                raise _refused(f"{taken}, which does not belong to stack {name}")
            _check_dns_names(tables, command)
        case c.CreateTemporaryService() if command.spec is not None:
            check_owner(tables, as_deployment(tables, command), stacks)
        case c.RecordNotes(name=name) if name in stacks:
            pass
        case c.RollBackStack(name=name) | c.RestoreRelease(stack=name, service="") if name in stacks:
            pass  # The deployment that it amounts to is judged (`releases/restoring.py`).
        case c.RemoveStack(name=name):
            if judges_changes:
                services = tables.services.of_stack(name)
                admin_changes.check_removal(services, {service.name for service in services})
        case _ if isinstance(command, c.OF_SERVICES):
            name = command.source if isinstance(command, c.CreateTemporaryService) else command.name
            known = tables.services.find(name)
            if known is not None and known.stack not in stacks:
                raise _refused(f"service {name}")
            if known is not None and judges_changes and isinstance(command, c.RemoveService):
                admin_changes.check_removal(tables.services.of_stack(known.stack), (name,))
        case _:
            raise _refused(type(command).__name__)


def _check_inherited_data(tables: ClusterTables, command: c.PutStack) -> None:
    """Raise Refused if a new service would inherit the anonymous volumes of a removed service from outside its
    stack."""
    for name, _ in command.services:
        removed = tables.removed.get(name)
        is_foreign = removed is not None and removed.stack != command.name and tables.services.find(name) is None
        if is_foreign and anonymous_places(tables, name):
            raise _refused(f"the data of the removed service {name}, which did not belong to stack {command.name}")


def _check_dns_names(tables: ClusterTables, command: c.PutStack) -> None:
    """Raise Refused if a deployment adds a domain whose DNS records the cluster would then write."""
    own = {domain.name for service in tables.services.of_stack(command.name) for domain in service.spec.domains}
    for name in [domain.name for _, spec in command.services for domain in spec.domains]:
        if name not in own and (zone := tables.dns.zone_of(name)) is not None:
            what = f"adding {name} to the managed DNS zone {zone.name}"
            raise Refused("no-right", f"{what} needs the right admin; this token lacks it")


def _held_by_others(tables: ClusterTables, command: c.PutStack) -> Holding | None:
    """Find the first name or address that a deployment adds to its stack although it already exists, or although a
    stack with a longer name may need it. Other services are only examined if the deployment adds anything, and then
    only once."""
    stack, specs = command.name, [spec for _, spec in command.services]
    own = {address for service in tables.services.of_stack(stack) for address in addresses_of(service.spec)}
    addresses = [address for spec in specs for address in addresses_of(spec) if address not in own]
    names = owners.new_names(tables, stack, specs)
    if not names and not addresses:
        return None
    others = [service for service in tables.services if service.stack != stack]
    unlisted = [Holding(owner.kind, owner.name) for owner in tables.owners.values() if owner.has_driver]
    taken = Taken(
        [*owners.existing(tables), *unlisted, *[address for other in others for address in addresses_of(other.spec)]]
    )
    similar = tuple([f"{other.stack}_" for other in others if other.stack.startswith(f"{stack}_")])
    found = [holding for holding in names if holding in taken or holding.name.startswith(similar)]
    return next(iter(found + [address for address in addresses if address in taken]), None)


def _refused(what: str) -> Refused:
    return Refused("no-right", f"this token may not use {what}")
