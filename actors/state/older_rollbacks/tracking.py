"""Wraps the commands that change stacks, and updates their rollback targets. A refused command leaves the targets
unchanged."""

from msgspec.structs import replace

from ..services import commands as service_commands, image_lookups, removals, stacks
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import version_of_stack
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome
from ..values.removals import PreviousDeployment
from . import deployments


def put_stack(tables: ClusterTables, change: Change, command: c.PutStack) -> Outcome:
    stack, before = command.name, tables.services.of_stack(command.name)
    named = [name for name, _ in command.services]
    staying = {*named, *command.keeps}
    leaving = [service.name for service in before if service.name not in staying and not is_temporary(service.spec)]
    # The deployment may restart services that have passed their trial.
    judged = deployments.find_target(tables, stack)
    target = deployments.choose_target(tables, stack, change.index, leaving)
    replaced = deployments.capture_deployment(tables, stack, change.index)
    version_before = version_of_stack(before)
    outcome = stacks.put_stack(tables, change, command)
    _store_target(tables, judged)
    if target is not None and (outcome.version != version_before or target.on_trial):
        _keep_target(tables, change, target, replaced)
    if not outcome.duplicate:
        added = set(named).difference([service.name for service in before])
        if target is not None and outcome.version == version_before:
            added.update(target.on_trial)  # The same deployment tries again.
        deployments.begin_trial(tables, stack, map(tables.services.known, named), added)
    return outcome


def _keep_target(
    tables: ClusterTables, change: Change, target: PreviousDeployment, replaced: PreviousDeployment | None
) -> None:
    """Record what undoes a deployment. Replicas that it takes away keep their data, as removed services do."""
    rescaled = dict.fromkeys(target.rescaled)
    if replaced is not None:
        for definition in replaced.services:
            service, replicas = tables.services.find(definition.name), definition.spec.replicas
            if service is not None and replicas and service.spec.replicas != replicas:
                rescaled[service.name] = None
                if service.replicas < replicas:
                    removals.keep_service(tables, change, service)
    tables.previous_deployments[target.stack] = replace(target, rescaled=tuple(rescaled))


def remove_stack(tables: ClusterTables, change: Change, command: c.RemoveStack) -> Outcome:
    leaving = [service.name for service in tables.services.of_stack(command.name)]
    target = deployments.choose_target(tables, command.name, change.index, leaving)
    outcome = stacks.remove_stack(tables, change, command)
    _store_target(tables, target)
    return outcome


def remove_service(tables: ClusterTables, change: Change, command: c.RemoveService) -> Outcome:
    service = tables.services.known(command.name)
    service_commands.check_version(command.name, service, command.version)
    if not is_temporary(service.spec):
        deployments.keep_deployment(tables, service.stack, change.index, leaving=[service.name])
    return service_commands.remove_service(tables, change, command)


def take_answer(tables: ClusterTables, change: Change, node: int, answer: c.Pin) -> bool:
    """Apply the answer to an image lookup. A newer image counts as part of the deployment that started the lookup."""
    service = tables.services.all.get(answer.number)
    if service is None or service.lookup is None or service.lookup.index != answer.lookup:
        return False
    is_newer = node in service.lookup.nodes and answer.image not in ("", service.next_image)
    if is_newer:
        deployments.keep_deployment(tables, service.stack, answer.lookup)
    is_news = image_lookups.take_answer(tables, change, node, answer)
    if is_newer:
        deployments.begin_trial(tables, service.stack, [service])
    return is_news


def _store_target(tables: ClusterTables, target: PreviousDeployment | None) -> None:
    if target is not None:
        tables.previous_deployments[target.stack] = target


HANDLERS: Handlers = {c.PutStack: put_stack, c.RemoveStack: remove_stack, c.RemoveService: remove_service}
