"""Which versions a service has had, and which of them have started, so that they may have written to its data."""

from ...state.machine import ClusterState
from ...state.releases.departure_choice import seems_to_listen
from ...state.releases.reading import Timeline
from ...state.tables import exit_history
from ...state.tables.releases import ReleaseHistory, subject_of
from ...state.tables.versions import capture_version
from ...state.values.releases import Version
from ...state.values.task_states import TaskState


class Past:
    """The releases of a stack, or else of a service outside of stacks."""

    def __init__(self, state: ClusterState, stack: str, service: str) -> None:
        self._timeline: Timeline | None = None
        """The releases together with what the replicas show now. None for a removed service outside of stacks."""
        if stack:
            self._timeline = state.read_releases(stack)
        elif state.service_table().find(service) is not None:
            self._timeline = state.read_releases("", service)
        self._history = self._timeline or state.release_history(subject_of("", service)) or ReleaseHistory()
        self._services = self._timeline.services if self._timeline else {}

    def list_names(self) -> list[str]:
        """List the services that have versions, including removed ones."""
        recorded = [name for name, versions in self._history.versions.items() if versions]
        return [*dict.fromkeys([*recorded, *self._services])]

    def list_versions(self, name: str) -> tuple[Version, ...]:
        """List the versions of a service, oldest first. Under older log rules, only the current one is known."""
        if name in self._history.versions:
            return self._history.versions[name]
        service = self._services.get(name)
        return () if service is None else (capture_version(service, release=0),)

    def list_started(self, name: str) -> list[Version]:
        """List the versions of a service that have started, oldest first."""
        return [version for version in self.list_versions(name) if self._has_started(name, version)]

    def list_proven(self, name: str, *, with_newest: bool) -> list[Version]:
        """List the versions of a service that were part of a release that worked."""
        timeline = self._timeline
        if timeline is None:
            return []
        releases = timeline.releases if with_newest else timeline.releases[:-1]
        worked = [release for release in releases if timeline.judge_release(release) == "worked"]
        versions = [timeline.versions_in(release).get(name) for release in worked]
        return [version for version in versions if version is not None]

    def find_replaced(self, name: str) -> Version | None:
        """Find the version that a service had before the newest release."""
        earlier = self._history.releases[:-1]
        return self._history.versions_in(earlier[-1]).get(name) if earlier else None

    def has_served_clients(self, name: str) -> bool:
        """Check whether a service listens, and its current version has started without failing."""
        service, versions = self._services.get(name), self.list_versions(name)
        if service is None or service.spec.is_job or not versions:
            return False
        listens = bool(service.spec.domains) or seems_to_listen(service, [*self._services.values()])
        return listens and not versions[-1].has_failed and self._has_started(name, versions[-1])

    def is_in_newest_release(self, name: str) -> bool:
        """Check whether a service is still in the file, even if a command such as `down` has removed it."""
        if not self._history.releases:
            return True  # Nothing says otherwise.
        newest = self._history.releases[-1]
        return name in newest.services or name in newest.absent

    def _has_started(self, name: str, version: Version) -> bool:
        runs = version.runs
        if runs.started_ms is not None or runs.crashes or runs.has_lasted:
            return True
        if version.progress == "worked" and version.trial != "due":
            return True
        service = self._services.get(name)
        if self._timeline and service and service.number == version.service_number:
            # A replica whose health check has yet to pass may be migrating its data.
            replicas = self._timeline.tables.replicas_of(service).of_version(version.template)
            if len(replicas.before(TaskState.STARTING)) < len(replicas):
                return True
            exits = exit_history.newest(service.history, exit_history.KEPT)
            if ends := [task.state for task in exits if task.version == version.template]:
                return any(end != TaskState.REJECTED for end in ends)
            if version.template == service.next_template and not service.is_stopped:
                return False
        # Replicas that were stopped during their start leave no record, but they needed their image.
        records_images = any(other.image for other in self.list_versions(name))
        return bool(version.image) or not records_images
