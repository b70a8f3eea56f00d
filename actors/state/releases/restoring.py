"""Applies a rollback. Its target was chosen before it entered the log, so it is only checked, like a deployment."""

from ..access import owners
from ..access.ownership import check_owner
from ..domains.kept_guards import update_removed_guards
from ..domains.publishing import check_ports
from ..services import commands as service_commands, served, updates
from ..services.image_lookups import replace_image
from ..services.order import older_order, withdrawals
from ..services.outcomes import record_outcome
from ..services.retries import retry_failures
from ..services.stacks import put_stack
from ..services.standby_checks import check_standbys
from ..services.stopping import stop_replicas
from ..services.volume_sharing import check_no_successor, withdraw_forgotten_volumes, withdraw_volumes
from ..specs.service import is_same_template
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, is_completed, version_of_stack
from ..tables.versions import pinned_image, remember_image, set_image
from ..tables.volume_places import record_image_volumes
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused
from ..values.removals import Definition
from .reading import find_last_change


def restore_release(tables: ClusterTables, change: Change, command: c.RestoreRelease) -> Outcome:
    """Give a stack or a service the specs and exact images in the command."""
    _check_unchanged(tables, command)
    rejected = None if command.continues else tables.services.find(command.service)
    waiting = [] if rejected is None else withdrawals.list_waiting(tables, rejected)
    outcome = _restore_definitions(tables, change, command)
    restored = [definition.name for definition in command.services]
    others = [service for service in waiting if service.name not in restored and not service.is_removed]
    withdrawals.withdraw(tables, change, others, command.service)
    for name in command.stays_stopped:
        # If only its containers were stopped, its update would wait for them forever.
        stop_replicas(tables, change, tables.services.known(name))
    return outcome


def _restore_definitions(tables: ClusterTables, change: Change, command: c.RestoreRelease) -> Outcome:
    if command.is_whole_stack:
        _deploy_definitions(tables, change, command)
        change.emit("stack-rolled-back", stack=command.stack)
        return Outcome(services=True, version=version_of_stack(tables.services.of_stack(command.stack)))
    definition = command.services[0]
    service = tables.services.find(definition.name)
    if service is None:
        _bring_back(tables, change, command, definition)
    elif command.has_steps:
        _deploy_definitions(tables, change, command)
    elif command.continues:
        updates.go_on(service, change, tables.clock_ms)
        if not service.may_fail:
            retry_failures(tables, change, service)
        tables.services.settle(service)
    elif not withdrawals.take_back_rerun(tables, change, service, definition.spec):
        _check_service(tables, service, definition)
        _return_service(tables, change, service, definition)
    return Outcome(services=True, version=tables.services.known(definition.name).version)


def _check_unchanged(tables: ClusterTables, command: c.RestoreRelease) -> None:
    """Raise Refused if the choice is outdated. It could lack a guard that somebody has added since."""
    names = [definition.name for definition in command.services]
    has_expired = any(tables.services.find(name) is None and name not in tables.removed for name in names)
    if has_expired or command.chosen_at != find_last_change(tables, command.stack, command.service):
        raise Refused(
            "stale-choice", f"{command.name} has changed since this rollback was chosen, so nothing was rolled back"
        )


def _deploy_definitions(tables: ClusterTables, change: Change, command: c.RestoreRelease) -> None:
    deployment = c.PutStack(
        name=command.stack,
        services=tuple([(definition.name, definition.spec) for definition in command.services]),
        keeps=command.keeps,
        keeps_replicas=command.keeps_replicas,
        document=command.document,
        variables=command.variables,
        leavers=command.leavers,
    )
    if change.is_limited:
        check_owner(tables, deployment, (command.stack,))
    templates = {service.name: service.template for service in tables.services.of_stack(command.stack)}
    for definition in command.services:
        if (job := tables.services.find(definition.name)) is not None:
            withdrawals.take_back_rerun(tables, change, job, definition.spec)
    put_stack(tables, change, deployment, command.stays_stopped)
    for definition in command.services:
        _restore_details(tables, change, tables.services.known(definition.name), definition)
    for definition in command.services:  # Another image also renews the pre_start steps of its service.
        mark_restored(tables.services.known(definition.name), definition, templates.get(definition.name))


def mark_restored(service: Service, definition: Definition, template_before: int | None) -> None:
    """Record that a rollback of its stack has given a service this definition."""
    if service.update is not None and service.template != template_before:
        updates.record_restored_version(service, definition.version)
    if definition.has_served:
        served.mark_served(service)
        service.may_fail = service.spec.is_job and not service.spec.is_cron and not is_completed(service)


def _bring_back(tables: ClusterTables, change: Change, command: c.RestoreRelease, definition: Definition) -> None:
    check_no_successor(tables.removed[definition.name], tables.services.of_stack(command.stack))
    if command.stack:
        _deploy_definitions(tables, change, command)
    else:
        put = c.PutService(name=definition.name, spec=definition.spec)
        service_commands.put_service(tables, change, put, is_rollback=True)
        _restore_details(tables, change, tables.services.known(definition.name), definition)


def _check_service(tables: ClusterTables, service: Service, definition: Definition) -> None:
    if service.spec.pre_start_of:
        why = f"{service.name} is a pre_start step of {service.spec.pre_start_of}"
        raise Refused("invalid", f"{why}; roll back their stack instead")
    specs = {service.name: definition.spec}
    service_commands.check_spec(tables, c.PutService(name=service.name, spec=definition.spec))
    check_ports(tables, specs)
    owners.check_free(tables, service.stack, specs.values())
    # The last update of a database can be undone even if that has left it in no state for a deployment.
    if not (service.spec.standbys and _find_previous_template(service, definition)):
        check_standbys(tables, service.stack, specs)


def _return_service(tables: ClusterTables, change: Change, service: Service, definition: Definition) -> None:
    """Replace the replicas of one service by its policy for rollbacks. Replicas that still have the version stay."""
    spec, load = definition.spec, service.spec.simulate
    record_outcome(tables, service)
    service.withdrawn_for = ""
    owners.record(tables, service.stack, (spec,))
    withdraw_forgotten_volumes(change, service, spec)
    has_same_replicas = is_same_template(service.spec, spec) and definition.image in ("", pinned_image(service))
    template = _find_previous_template(service, definition)
    cancels_update = template is not None and service.update is not None and service.update.completed_ms is None
    if spec.is_cron or (has_same_replicas and not cancels_update):
        service_commands.set_spec(tables, change, service, spec)
    else:
        remember_image(service, tables.rules)
        service.remember_template()
        service.become(spec, change.index)
        service.template = template or service.version
        service.previous = None  # Nothing returns to what the user has rejected.
        service.set_restarts(b"")
        updates.begin(service, change, "rollback_started", tables.clock_ms)
        updates.record_restored_version(service, definition.version)
        if service.follows_older_order:
            older_order.withdraw_waiting_updates(tables, change, service)
        tables.tell_load(change, service, load)
        service_commands.finish_change(tables, change, service)
    _restore_details(tables, change, service, definition)
    update_removed_guards(tables.removed, service)


def _find_previous_template(service: Service, definition: Definition) -> int | None:
    """Return the template before the last update, if its replicas are what the definition asks for."""
    if service.previous is None:
        return None
    template, spec = service.previous
    is_same = is_same_template(spec, definition.spec) and definition.image in ("", pinned_image(service, template))
    return template if is_same else None


def _restore_details(tables: ClusterTables, change: Change, service: Service, definition: Definition) -> None:
    """Restore what is not part of the spec, above all the exact image."""
    service.token_guards = definition.token_guards
    if service.version == 1:
        service.like_compose |= definition.like_compose
    withdraw_volumes(service, definition.withdrawn_volumes)
    service.lookup = None  # The undone deployment may still be looking for its image.
    pinned = pinned_image(service)
    if definition.image in ("", pinned):
        return
    if pinned:
        replace_image(tables, change, service, definition.image)
    else:
        set_image(service, definition.image)
    record_image_volumes(tables, service, has_volumes=definition.has_volumes)
    change.touch(tables.replicas_of(service).node_numbers())
