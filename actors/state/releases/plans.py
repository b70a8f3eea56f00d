"""Makes a command of the versions that `choice.py` has selected, and adds what a rollback keeps: guards, the number of
replicas, ties, copies and major upgrades."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ..access.domain_guards import guards_of
from ..domains.kept_guards import keep_guards_since
from ..services.retries import count_lasting_reruns
from ..services.volume_sharing import written_volumes
from ..specs.backups import keep_backup_additions
from ..specs.kept_settings import keep_in_rollback, request_rollback
from ..specs.service import ServiceSpec
from ..specs.volumes import Owner, volumes_of
from ..standbys.upgrade_specs import with_edition
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import steps_of
from ..tables.services import Service, with_count_of
from ..tables.versions import capture_version, earlier_image, earlier_specs
from ..values.commands import RestoreRelease
from ..values.records import Refused
from ..values.releases import ADDED, REMOVED, RESCALED, Release, Version
from ..values.removals import Definition, RemovedService
from .differences import list_differences
from .doubts import Doubt
from .guards import Versions, find_owners, keep_passed_guards, with_owners
from .reading import Timeline, find_last_change, list_services, read_stack
from .steps import Steps, list_usable_steps


class Target(NamedTuple):
    """A release, and the versions with which it returns. Its other services stay as they are."""

    release: Release
    versions: dict[str, Version]
    repaired: Mapping[str, int] = {}
    """The services that are down and get an even earlier version, each with the release that has broken it."""


class Rollback(NamedTuple):
    """A command for the log, and what it will do."""

    command: RestoreRelease
    changes: dict[str, tuple[str, ...]]
    """As in a `Release`."""
    kept: tuple[str, ...] = ()
    """The services that stay as they are, because no earlier version of them has worked."""
    expired: tuple[str, ...] = ()
    """The services that cannot return."""
    follows_fallback: bool = False
    """Whether this rollback undoes a release that worked, although the user may mean a later failure that has already
    been undone."""
    doubts: tuple[Doubt, ...] = ()
    """Further reasons why the user may mean something else."""
    repaired: Mapping[str, int] = {}
    """As in a `Target`."""
    guarded: tuple[str, ...] = ()
    """The services whose domains keep guards that the target did not have."""

    def continuing(self, rollback: Release) -> Rollback:
        """Mark this plan as the continuation of an unfinished rollback."""
        services = [
            replace(definition, has_served=not rollback.restores_failure) for definition in self.command.services
        ]
        command = replace(self.command, release=rollback.restores or 0, services=tuple(services), continues=True)
        return self._replace(command=command)


def would_change_stack(timeline: Timeline, target: Target) -> bool:
    """Check whether a target differs from what runs, apart from what a rollback keeps."""
    if _list_leaving(timeline, target) or _list_rescaled(timeline, target):
        return True
    return would_change_services(timeline, target.versions)


def would_change_services(timeline: Timeline, versions: Versions) -> bool:
    """Check whether these versions differ from what runs. A failed version counts as running until its automatic
    rollback is complete."""
    changes = _list_changes(timeline, _keep_present_settings(timeline, versions))
    return bool(changes) or any(_is_falling_back(timeline.services[name]) for name in versions)


def _is_falling_back(service: Service) -> bool:
    update = service.update
    return update is not None and update.is_rollback and update.completed_ms is None and update.restored_version is None


def plan_stack(timeline: Timeline, target: Target) -> Rollback:
    """Plan the return of a whole stack."""
    release, recorded, leaving = target.release, timeline.versions_in(target.release), _list_leaving(timeline, target)
    versions = dict(target.versions)
    for name, version in versions.items():
        if version is not recorded.get(name):  # It is from another release, and passes the ones in between, too.
            versions |= _pass_releases(timeline, {name: version}, after=version.release)
    concerned = {*versions, *leaving}
    staying = {name: version for name, version in _running(timeline).items() if name not in concerned}
    versions = _keep_present_settings(timeline, _pass_releases(timeline, versions, after=release.number))
    if not versions and not leaving:
        raise Refused("invalid", f"no service of release {release.number} can return; choose another release")
    changes = _list_changes(timeline, versions) | dict.fromkeys(leaving, REMOVED)
    for name in _list_rescaled(timeline, target):
        changes[name] = changes.get(name, ()) + RESCALED
    withdrawn = _find_withdrawn_volumes(timeline, release, versions, staying)
    definitions, uncounted = [], []
    for name, version in (versions or staying).items():
        service = timeline.services.get(name)
        spec = replace(version.spec, replicas=_count_replicas(timeline, name, release))
        if service is not None:
            spec = request_rollback(spec, service.spec)
            uncounted += [name] if spec.replicas == service.spec.replicas else []
        definitions.append(
            replace(_define(timeline, name, version), spec=spec, withdrawn_volumes=withdrawn.get(name, ()))
        )
    # Whoever edits the old text would deploy the old guards, or what has failed.
    is_as_written = versions.keys() == recorded.keys() and all(
        versions[name].spec == recorded[name].spec for name in versions
    )
    command = RestoreRelease(
        stack=timeline.stack,
        chosen_at=find_last_change(timeline.tables, timeline.stack, ""),
        release=release.number,
        services=tuple(definitions),
        keeps=tuple(staying) if versions else (),
        keeps_replicas=tuple(uncounted),
        document=release.document if is_as_written else "",
        variables=release.variables if is_as_written else {},
        continues=not changes and any(_is_falling_back(timeline.services[name]) for name in versions),
    )
    kept = [name for name in staying if name in recorded and not timeline.is_current(name, recorded[name])]
    return Rollback(
        command,
        changes,
        kept=tuple(kept),
        expired=_list_expired(timeline, release),
        repaired={name: number for name, number in target.repaired.items() if name in changes},
        guarded=_list_guarded(target.versions, versions),
    )


def plan_service(timeline: Timeline, service: Service, version: Version, steps: Steps | None = None) -> Rollback:
    """Plan the return of one service to a version. By default, it gets the newest steps that have worked with it."""
    versions = {service.name: version}
    if not timeline.is_current(service.name, version):
        versions = _pass_releases(timeline, versions, after=version.release)
    versions = _keep_present_settings(timeline, versions)
    rollback = _plan_update(timeline, service, versions[service.name], steps)
    return rollback._replace(guarded=_list_guarded({service.name: version}, versions))


def plan_numbered_spec(timeline: Timeline, service: Service, number: int) -> Rollback:
    """Plan the return of a service to the spec with this number, whether or not it has worked."""
    specs, recorded = earlier_specs(service), timeline.find_version(service, number)
    if number not in specs:
        if recorded is not None and recorded.number == number < service.version:
            return plan_service(timeline, service, recorded)  # Restarts have displaced it from the numbered specs.
        kept = ", ".join(map(str, specs)) or "none"
        raise Refused("no-earlier", f"{service.name} has no spec of version {number}; there is {kept}")
    spec = keep_guards_since(specs[number], service, number, timeline.tables.rules)
    version = replace(
        recorded or capture_version(service, release=0),
        number=number,
        spec=_with_copies(spec, service.spec.copies),
        image=earlier_image(service, number),
    )
    return _plan_update(timeline, service, with_owners(version, find_owners(timeline.versions.get(service.name, ()))))


def _plan_update(timeline: Timeline, service: Service, version: Version, steps: Steps | None = None) -> Rollback:
    changes = _list_changes(timeline, {service.name: version})
    spec = keep_in_rollback(with_count_of(version.spec, service), service.spec)
    command = RestoreRelease(
        stack=service.stack,
        service=service.name,
        chosen_at=find_last_change(timeline.tables, service.stack, service.name),
        release=version.release,
        services=(replace(_define(timeline, service.name, version), spec=spec),),
        continues=not changes and _is_falling_back(service),
    )
    rollback = Rollback(command, changes)
    if service.stack and not spec.pre_start_of and (spec.depends_on or service.spec.depends_on):
        return _add_steps(read_stack(timeline.tables, service.stack), rollback, version, steps)
    return rollback


def _add_steps(timeline: Timeline, rollback: Rollback, version: Version, steps: Steps | None) -> Rollback:
    """Add the `pre_start` steps of the restored version to a service's rollback. Newer steps are removed, so that they
    cannot touch its data later."""
    command = rollback.command
    if steps is None:
        steps = list_usable_steps(timeline, command.service, version)[0]
    steps = _keep_present_settings(timeline, steps)
    present = steps_of(timeline.services[command.service], timeline.tables.services)
    leaving = [step.name for step in present if step.name not in version.spec.depends_on]
    if not steps and not leaving:
        return rollback
    definitions = [_define(timeline, name, step) for name, step in steps.items()]
    # Like their service, they stay on its present host and networks.
    placement = command.services[0].spec.placement
    taken_over = replace(placement.taken_over, ports=False) if placement.taken_over else None
    placement = replace(placement, taken_over=taken_over, guarded=None)
    definitions = [replace(step, spec=replace(step.spec, placement=placement)) for step in definitions]
    concerned = {command.service, *steps, *leaving}
    command = replace(
        command,
        release=max([returning.release for returning in (version, *steps.values())]),
        services=(*command.services, *definitions),
        keeps=_list_others(timeline.tables, timeline.stack, concerned),
        keeps_replicas=(command.service,),
        has_steps=True,
    )
    return Rollback(command, rollback.changes | _list_changes(timeline, steps) | dict.fromkeys(leaving, REMOVED))


def plan_return(tables: ClusterTables, removed: RemovedService) -> Rollback:
    """Plan the return of a removed service."""
    definition, history = removed.definition, tables.releases.of_stack(removed.stack)
    name = definition.name
    versions = history.versions.get(name, ()) if history else ()
    same = [old for old in versions if not list_differences(old.spec, definition.spec, (old.image, definition.image))]
    command = RestoreRelease(
        stack=removed.stack,
        service=name,
        chosen_at=find_last_change(tables, removed.stack, name),
        release=same[-1].release if same else 0,
        services=(definition,),
        keeps=_list_others(tables, removed.stack, ()) if removed.stack else (),
    )
    return Rollback(command, {name: ADDED})


def _list_others(tables: ClusterTables, stack: str, concerned: Collection[str]) -> tuple[str, ...]:
    """List the services that the rollback of one service leaves alone. This includes the leaving services, which the
    restored version may need."""
    leaving = [service for service in tables.services.leavers() if service.stack == stack]
    services = *list_services(tables, stack), *leaving
    return tuple([service.name for service in services if service.name not in concerned])


def _define(timeline: Timeline, name: str, version: Version) -> Definition:
    service = timeline.services.get(name)
    # After `down` and `up`, the number means another version.
    has_number = service is None or service.number == version.service_number
    return Definition(
        name=name,
        spec=version.spec,
        image=version.image,
        has_volumes=version.has_volumes,
        token_guards=version.token_guards,
        like_compose=version.like_compose,
        version=version.number if has_number else 0,
        has_served=version.has_worked,
    )


# -- what changes


def _list_changes(timeline: Timeline, versions: Versions) -> dict[str, tuple[str, ...]]:
    changes: dict[str, tuple[str, ...]] = {}
    running = _running(timeline)
    for name, version in versions.items():
        if name not in running:
            changes[name] = ADDED
            continue
        present = running[name]
        spec = keep_in_rollback(version.spec, present.spec)
        if fields := list_differences(present.spec, spec, (present.image, version.image)):
            changes[name] = fields
    return changes


def _running(timeline: Timeline) -> dict[str, Version]:
    running = {}
    for name, service in timeline.services.items():
        recorded = timeline.last_version(name) or capture_version(service, release=0)
        running[name] = replace(recorded, spec=service.spec, image=service.next_image or recorded.image)
    return running


def _list_leaving(timeline: Timeline, target: Target) -> list[str]:
    """List the services that a rollback removes because the target lacks them. None are removed if some services of the
    target have expired, because they may be the successors of those."""
    if _list_expired(timeline, target.release):
        return []
    return [name for name in timeline.services if name not in target.release.services]


def _list_rescaled(timeline: Timeline, target: Target) -> list[str]:
    """List the existing services that return to another number of replicas."""
    present = {name: service.spec.replicas for name, service in timeline.services.items() if name in target.versions}
    return [name for name, replicas in present.items() if _count_replicas(timeline, name, target.release) != replicas]


def _list_expired(timeline: Timeline, release: Release) -> tuple[str, ...]:
    return tuple([name for name, id in release.services.items() if not id and name not in timeline.services])


# -- what stays


def _pass_releases(timeline: Timeline, versions: Versions, after: int) -> dict[str, Version]:
    passed = [timeline.versions_in(release) for release in timeline.releases if release.number > after]
    return keep_passed_guards(versions, passed, _running(timeline))


def _keep_present_settings(timeline: Timeline, versions: Versions) -> dict[str, Version]:
    running = _running(timeline)
    kept = keep_passed_guards(versions, [running], running)
    # The wrong file says nothing about the copies of services that it has removed.
    latest = [running[name] for name in versions if name in running] or [
        timeline.versions[name][-1] for name in versions
    ]
    copies = max([version.spec.copies for version in latest], default=1)
    for name, version in kept.items():
        version = _with_major_upgrade(timeline, name, version)
        spec = _without_expired_dependencies(timeline, _with_copies(version.spec, copies))
        if name in running and spec.backups:
            spec = replace(spec, backups=keep_backup_additions(spec.backups, running[name].spec.backups))
        if name in running:
            # Mounted files are not rolled back.
            spec = replace(spec, reruns=count_lasting_reruns(timeline.services[name]))
        if name in running and _has_current_build(timeline, name, version):
            spec = replace(spec, force_update=running[name].spec.force_update)
        kept[name] = replace(version, spec=spec)
    return kept


def _list_guarded(recorded: Versions, planned: Versions) -> tuple[str, ...]:
    """List the services that are planned with a guard which their recorded version lacks."""
    guarded = []
    for name, version in recorded.items():
        known = guards_of(version.spec)
        if any(guard not in known for guard in guards_of(planned[name].spec)):
            guarded.append(name)
    return tuple(guarded)


def _has_current_build(timeline: Timeline, name: str, version: Version) -> bool:
    """Check whether another `force_update` would only restart the service."""
    current = timeline.versions[name][-1]
    if version.image and current.image:
        return version.image == current.image
    return version.spec.force_update == current.spec.force_update


def _with_copies(spec: ServiceSpec, copies: int) -> ServiceSpec:
    return spec if spec.standbys else replace(spec, copies=copies)


def _with_major_upgrade(timeline: Timeline, name: str, version: Version) -> Version:
    """Keep a database with its upgraded data, and with the image that can read it."""
    upgrade = timeline.tables.upgrades.get(name)
    switch = None if upgrade is None else upgrade.switch
    volumes = volumes_of(version.spec, Owner(name, timeline.stack)) if switch else ()
    if switch is None or len(volumes) != 1 or volumes[0] not in switch.retired:
        return version
    return replace(version, spec=with_edition(version.spec, switch.current), image=switch.current.pinned)


def _without_expired_dependencies(timeline: Timeline, spec: ServiceSpec) -> ServiceSpec:
    """Drop the dependencies on services that have expired. They cannot return, so the service would wait for them
    forever."""
    expired = [
        name
        for name in spec.depends_on
        if name not in timeline.versions and any(name in release.services for release in timeline.releases)
    ]
    if not expired:
        return spec
    depends_on = {name: condition for name, condition in spec.depends_on.items() if name not in expired}
    return replace(
        spec, depends_on=depends_on, restarts_with=tuple([name for name in spec.restarts_with if name in depends_on])
    )


def _count_replicas(timeline: Timeline, name: str, target: Release) -> int:
    """Return the number of replicas after a rollback: the present number, unless a release that is being undone has set
    it."""
    replicas = timeline.versions[name][-1].spec.replicas
    for release in reversed(timeline.releases):
        before, after = release.rescaled.get(name, (replicas, replicas))
        # Long ago, a user may have scaled to zero for a moment. That is no reason to take the service down now.
        may_return = before > 0 or release is timeline.releases[-1]
        if release.number > target.number and after == replicas and may_return:
            replicas = before
    return replicas


def _find_withdrawn_volumes(
    timeline: Timeline, release: Release, restored: Versions, staying: Versions
) -> dict[str, tuple[str, ...]]:
    """Find the volumes that restored services must not share. A mixture of releases can give a volume to two services
    that never shared it in any of the user's files."""
    planned = _find_writers(timeline, {**staying, **restored})
    recorded = _find_writers(timeline, timeline.versions_in(release))
    present = _find_writers(timeline, _running(timeline))
    withdrawn = dict(release.withdrawn_volumes)
    for volume, writers in planned.items():
        is_intended = any(set(writers) <= set(known.get(volume, ())) for known in (recorded, present))
        if len(writers) > 1 and not is_intended:
            owners = [name for name in writers if name in staying] or recorded.get(volume, writers[:1])
            for name in writers:
                if name not in owners:
                    withdrawn[name] = (*withdrawn.get(name, ()), volume)
    return withdrawn


def _find_writers(timeline: Timeline, versions: Versions) -> dict[str, list[str]]:
    writers: dict[str, list[str]] = {}
    for name, version in versions.items():
        for volume in written_volumes(version.spec, timeline.stack):
            writers.setdefault(volume, []).append(name)
    return writers
