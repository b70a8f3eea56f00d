"""Returns a stack to its previous deployment, and brings removed services back."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..access.ownership import check_owner
from ..domains.kept_guards import keep_stack_guards
from ..rules import Rules
from ..specs.kept_settings import request_rollback
from ..specs.service import ServiceSpec, is_temporary
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.kept_settings import complete_spec
from ..tables.services import Service, version_of_stack, with_count_of
from ..tables.volume_places import image_is_known
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused
from ..values.removals import KEPT_DAYS, Definition, RemovedService
from . import commands as service_commands
from .image_lookups import replace_image
from .removals import keep_deployment
from .stacks import put_stack
from .volume_sharing import volumes_taken_over, withdraw_volumes


class RollbackPreview(NamedTuple):
    """The current version of a stack, its specs after a rollback, and which services that affects."""

    version: int
    specs: dict[str, ServiceSpec]
    restored: list[str]
    changed: list[str]
    removed: list[str]


def preview_rollback(tables: ClusterTables, stack: str) -> RollbackPreview:
    """Say what `roll_back_stack` would do. Raises Refused."""
    specs, previous = dict(_deployment_to_restore(tables, stack).services), tables.previous_deployments[stack]
    current = {service.name: service for service in tables.services.of_stack(stack) if not is_temporary(service.spec)}

    def would_change(service: Service, image: str) -> bool:
        spec = specs[service.name]
        spec = spec if service.name in previous.rescaled else with_count_of(spec, service)
        spec = complete_spec(tables, service.name, spec, keeps_replicas=False)
        return spec != service.spec or image not in ("", dict(service.images).get(service.next_template))

    staying = [definition for definition in previous.services if definition.name in current]
    return RollbackPreview(
        version=version_of_stack(current.values()),
        specs=specs,
        restored=[name for name in specs if name not in current],
        changed=[definition.name for definition in staying if would_change(current[definition.name], definition.image)],
        removed=[name for name in current if name not in specs],
    )


def _deployment_to_restore(tables: ClusterTables, stack: str, version: int | None = None) -> c.PutStack:
    """Build the deployment that a rollback of this stack amounts to. Raises Refused if there is none."""
    previous, services = tables.previous_deployments.get(stack), tables.services.of_stack(stack)
    if previous is None and not services:
        raise Refused("unknown-stack", f"there is no stack {stack}")
    if previous is None:
        why = f"stack {stack} has no previous deployment, or its removed services are older than {KEPT_DAYS} days"
        raise Refused("invalid", f"{why}; deploy the file that you want instead")
    specs = {definition.name: definition.spec for definition in previous.services}
    current = {service.name: service.spec for service in services}
    guarded = keep_stack_guards(specs, current)
    if tables.rules >= Rules.TIES_ARE_KEPT:
        guarded |= {name: request_rollback(spec, current[name]) for name, spec in guarded.items() if name in current}
    return c.PutStack(
        name=stack,
        services=tuple(guarded.items()),
        version=version,
        keeps_replicas=tuple([name for name in specs if name not in previous.rescaled]),
        # Whoever edits the old text would deploy the old guards.
        document=previous.document if guarded == specs else "",
        variables=previous.variables,
    )


def roll_back_stack(tables: ClusterTables, change: Change, command: c.RollBackStack) -> Outcome:
    """Deploy the stack as it was before, with the images that it had. A second rollback undoes the first."""
    deployment = _deployment_to_restore(tables, command.name, command.version)
    if change.is_limited:
        check_owner(tables, deployment, (command.name,))
    definitions = tables.previous_deployments[command.name].services
    put_stack(tables, change, deployment)
    for definition in definitions:
        _restore_details(tables, change, definition)
    change.emit("stack-rolled-back", stack=command.name)
    return Outcome(services=True, version=version_of_stack(tables.services.of_stack(command.name)))


def roll_back_service(tables: ClusterTables, change: Change, command: c.RollBackService) -> Outcome:
    """Undo the last update of a service, or its removal."""
    name, removed = command.name, tables.removed.get(command.name)
    if removed is None or tables.services.find(name) is not None or command.version or command.to_version:
        return service_commands.roll_back_service(tables, change, command)
    spec, others = removed.definition.spec, tables.services.of_stack(removed.stack)
    _check_no_successor(removed, others)
    if removed.stack:
        keeps = tuple([other.name for other in others])
        put_stack(tables, change, c.PutStack(name=removed.stack, services=((name, spec),), keeps=keeps))
    else:
        service_commands.put_service(tables, change, c.PutService(name=name, spec=spec))
    _restore_details(tables, change, removed.definition)
    return Outcome(services=True, version=tables.services.known(name).version)


def _check_no_successor(removed: RemovedService, others: Sequence[Service]) -> None:
    """Raise Refused if another service has got its volume meanwhile, as after a rename. Both would write to it."""
    for other in others:
        for volume in volumes_taken_over(removed, other):
            advice = f"remove {other.name} first" + (", or roll back the whole stack" if removed.stack else "")
            raise Refused("in-use", f"{other.name} has taken over {volume} from {removed.definition.name}; {advice}")


def _restore_details(tables: ClusterTables, change: Change, definition: Definition) -> None:
    """Restore what is not part of the spec, above all the exact image."""
    service = tables.services.known(definition.name)
    service.token_guards = tuple(dict.fromkeys([*service.token_guards, *definition.token_guards]))
    service.like_compose |= definition.like_compose
    withdraw_volumes(service, definition.withdrawn_volumes)
    service.lookup = None  # The undone deployment may still be looking for its image.
    pinned = dict(service.images).get(service.next_template)
    if definition.image in ("", pinned):
        return
    if pinned is None:
        service.images = (*service.images, (service.next_template, definition.image))
    else:
        keep_deployment(tables, service.stack, change.index)
        replace_image(tables, change, service, definition.image)
    image_is_known(tables, service, has_volumes=definition.has_volumes)
    change.touch(tables.replicas_of(service).node_numbers())


HANDLERS: Handlers = {c.RollBackStack: roll_back_stack, c.RollBackService: roll_back_service}
