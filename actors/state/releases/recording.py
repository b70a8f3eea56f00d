"""Records what a log entry has done to services, after it has been applied.

A service that has another spec or image than before gets a new version, and the new versions of one change are a
release. Restarts, scaling, stops and removals change neither, so they need no rules of their own. A deployment that
changes a number of replicas is a release too, although the service keeps its version.
"""

from msgspec.structs import replace

from ..rules import Rules
from ..services.outcomes import record_outcome
from ..services.volume_sharing import withdrawn_volumes
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory, Subject, subject_of
from ..tables.services import Service
from ..tables.versions import capture_version
from ..values import commands as c
from ..values.changes import Change
from ..values.releases import ADDED, REMOVED, RESCALED, Origin, Release, Runs, Version
from .backups import review_wait
from .differences import list_differences
from .failures import close_releases, select_retried
from .older_failures import keep_failures
from .reading import Timeline, list_services
from .retention import forget_old_releases

DEPLOYMENTS = (c.PutStack, c.PutService, c.RestoreRelease)
_EVENTS = ("service-set", "service-update", "image-pinned")


def record_releases(tables: ClusterTables, change: Change, command: c.Command) -> None:
    """Update the release histories of all services that this command's log entry may have changed."""
    names = [str(event.data["service"]) for event in change.events if event.kind in _EVENTS]
    if isinstance(command, c.PutStack):
        names += [name for name, _ in command.services]
    elif isinstance(command, c.RestoreRelease):
        names += [definition.name for definition in command.services]
    elif isinstance(command, c.PutService):
        names.append(command.name)
    subjects: dict[Subject, list[Service]] = {}
    for name in dict.fromkeys(names):
        service = tables.services.find(name)
        if service is None or is_temporary(service.spec) or service.departure is not None:
            continue
        subject = subject_of(service.stack, name)
        if service.stack or subject in tables.releases.histories:
            subjects.setdefault(subject, []).append(service)
    for subject, services in subjects.items():
        history = tables.releases.histories.setdefault(subject, ReleaseHistory())
        _Recorder(tables, change, command, history, services).record()
        if tables.rules >= Rules.RELEASES_WAIT_FOR_BACKUPS:
            review_wait(tables, change, command, subject, services)


class _Recorder:
    """Records the effect of one entry on some services of one stack, or on a service without a stack."""

    def __init__(
        self,
        tables: ClusterTables,
        change: Change,
        command: c.Command,
        history: ReleaseHistory,
        services: list[Service],
    ) -> None:
        self._tables = tables
        self._change = change
        self._command = command
        self._history = history
        self._services = services
        self._stack = services[0].stack
        self._newest = history.releases[-1] if history.releases else Release(number=0, origin=Origin(), services={})
        self._release = self._begin_release()
        self._changes: dict[str, tuple[str, ...]] = {}
        self._rescaled: dict[str, tuple[int, int]] = {}
        self._raised_from_zero: dict[str, tuple[int, int]] = {}

    def _begin_release(self) -> Release:
        """Return the release to which the entry's changes belong, if it has any."""
        change, command = self._change, self._command
        origin = Origin(index=change.index, at_ms=change.at_ms, author=change.author)
        if isinstance(command, c.PutStack):
            origin = replace(origin, commit=command.commit)
        elif isinstance(command, c.Observe):
            origin = self._history.last_change  # A host has found the image that this change asked for.
            if origin.index and origin == self._newest.origin:
                return self._newest
        number = self._newest.number + 1 if self._stack else self._services[0].version
        release = Release(number=number, origin=origin, services={})
        if isinstance(command, c.RestoreRelease):
            restored = self._history.find_release(command.release)
            if restored is not None and command.is_whole_stack:
                release = replace(release, origin=replace(origin, commit=restored.origin.commit))
            has_worked = all(definition.has_served for definition in command.services)
            return replace(
                release,
                restores=command.release,
                restores_one_service=bool(command.service),
                restores_failure=not has_worked,
                rollback_kind=command.kind,
            )
        return release

    def record(self) -> None:
        command, history = self._command, self._history
        for service in self._services:
            self._record_service(service)
            record_outcome(self._tables, service)
        if self._rescaled or self._raised_from_zero:
            self._record_rescaling()
        if self._changes or self._removes_services() or self._accepts_fallback():
            self._store_release()
            forget_old_releases(self._tables, self._stack, history)
        is_deployment = isinstance(command, DEPLOYMENTS) and not (isinstance(command, c.PutService) and command.scales)
        if is_deployment and (self._change.events or any(service.is_looking for service in self._services)):
            history.last_change = self._release.origin

    def _record_service(self, service: Service) -> None:
        name, last = service.name, self._history.last_version(service.name)
        now = capture_version(service, self._release.number)
        if last is not None and name in self._newest.absent:
            self._add_returned(name, last)
        is_rollback = isinstance(self._command, c.RestoreRelease)
        # What a rollback brings back has to work again before the rollback counts as done.
        if last is None or name not in self._newest.services or (is_rollback and last.service_number != service.number):
            self._history.add_version(name, now)
            self._changes[name] = ADDED
            return
        if last.spec.replicas != service.spec.replicas:
            counts = self._rescaled if last.spec.replicas else self._raised_from_zero
            counts[name] = last.spec.replicas, service.spec.replicas
        if is_rollback and service.is_stopped:
            now = self._trust_restored(name, now)
        fields = self._compare(service, last, now)
        if not fields:
            self._continue_version(name, last, now)
        elif self._has_fallen_back(service):
            self._record_fallback(name, last, now)
        elif last.release == self._release.number and not last.is_fallback:
            self._history.update_version(name, replace(now, id=last.id, number=last.number))
            self._add_image_to_changes(name)
        else:
            has_same_replicas = (last.service_number, last.template) == (now.service_number, now.template)
            self._history.add_version(name, replace(now, runs=last.runs if has_same_replicas else Runs()))
            self._changes[name] = fields

    def _record_rescaling(self) -> None:
        """Add to the release's changes the numbers of replicas that a deployment or a rollback of the whole stack has
        set."""
        command = self._command
        if self._tables.rules < Rules.RESCALING_IS_A_RELEASE or not isinstance(command, c.PutStack | c.RestoreRelease):
            return
        if isinstance(command, c.RestoreRelease) and not command.is_whole_stack:
            return
        # A rollback should only take the last replica away if the release has done nothing else.
        if not self._changes:
            self._rescaled |= self._raised_from_zero
        for name in self._rescaled:
            if name not in command.keeps_replicas:
                self._changes[name] = self._changes.get(name, ()) + RESCALED

    def _trust_restored(self, name: str, version: Version) -> Version:
        """Count the restored version of a stopped service as working if it has worked before. Otherwise, the rollback
        would never finish. The version is judged again once it runs."""
        command = self._command
        assert isinstance(command, c.RestoreRelease)
        has_served = any(definition.name == name and definition.has_served for definition in command.services)
        if has_served and name in command.stays_stopped:
            return replace(version, progress="worked", trial="due")
        return version

    def _add_returned(self, name: str, version: Version) -> None:
        """Add a returning service to the releases from which it was absent. After `down`, `up web` and `up`, a rollback
        must undo the change of web, and must not remove the other services."""
        releases = self._history.releases
        for position, release in enumerate(releases):
            if name in release.absent:
                absent = tuple([other for other in release.absent if other != name])
                releases[position] = replace(release, services=release.services | {name: version.id}, absent=absent)
        self._newest = releases[-1]

    def _compare(self, service: Service, last: Version, now: Version) -> tuple[str, ...]:
        spec, is_changed = now.spec, service.updated_index == self._change.index
        is_built = isinstance(self._command, c.PutStack) and spec.force_update
        is_back = isinstance(self._command, c.RestoreRelease) or self._has_fallen_back(service)
        if not (is_changed and (is_built or is_back)):
            # `service update --force` is a restart, unless it turns out to bring another image.
            spec = replace(spec, force_update=last.spec.force_update)
        return list_differences(last.spec, spec, (last.image, now.image))

    def _continue_version(self, name: str, last: Version, now: Version) -> None:
        continued = replace(
            now,
            id=last.id,
            release=last.release,
            spec=replace(last.spec, replicas=now.spec.replicas),
            image=now.image or last.image,
            progress=last.progress,
            trial=last.trial,
            runs=last.runs,
            is_fallback=last.is_fallback,
            number=last.number if last.service_number == now.service_number else now.number,
        )
        self._history.update_version(name, continued)
        earlier = self._history.versions[name][:-1]
        is_resolved = now.image and not last.image and last.release == self._release.number
        if is_resolved and earlier and earlier[-1].image not in ("", now.image):
            self._add_image_to_changes(name)

    def _add_image_to_changes(self, name: str) -> None:
        fields = self._release.changes.get(name, ())
        if fields != ADDED and "image" not in fields:
            self._changes[name] = ("image", *fields)

    def _has_fallen_back(self, service: Service) -> bool:
        """Check whether this entry has rolled an update back automatically."""
        is_back = service.is_rolling_back
        return is_back and not isinstance(self._command, DEPLOYMENTS)

    def _record_fallback(self, name: str, failed: Version, now: Version) -> None:
        *earlier, _ = self._history.versions[name]
        self._history.update_version(name, replace(failed, progress="failed"))
        same = [old for old in earlier if (old.service_number, old.template) == (now.service_number, now.template)]
        # Guards that were kept can have made it another template.
        known = same or [old for old in earlier if old.has_worked]
        fallback = replace(now, release=0, is_fallback=True)
        if known:
            fallback = replace(fallback, release=known[-1].release, progress=known[-1].progress, runs=known[-1].runs)
        self._history.add_version(name, fallback)

    def _removes_services(self) -> bool:
        """Check whether the entry deploys a stack without a service of its newest release."""
        command = self._command
        if isinstance(command, c.PutStack) or (isinstance(command, c.RestoreRelease) and command.is_whole_stack):
            staying = {*command.keeps, *[service.name for service in self._services]}
            return not staying.issuperset(self._newest.services)
        return False

    def _accepts_fallback(self) -> bool:
        """Check whether a deployment asks for the mixture of versions that a partly failed release has left. No release
        has that mixture yet."""
        if not isinstance(self._command, c.PutStack):
            return False
        changed = [service.name for service in self._services if service.name in self._newest.changes]
        last = [self._history.versions[name][-1] for name in changed]
        return any(version.is_fallback for version in last) and not all(version.is_fallback for version in last)

    def _store_release(self) -> None:
        tables, history, release = self._tables, self._history, self._release
        services = list_services(tables, self._stack) if self._stack else self._services
        ids = {service.name: history.versions[service.name][-1].id for service in services}
        if release is self._newest:
            # Services that have fallen back meanwhile keep the versions with which they have failed.
            ids = release.services | {name: ids[name] for name in self._changes}
            history.releases[-1] = replace(release, services=ids, changes=release.changes | self._changes)
        else:
            keeps = set(self._command.keeps) if isinstance(self._command, c.PutStack) else set()
            gone = [name for name in (*self._newest.services, *self._newest.absent) if name not in ids]
            removed = {name: REMOVED for name in gone if name not in keeps}
            withdrawn = {
                service.name: withdrawn_volumes(tables.services, service, service.spec) for service in services
            }
            release = replace(
                release,
                services=ids,
                changes=self._changes | removed,
                absent=tuple([name for name in gone if name in keeps]),
                rescaled=self._rescaled if self._stack else {},
                withdrawn_volumes={name: volumes for name, volumes in withdrawn.items() if volumes},
            )
            if tables.rules >= Rules.FAILURES_ARE_FINAL:
                timeline = Timeline(tables, self._stack, history, services)
                close_releases(timeline)
                retried = select_retried(
                    timeline, self._list_unchanged(services), is_rollback=release.restores is not None
                )
                release = replace(release, retried=retried)
            history.releases.append(self._with_document(release))
        if self._stack and tables.rules < Rules.FAILURES_ARE_FINAL:
            keep_failures(tables, history, services)
        if self._stack:
            self._announce(history.releases[-1])

    def _list_unchanged(self, services: list[Service]) -> list[str]:
        """List the services that the user's command has deployed without a change."""
        command = self._command
        if isinstance(command, c.PutStack):
            deployed = [name for name, _ in command.services]
        elif isinstance(command, c.RestoreRelease) and command.is_whole_stack:
            deployed = [service.name for service in services]
        elif isinstance(command, c.Observe):
            at_ms = self._release.origin.at_ms
            deployed = [service.name for service in services if at_ms and service.deployed_ms == at_ms]
        else:
            deployed = []
        return [name for name in deployed if name not in self._changes]

    def _with_document(self, release: Release) -> Release:
        """Add the Compose file of the stack, unless a single service has changed without it."""
        command = self._command
        if isinstance(command, c.PutStack | c.RestoreRelease):
            return replace(release, document=command.document, variables=command.variables)
        if isinstance(command, c.Observe):
            return replace(release, document=self._newest.document, variables=self._newest.variables)
        return release

    def _announce(self, release: Release) -> None:
        """Emit the event of a release. It is repeated if hosts find more images for the release."""
        details = {"author": release.origin.author, "commit": release.origin.commit, "restores": release.restores}
        known = {name: value for name, value in details.items() if value}
        # Only a tag says anything to a reader.
        images = {
            name: version.spec.image
            for name, version in self._history.changed_versions(release).items()
            if "image" in release.changes[name] and ":" in version.spec.image and "sha256:" not in version.spec.image
        }
        self._change.emit(
            "stack-released",
            stack=self._stack,
            release=release.number,
            services=tuple(release.changes),
            changes=release.changes,
            images=images,
            **known,
        )
