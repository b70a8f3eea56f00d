"""Keeps the deployment to which a rollback returns each stack: the last one that has succeeded as a whole.

A deployment is on trial until the services that it has changed have served. If another one follows before that, or
after it has failed, the earlier target stays. A service that has never worked only fails the deployment that adds it.
A rollback is on trial, too: only after its success can a second one undo it.
"""

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from ..access.domain_guards import guards_of
from ..domains.kept_guards import keep_stack_guards
from ..rules import Rules
from ..services import served
from ..services.removals import describe_service
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, has_finished
from ..values.removals import Definition, PreviousDeployment


def find_target(tables: ClusterTables, stack: str) -> PreviousDeployment | None:
    """Return the deployment that a rollback of this stack would restore."""
    target = tables.previous_deployments.get(stack)
    if target is None or not (target.on_trial or target.is_being_restored):
        return target
    services = [service for name in target.on_trial if (service := tables.services.find(name)) is not None]
    if on_trial := tuple([service.name for service in services if not _has_passed(tables, service)]):
        return replace(target, on_trial=on_trial)
    return replace(target.undone or target, index=target.index, on_trial=(), is_being_restored=False)


def _has_passed(tables: ClusterTables, service: Service) -> bool:
    """Check whether a service runs the version from the last deployment, and works with it."""
    update = service.update
    if update is not None and (update.is_rollback or update.is_paused or update.message):
        return False
    if service.spec.is_job:
        return has_finished(service) or service.spec.is_cron or not service.replicas
    if update is not None:
        return update.is_completed_update
    return served.is_up(tables, service) or not service.replicas


def choose_target(
    tables: ClusterTables, stack: str, index: int, leaving: Collection[str] = ()
) -> PreviousDeployment | None:
    """Return the rollback target that would undo log entry `index`, which is about to change a stack and to remove the
    `leaving` services."""
    current, known = capture_deployment(tables, stack, index), find_target(tables, stack)
    if known is None or tables.rules < Rules.ROLLBACKS_RESTORE_WHAT_SERVED:
        return current
    if current is not None and not known.on_trial:
        return current
    target = replace(known, index=index, is_being_restored=False, undone=None)
    if current is None:
        return target
    return _keep_skipped_guards(_with_leaving(target, current, leaving), _list_services(tables, stack))


def _keep_skipped_guards(target: PreviousDeployment, skipped: Collection[Service]) -> PreviousDeployment:
    """Give a target the guards of a deployment that a rollback will skip. The next change may drop their domains, and
    nothing else would remember them."""
    specs = {definition.name: definition.spec for definition in target.services}
    guarded = keep_stack_guards(specs, {service.name: service.spec for service in skipped})
    if guarded == specs:
        return target
    of_tokens = [digest for service in skipped for digest in service.token_guards]

    def guard(definition: Definition) -> Definition:
        spec, known = guarded[definition.name], {*definition.token_guards, *of_tokens}
        token_guards = [digest for digest in guards_of(spec) if digest in known]
        return replace(definition, spec=spec, token_guards=tuple(token_guards))

    return replace(target, services=tuple(map(guard, target.services)), document="")


def _with_leaving(
    target: PreviousDeployment, current: PreviousDeployment, leaving: Collection[str]
) -> PreviousDeployment:
    """Add to the target the working services that a failed deployment introduced and that are now leaving, so that
    their removal can be undone. This is skipped if that deployment also removed services, because the new ones may be
    the same services renamed, with the same ports and volumes."""
    names = {definition.name for definition in target.services}
    added = [
        definition
        for definition in current.services
        if definition.name in leaving and definition.name not in names
        if definition.has_served and not definition.spec.is_job
    ]
    if not added or not names.issubset([definition.name for definition in current.services]):
        return target
    return replace(target, services=(*target.services, *added), document="")


def capture_deployment(tables: ClusterTables, stack: str, index: int) -> PreviousDeployment | None:
    """Describe a stack before the entry `index` changes it. Returns None if it has no services."""
    if tables.rules < Rules.REMOVALS_CAN_BE_UNDONE or not stack:
        return None
    definitions = [describe_service(tables, service) for service in _list_services(tables, stack)]
    if not definitions:
        return None
    document, variables = tables.documents.get(stack, ("", {}))
    return PreviousDeployment(
        stack=stack, index=index, services=_reject_jobs(definitions), document=document, variables=variables
    )


def _reject_jobs(definitions: list[Definition]) -> tuple[Definition, ...]:
    """Count a job as part of a rejected release if none of the services that wait for it has served."""

    def judge(job: Definition) -> Definition:
        waiting = [other for other in definitions if other.spec.depends_on.get(job.name) == "completed"]
        is_rejected = job.spec.is_job and waiting and not any(other.has_served for other in waiting)
        return replace(job, has_served=False) if is_rejected else job

    return tuple(map(judge, definitions))


def keep_deployment(tables: ClusterTables, stack: str, index: int, leaving: Collection[str] = ()) -> None:
    """Store the result of `choose_target`, unless the entry `index` has already changed the stack."""
    known = tables.previous_deployments.get(stack)
    if (known is None or known.index < index) and (target := choose_target(tables, stack, index, leaving)):
        tables.previous_deployments[stack] = target


def begin_trial(tables: ClusterTables, stack: str, deployed: Iterable[Service], added: Collection[str] = ()) -> None:
    """Put the services of a deployment on trial, unless they have nothing left to prove or have never worked. The
    `added` services go on trial even though they have never worked."""
    target = tables.previous_deployments.get(stack)
    if target is None or tables.rules < Rules.ROLLBACKS_RESTORE_WHAT_SERVED:
        return
    tried = {*added, *[definition.name for definition in target.services if definition.has_served]}
    on_trial = list(target.on_trial)
    for service in deployed:
        if service.name in on_trial:
            on_trial.remove(service.name)
        if (service.name in tried or served.has_way_back(service)) and _is_unfinished(tables, service):
            on_trial.append(service.name)
    tables.previous_deployments[stack] = replace(target, on_trial=tuple(on_trial))


def _is_unfinished(tables: ClusterTables, service: Service) -> bool:
    """Check whether a service has not passed its trial yet. A service that is rolled back at this point does not count,
    because the deployment itself asks for that version."""
    is_back = service.update is not None and service.update.is_rollback
    is_new = service.update is None and service.template in service.unproven
    return not is_back and (is_new or service.update is not None) and not _has_passed(tables, service)


def record_success(tables: ClusterTables, service: Service) -> None:
    """End the trial of a service whose version has served, so that later trouble does not count against it."""
    target, update = tables.previous_deployments.get(service.stack), service.update
    if target is not None and service.name in target.on_trial and (update is None or _has_passed(tables, service)):
        on_trial = tuple([name for name in target.on_trial if name != service.name])
        tables.previous_deployments[service.stack] = replace(target, on_trial=on_trial)


def adopt_unfinished(tables: ClusterTables) -> None:
    """Put on trial the services that were unfinished or had failed when the rules that record trials took effect."""
    for service in tables.services:
        update = service.update
        is_first = update is None and (service.spec.is_job or not service.has_begun)
        is_updated = update is not None and not update.is_rollback
        if (is_first or is_updated) and not _has_passed(tables, service):
            served.mark_unproven(tables, service)
    for stack, target in list(tables.previous_deployments.items()):
        services = _list_services(tables, stack)
        rejected = [
            service.name
            for service in services
            if service.update is not None and service.update.message and service.updated_index > target.index
        ]
        begin_trial(tables, stack, services)
        on_trial = dict.fromkeys([*tables.previous_deployments[stack].on_trial, *rejected])
        tables.previous_deployments[stack] = replace(target, on_trial=tuple(on_trial))


def forget_deployments(tables: ClusterTables, expired: Collection[str]) -> None:
    """Forget the deployments that contain these expired services, because a rollback would start them without their
    data."""
    services = {name for name in expired if tables.services.find(name) is None}
    tables.previous_deployments = {
        stack: previous
        for stack, previous in tables.previous_deployments.items()
        if not any(definition.name in services for definition in previous.definitions)
    }


def _list_services(tables: ClusterTables, stack: str) -> list[Service]:
    return [service for service in tables.services.of_stack(stack) if not is_temporary(service.spec)]
