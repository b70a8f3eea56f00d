"""Turns the stored targets of rollbacks into the first releases. No service changes."""

from msgspec.structs import replace

from ..releases.differences import list_differences
from ..releases.reading import list_services
from ..services import served
from ..services.outcomes import record_outcome
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory, subject_of
from ..tables.services import Service
from ..tables.versions import capture_version, earlier_image, earlier_specs, find_origin, pinned_image
from ..values.releases import ADDED, REMOVED, Origin, Release, Version
from ..values.removals import Definition, PreviousDeployment
from .deployments import find_target


def adopt_targets(tables: ClusterTables) -> None:
    """Create the release history of every stack, and of every service outside a stack that has a previous version."""
    stacks = [service.stack for service in tables.services if service.stack and not is_temporary(service.spec)]
    for stack in sorted({*stacks, *tables.previous_deployments}):
        tables.releases.histories[subject_of(stack)] = _adopt_stack(tables, stack)
    tables.previous_deployments = {}
    for service in tables.services:
        if not service.stack and (previous := _describe_previous(service)) is not None:
            history = tables.releases.histories[subject_of("", service.name)] = ReleaseHistory()
            for version in (previous, _describe_current(tables, service)):
                _add_release(tables, history, {service.name: version}, number=version.number)
        if service.stack:
            record_outcome(tables, service)


def _adopt_stack(tables: ClusterTables, stack: str) -> ReleaseHistory:
    history, target, services = ReleaseHistory(), find_target(tables, stack), list_services(tables, stack)
    stored = [deployment for deployment in (target, target and target.undone) if deployment]
    oldest = {definition.name: definition.version for definition in target.services} if target else {}
    for service in services:
        previous = _describe_previous(service)
        if previous is not None and previous.number < oldest.get(service.name, service.version):
            history.add_version(service.name, previous)  # For a rollback of this service alone.
    for deployment in stored:
        _adopt_deployment(tables, history, deployment)
    if services:
        _adopt_current(tables, history, services, target)
    return history


def _adopt_deployment(tables: ClusterTables, history: ReleaseHistory, deployment: PreviousDeployment) -> None:
    versions = {definition.name: _describe_definition(tables, definition) for definition in deployment.services}
    if _add_release(tables, history, versions):
        withdrawn = {
            service.name: service.withdrawn_volumes for service in deployment.services if service.withdrawn_volumes
        }
        history.releases[-1] = replace(
            history.releases[-1],
            document=deployment.document,
            variables=deployment.variables,
            withdrawn_volumes=withdrawn,
        )


def _adopt_current(
    tables: ClusterTables, history: ReleaseHistory, services: list[Service], target: PreviousDeployment | None
) -> None:
    current = {service.name: _describe_current(tables, service) for service in services}
    deployed = dict(current)
    for service in services:
        if target is not None and service.name in target.on_trial:
            deployed[service.name] = _describe_rejected(service) or replace(current[service.name], progress="pending")
    is_rollback = target is not None and target.is_being_restored
    # The failure or removal that a rollback is undoing was not stored, so nothing may seem to differ.
    returning = target.on_trial if target is not None and is_rollback else ()
    if _add_release(tables, history, deployed, returning=returning):
        document, variables = tables.documents.get(services[0].stack, ("", {}))
        rescaled = {
            definition.name: (definition.spec.replicas, current[definition.name].spec.replicas)
            for definition in (target.services if target else ())
            if target and definition.name in target.rescaled and definition.name in current
        }
        history.releases[-1] = replace(
            history.releases[-1],
            document=document,
            variables=variables,
            rescaled=rescaled,
            restores=1 if is_rollback else None,
        )
    for name, version in current.items():
        *earlier, last = history.versions[name]
        if last.progress == "failed" == deployed[name].progress:
            history.add_version(name, replace(version, release=earlier[-1].release if earlier else 0, is_fallback=True))
        else:
            number = last.number or version.number
            history.update_version(
                name, replace(version, id=last.id, release=last.release, progress=last.progress, number=number)
            )


def _add_release(
    tables: ClusterTables,
    history: ReleaseHistory,
    versions: dict[str, Version],
    number: int = 0,
    returning: tuple[str, ...] = (),
) -> bool:
    """Add a release with these versions. Returns False if the newest one has them already, and none is `returning`."""
    number = number or len(history.releases) + 1
    before = history.versions_in(history.releases[-1]) if history.releases else {}
    changes: dict[str, tuple[str, ...]] = {name: REMOVED for name in before if name not in versions}
    origins = [Origin()]
    for name, version in versions.items():
        old = before.get(name)
        fields = ADDED if old is None else list_differences(old.spec, version.spec, (old.image, version.image))
        if fields or name in returning:
            changes[name] = fields or ("restored",)
            history.add_version(name, replace(version, release=number))
            if (service := tables.services.find(name)) is not None:
                origins.append(find_origin(service, version.number))
    if changes:
        ids = {name: history.versions[name][-1].id for name in versions}
        origin = max(origins, key=lambda origin: origin.at_ms)
        history.releases.append(Release(number=number, origin=origin, services=ids, changes=changes))
    return bool(changes)


def _describe_current(tables: ClusterTables, service: Service) -> Version:
    version = capture_version(service, release=0)
    return replace(version, progress="worked") if served.has_served(tables, service) else version


def _describe_previous(service: Service) -> Version | None:
    """Describe the version before the last update, provided that it has served, and that the update was not just a
    restart."""
    if service.previous is None or not served.has_way_back(service):
        return None
    template, spec = service.previous
    current, image = capture_version(service, release=0), pinned_image(service, template)
    if not list_differences(spec, current.spec, (image, current.image)):
        return None
    return replace(current, spec=spec, image=image, number=template, template=template, progress="worked")


def _describe_rejected(service: Service) -> Version | None:
    """Describe the version that has been rolled back, if there is one."""
    if service.update is None or not service.update.is_rollback:
        return None
    current = capture_version(service, release=0)
    for number, spec in reversed(earlier_specs(service).items()):
        image = earlier_image(service, number)
        if list_differences(spec, current.spec, (image, current.image)):
            return replace(current, spec=spec, image=image, number=number, template=number, progress="failed")
    return None


def _describe_definition(tables: ClusterTables, definition: Definition) -> Version:
    service = tables.services.find(definition.name)
    return Version(
        id=0,
        release=0,
        spec=definition.spec,
        image=definition.image,
        progress="worked" if definition.has_served else "failed",
        service_number=-1 if service is None or definition.version > service.version else service.number,
        number=definition.version,
        template=definition.version,
        has_volumes=definition.has_volumes,
        token_guards=definition.token_guards,
        like_compose=definition.like_compose,
    )
