"""The two sides of a comparison: the services as they are, and as a proposal would leave them."""

from collections.abc import Iterator
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from ...responses import Danger
from ...state.machine import ClusterState
from ...state.specs.databases.images import name_image
from ...state.specs.service import ServiceSpec, is_temporary
from ...state.specs.volumes import Owner, name_of, of_slot, written_mounts
from ...state.tables.services import Service
from .past import Past
from .proposals import Proposal


class Former(NamedTuple):
    """A service before the change. `has_volumes` and `volume_paths` are about the volumes that its image declares."""

    name: str
    spec: ServiceSpec
    has_volumes: bool
    volume_paths: tuple[str, ...] = ()

    def danger(self, kind: str, sentence: str) -> Danger:
        return Danger(kind=kind, service=self.name, sentence=sentence)


class Sides:
    """The services before and after a proposal.

    `before` and `after` also have the services that stay as they are, which may share data or domains."""

    def __init__(self, state: ClusterState, proposal: Proposal) -> None:
        self.state, self.proposal, self.stack = state, proposal, proposal.stack
        self.before = {
            service.name: Former(service.name, service.spec, service.has_volumes, service.volume_paths)
            for service in self._list_concerned()
            if not is_temporary(service.spec)
        }
        self.after = {name: old.spec for name, old in self.before.items() if name not in proposal.removes}
        for name, spec in proposal.specs.items():
            old = self.before.get(name)
            if old is not None and name in proposal.keeps_replicas and spec.replicas != old.spec.replicas:
                spec = replace(spec, replicas=old.spec.replicas)
            self.after[name] = spec

    def _list_concerned(self) -> list[Service]:
        services = self.state.service_table()
        if self.stack:
            return list(services.of_stack(self.stack))
        own = services.find(self.proposal.service)
        specs = [*self.proposal.specs.values(), *([own.spec] if own else [])]
        if not any(spec.volumes or spec.domains for spec in specs):
            return [own] if own else []  # That saves looking at all services of the cluster.
        outside_stacks = [service for service in services if not service.stack]
        return [other for other in outside_stacks if other is own or other.spec.volumes or other.spec.domains]

    @cached_property
    def past(self) -> Past:
        return Past(self.state, self.stack, self.proposal.service)

    def list_changed(self) -> Iterator[Former]:
        """List the services that are changed or removed. A removed service that the change brings back is listed with
        its last version."""
        proposal = self.proposal
        for name, old in self.before.items():
            if name in proposal.specs or name in proposal.removes:
                yield old
        if not self.before.keys() >= proposal.specs.keys():
            yield from self._list_returning()

    def _list_returning(self) -> Iterator[Former]:
        """List the removed services that the change brings back, also under new names, as after `down`."""
        for name in self.past.list_names():
            if name in self.before:
                continue
            last = self.past.list_versions(name)[-1]
            old = Former(name, last.spec, last.has_volumes)
            if name in self.proposal.specs or (self.past.is_in_newest_release(name) and self.find_successor(old)):
                yield old

    def find_successor(self, old: Former) -> str:
        """Name the service that continues the work of this one: itself, or a new one with its image. Empty if none."""
        if old.name in self.after:
            return old.name
        if not old.spec.image:
            return ""
        candidate = self._new_by_program.get(_identify_program(old.spec), "")
        return candidate if candidate and _is_related(old.spec, self.after[candidate]) else ""

    @cached_property
    def _new_by_program(self) -> dict[str, str]:
        return {_identify_program(spec): name for name, spec in self.after.items() if self._is_arriving(name)}

    def _is_arriving(self, name: str) -> bool:
        """Check whether a service is new, or returns after it has made way for its successor."""
        service = self.state.service_table().find(name)
        if service is None:
            return True
        return name in self.proposal.specs and service.departure is not None and service.departure.phase == "stopped"

    @cached_property
    def mounted_after(self) -> set[str]:
        return {name_of(mount, self.stack) for spec in self.after.values() for mount in spec.volumes}

    @cached_property
    def backed_up_after(self) -> set[str]:
        return {backup.volume for spec in self.after.values() for backup in spec.backups}

    def owner_of(self, old: Former) -> Owner:
        return Owner(old.name, self.stack, has_volumes=old.has_volumes)

    def has_data(self, volume: str) -> bool:
        """Check whether any host is known to have this volume."""
        return bool(self.state.volume_table().copies(of_slot((volume,), 1)[0]))


def _is_related(old: ServiceSpec, new: ServiceSpec) -> bool:
    """Check whether two services with the same image do the same work, judging by equal commands or by a common mount
    point for their data."""
    targets = {mount.target.rstrip("/") for mount in written_mounts(old)}
    return old.command == new.command or any(mount.target.rstrip("/") in targets for mount in new.volumes)


def _identify_program(spec: ServiceSpec) -> str:
    """Return what a renamed service has in common with its predecessor. An upload has no name, only its ID."""
    if spec.image.startswith("sha256:"):
        return spec.image
    return name_image(spec.image)
