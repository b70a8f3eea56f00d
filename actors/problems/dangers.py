"""Lists what a deployment, scaling, or the choice of a volume's copy, would destroy or expose."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from itertools import chain, islice

from msgspec.structs import replace

from ..responses import Danger, VolumeSummary
from ..scheduling.preview.plan_requests import CallPlanRequest, ServicePlanRequest, StackPlanRequest
from ..state.machine import ClusterState
from ..state.specs.containers import Mount
from ..state.specs.database_images import name_image
from ..state.specs.directories import is_directory
from ..state.specs.domains import find_route, wildcard_of
from ..state.specs.kept_settings import keep_stack_settings
from ..state.specs.service import Domain, ServiceSpec, has_docker_networks, is_temporary
from ..state.specs.taken_over import why_needs_our_networks
from ..state.specs.ties import tie_of
from ..state.specs.volumes import (
    anonymous,
    has_no_name,
    is_on_one_engine,
    name_of,
    of_slot,
    staying_mounts,
    written_mounts,
)
from ..state.values.records import CallRecord, ServiceRecord
from .networking.wider_access import AccessComparison, list_edited_networks
from .second_writers import list_second_writers
from .words import some, span

MAX_DANGERS = 100
_USUAL_RANGE = "10.64.0.0/10"
_GUARDS = {"password": "password", "allow": "list of allowed addresses"}

Effect = tuple[str, str]
"""The kind of a danger, and its sentence."""


def list_dangers(state: ClusterState, deployment: StackPlanRequest) -> list[Danger]:
    """Compare a stack with what a deployment would make of it. The list is empty for an ordinary release."""
    stack = state.stack(deployment.name)
    if stack is None:
        return [*islice(_compare_networking(state, deployment), MAX_DANGERS)]
    before = {record.name: record for record in stack.services if not is_temporary(record.spec)}
    comparison = _Comparison(state, before, deployment)
    losses = (
        Danger(kind=kind, service=name, sentence=sentence)
        for name, record in before.items()
        for kind, sentence in dict.fromkeys(comparison.list_effects(record))
    )
    kept = {name: before[name].spec for name in deployment.keeps if name in before}
    specs = kept | dict(deployment.services)
    dangers = chain(losses, _compare_writers(deployment.name, before, specs, frozenset(deployment.keeps_replicas)))
    dangers = chain(dangers, _compare_networking(state, deployment))
    listed = [*islice(dangers, MAX_DANGERS)]
    if omitted := sum(1 for _ in dangers):
        listed.append(Danger(kind="more", service="", sentence=f"And {omitted:,} more."))
    return listed


def _compare_networking(state: ClusterState, deployment: StackPlanRequest) -> Iterator[Danger]:
    """A stack that returns after `down` is compared with what it was."""
    stack, specs = deployment.name, dict(deployment.services)
    known = state.recall_stack(stack).before_deploying(specs)
    stored = keep_stack_settings(known, specs, deployment.keeps_replicas)
    if any(map(has_docker_networks, known.services.values())) and not any(map(has_docker_networks, stored.values())):
        why = why_needs_our_networks(specs) or "they end at one host"
        sentence = (
            f"All services of {deployment.name} restart once to leave Docker's networks, because {why}. Their data "
            "stays, but their addresses change, so rules that trust Docker's range, 172.16.0.0/12, stop matching."
        )
        yield Danger(kind="networks-replaced", service="", sentence=sentence)
    else:
        yield from list_edited_networks(stack, known.services, stored)
    before = known.services or known.removed
    yield from AccessComparison(stack, before, stored, _find_our_range(state), deployment.mounted_ranges).list_dangers()


def _find_our_range(state: ClusterState) -> str:
    return state.hosts.networks.range or _USUAL_RANGE


def list_service_dangers(state: ClusterState, change: ServicePlanRequest) -> list[Danger]:
    """List the settings that a single service would not keep, and the data to which it adds a second writer."""
    record = state.service(change.name)
    effects = () if record is None else _compare_kept_settings(state, record, change.spec, change.keeps_replicas)
    dangers = [Danger(kind=kind, service=change.name, sentence=sentence) for kind, sentence in effects]
    stack = "" if record is None else record.stack
    if change.spec.ports:
        old = {change.name: record.spec} if record else {}
        if stack:  # Another of its services may be the one that trusts the visitors.
            old |= state.recall_stack(stack).services
        new = old | {change.name: state.predict_spec(change.name, change.spec, keeps_replicas=change.keeps_replicas)}
        dangers += AccessComparison(stack, old, new, _find_our_range(state)).list_dangers()
    if written_mounts(change.spec):
        services = [service for service in state.service_table() if service.stack == stack and service.spec.volumes]
        before = {service.name: service.record() for service in services}
        specs = {service.name: service.spec for service in services} | {change.name: change.spec}
        dangers += _compare_writers(stack, before, specs, [change.name] if change.keeps_replicas else [])
    return dangers


def list_call_dangers(state: ClusterState, call: CallPlanRequest) -> list[Danger]:
    """List the dangers of a service call, which can scale existing services."""
    dangers = []
    for request in call.services:
        record = state.service(request.name)
        if record is not None and record.spec.volumes:
            scaled = ServicePlanRequest(name=request.name, spec=replace(record.spec, replicas=request.replicas))
            dangers += list_service_dangers(state, scaled)
    return dangers


def list_stored_call_dangers(state: ClusterState, call: CallRecord) -> list[Danger]:
    """List the data that a service call leaves with several writers. The number before a call is not stored."""
    if call.executed_index is None:
        return list_call_dangers(state, CallPlanRequest(services=call.services))
    dangers: list[Danger] = []
    for request in call.services:
        service = state.service_table().find(request.name)
        if service is not None and service.spec.volumes and service.spec.replicas == request.replicas:
            single = replace(service.spec, replicas=1)
            dangers += list_second_writers(service.stack, {service.name: single}, {service.name: service.spec})
    return dangers


def _compare_writers(
    stack: str, before: Mapping[str, ServiceRecord], specs: Mapping[str, ServiceSpec], uncounted: Container[str]
) -> Iterator[Danger]:
    """The `uncounted` services keep their number of replicas, whatever their new specs say."""
    old = {name: record.spec for name, record in before.items()}
    new = dict(specs)
    for name in old:
        if name in uncounted and name in new:
            new[name] = replace(new[name], replicas=old[name].replicas)
    return list_second_writers(stack, old, new)


def list_choice_dangers(volume: VolumeSummary, node: str) -> list[Danger]:
    """List what is lost if replicas continue with the data that a node has of a volume. The list is empty if that is
    the current data, or if nobody knows which copy is."""
    kind, sentence = _describe_choice(volume, node)
    return [Danger(kind=kind, service=next(iter(volume["services"]), ""), sentence=sentence)] if kind else []


def _describe_choice(volume: VolumeSummary, node: str) -> Effect:
    name, pool = volume["name"], volume.get("pool")
    targets = {} if pool is None else {copy["node"]: copy["age_s"] for copy in pool["copies"] if copy["exists"]}
    if pool is not None and node in targets:
        age = "" if (age_s := targets[node]) is None else f" is {span(age_s)} old, and"
        return "other-data", f"The copy of {pool['stack']} on {node}{age} may lack the last writes to all its volumes."
    chosen = next((copy for copy in volume["copies"] if node in copy["nodes"] and not copy.get("is_missing")), None)
    now = f"The data of {name} is {volume['where']}"
    copied = f" Its stack is copied to {some([*targets])}." if targets else ""
    if chosen is None and is_directory(name):
        return "starts-empty", f"{now}, and {node} has none that Raftyard knows of, so it may start empty.{copied}"
    if chosen is None:
        return "starts-empty", f"{now}, and {node} has none of it, so it starts empty.{copied}"
    if chosen["data"] in ("other", "old") and not chosen.get("is_standby"):
        return "other-data", f"{now}, and {node} has other data, which may be older.{copied}"
    if volume.get("has_standbys"):
        advice = "If you can, wait until one of them is back."
        return "other-data", f"The other hosts with {name} may have commits that {node} lacks. {advice}"
    return "", ""


def _compare_kept_settings(
    state: ClusterState, service: ServiceRecord, spec: ServiceSpec, keeps_replicas: bool
) -> Iterator[Effect]:
    name, before = service.name, service.spec
    spec = state.predict_spec(name, spec, keeps_replicas=keeps_replicas)
    old, new = tie_of(before), tie_of(spec)
    if old and set(old).isdisjoint(new):
        where = f"it moves to {some(new, 'node')}" if new else "it can move to another host"
        lost = "without the files and permissions that it has there"
        yield "tie-removed", f"{name} is no longer tied to {some(old, 'node')}: {where}, {lost}."


class _Comparison:
    """The stack after the deployment, indexed by what its current services have."""

    def __init__(self, state: ClusterState, before: Mapping[str, ServiceRecord], deployment: StackPlanRequest) -> None:
        self._state, self._stack = state, deployment.name
        self._specs = {name: before[name].spec for name in deployment.keeps if name in before}
        self._specs |= deployment.services
        self._uncounted = frozenset(deployment.keeps_replicas)
        self._new_by_image = {_identify_program(spec): name for name, spec in deployment.services if name not in before}
        self._mounted = {name_of(mount, self._stack) for spec in self._specs.values() for mount in spec.volumes}
        self._backed_up = {backup.volume for spec in self._specs.values() for backup in spec.backups}
        self._routes: dict[str, list[Domain]] = {}
        for spec in self._specs.values():
            for route in spec.domains:
                self._routes.setdefault(route.name, []).append(route)

    def list_effects(self, service: ServiceRecord) -> Iterator[Effect]:
        """List what a current service loses. If it is removed, a new service with its image counts as its successor."""
        if service.spec.pre_start_of:
            return  # It has nothing of its own to lose.
        successor = service.name
        if service.name not in self._specs:
            yield "service-removed", f"The service {service.name} is removed."
            successor = self._new_by_image.get(_identify_program(service.spec), "") if service.spec.image else ""
            if successor and not _is_related(service.spec, self._specs[successor]):
                successor = ""
        mounts = {mount.target.rstrip("/"): mount for mount in self._specs[successor].volumes} if successor else {}
        # A database whose data is outside its volume takes it along, because its members copy each other.
        database = self._state.database_table().get(service.name)
        corrected = mounts.get(database.data_mount) if database is not None and successor == service.name else None
        for mount in written_mounts(service.spec):
            yield from self._compare_mount(service, mount, successor, corrected or mounts.get(mount.target.rstrip("/")))
        if not service.spec.is_job and corrected is None:
            yield from self._compare_anonymous_volumes(service, successor, mounts)
        if successor == service.name:
            yield from self._compare_copies(service)
            spec = self._specs[successor]
            yield from _compare_kept_settings(self._state, service, spec, successor in self._uncounted)
        for route in service.spec.domains:
            yield from self._compare_route(route, service, self._specs[successor].domains if successor else ())

    def _compare_mount(self, service: ServiceRecord, old: Mount, successor: str, new: Mount | None) -> Iterator[Effect]:
        volume = name_of(old, self._stack)
        if volume not in self._mounted:
            yield "data-left", f"The data in {self._describe(old)} is left behind: the stack no longer uses it."
        elif old.source not in self._backed_up and any(backup.volume == old.source for backup in service.spec.backups):
            yield "backups-removed", f"The backups of {self._describe(old)} stop."
        if successor and (new is None or name_of(new, self._stack) != volume):
            yield self._describe_start(successor, old.target, self._describe(old), new)

    def _compare_copies(self, service: ServiceRecord) -> Iterator[Effect]:
        """Volumes enter and leave a pool while their replicas are stopped."""
        name, spec, pool = service.name, self._specs[service.name], self._state.volume_table().pools.get(self._stack)
        inside = () if pool is None else pool.volumes
        volumes = [name_of(mount, self._stack) for mount in staying_mounts(spec.volumes)]
        if spec.copies > 1 and (entering := [one for one in volumes if one not in inside and self._has_data(one)]):
            data = f"the data of {some(entering, 'volume')}"
            yield "replicas-stop", f"{name} stops while {data} is moved into the stack's pool, which is on one host."
        leaving = [volume for volume in volumes if volume in inside]
        if leaving and (spec.standbys or all(other.copies == 1 for other in self._specs.values())):
            stops = f"{name} stops while that data is moved out of the stack's pool"
            yield "copies-removed", f"The copies of {some(leaving, 'volume')} are deleted, and {stops}."

    def _compare_anonymous_volumes(
        self, service: ServiceRecord, successor: str, mounts: Mapping[str, Mount]
    ) -> Iterator[Effect]:
        name, targets = service.name, [mount.target for mount in service.spec.volumes if has_no_name(mount)]
        if successor != name:
            if targets or service.has_volumes:
                yield "data-left", f"The data in the anonymous volumes of {name} is deleted after seven days."
                if successor and not self._has_data(anonymous(successor)):
                    yield "starts-empty", f"{successor} starts empty, without the anonymous volumes of {name}."
            return
        for target in targets:
            new = mounts.get(target.rstrip("/"))
            if new is None or not has_no_name(new):
                yield self._describe_start(name, target, "its anonymous volume", new)
        known = {mount.target.rstrip("/") for mount in service.spec.volumes}
        for new in written_mounts(self._specs[name]) if service.has_volumes else ():
            target = new.target.rstrip("/")
            if target in known:
                continue
            if target in service.volume_paths:
                yield self._describe_start(name, target, "its anonymous volume", new)
            elif not service.volume_paths:  # Hosts with older versions do not report them.
                hides = f"if its image declares a volume there, {self._describe(new)} hides that data"
                yield "starts-empty", f"{name} may start empty at {new.target}: {hides}."

    def _describe_start(self, service: str, target: str, old: str, new: Mount | None) -> Effect:
        """Say what a service finds where its data was."""
        if new is None or not new.source:
            return "starts-empty", f"{service} starts empty at {target}: {old} is no longer mounted there."
        replaces = f"{self._describe(new)} replaces {old}"
        if new.external or self._has_data(name_of(new, self._stack)):
            return "other-data", f"{service} continues with other data at {target}: {replaces}."
        starts = "starts" if new.type == "volume" and is_on_one_engine(new) else "may start"
        return "starts-empty", f"{service} {starts} empty at {target}: {replaces}."

    def _compare_route(self, old: Domain, service: ServiceRecord, routes: Sequence[Domain]) -> Iterator[Effect]:
        """Check what serves an address from now on. If nothing does, the new `routes` of the service replace it."""
        candidates = [*self._routes.get(old.name, ()), *self._routes.get(wildcard_of(old.name), ())]
        address, serving = f"{old.name}{old.path}", find_route(candidates, old.name, old.path)
        if serving is None or (serving.name, serving.path) != (old.name, old.path):
            yield "domain-removed", f"The domain {address} of {service.name} is removed."
        for field, guard in _GUARDS.items():
            if not getattr(old, field):
                continue
            if serving is not None and not serving.redirect:
                if not getattr(serving, field):
                    yield "guard-removed", f"{address} loses its {guard}."
                elif serving.match == "exact" != old.match:
                    yield "guard-removed", f"The paths below {address} lose their {guard}."
            elif not any(getattr(route, field) for route in routes):
                for route in routes:
                    if not route.redirect and route not in service.spec.domains:
                        yield "guard-removed", f"{route.name}{route.path} lacks the {guard} that {address} had."

    def _has_data(self, volume: str) -> bool:
        return bool(self._state.volume_table().copies(of_slot((volume,), 1)[0]))

    def _describe(self, mount: Mount) -> str:
        return f"the {'directory' if mount.type == 'bind' else 'volume'} {name_of(mount, self._stack)}"


def _is_related(old: ServiceSpec, new: ServiceSpec) -> bool:
    """Check whether two services with the same image do the same: by their commands, or by a place of their data."""
    targets = {mount.target.rstrip("/") for mount in written_mounts(old)}
    return old.command == new.command or any(mount.target.rstrip("/") in targets for mount in new.volumes)


def _identify_program(spec: ServiceSpec) -> str:
    """Return what a renamed service has in common with its predecessor. An upload has no name, only its ID."""
    if spec.image.startswith("sha256:"):
        return spec.image
    return name_image(spec.image)
