"""A Compose project on its hosts, reduced to what decides a rehearsal. No secret remains, so scenarios can be saved."""

from collections.abc import Iterable, Mapping, Sequence
from copy import deepcopy
from pathlib import PurePosixPath
from typing import Any

import msgspec

from ..parsing.compose.document import read_stack
from ..parsing.compose.extensions import OURS
from ..runtimes.simulated.images import DECLARES_VOLUME
from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import staying_mounts
from .hosts import ConstraintSolver, RehearsedHost, write_constraint
from .known_images import (
    find_declared_volume,
    is_cache,
    is_infrastructure,
    is_store,
    saves_nothing,
    stays_empty,
)
from .one_offs import is_one_off

START_S, JOB_S = 3.0, 1.0
"""How long a replica needs until it answers, and how long a job runs, unless something else is known."""
REPLACE_AFTER_S = 10.0
"""The default grace period of real hosts."""
REMOTE_REPOSITORY = "sftp:backup@example.com:/backups"
UNKNOWN_PATH = "/image-volume"
"""A placeholder for the path of a volume that only the real cluster knows about."""
_WITHOUT_EFFECT = ("build", "command", "entrypoint", "environment", "secrets", "configs", "post_start", "pre_stop")
_OURS_WITHOUT_EFFECT = ("command", "entrypoint", "env", "secrets", "configs", "runtime")

Document = dict[str, Any]


class Surroundings(msgspec.Struct, frozen=True, kw_only=True):
    """The facts that the Compose file does not contain. Services are identified by their names in the cluster, and
    hosts by their numbers."""

    hosts: tuple[RehearsedHost, ...]
    is_copied: bool = False
    """Whether the hosts were copied from a real cluster."""
    places: dict[str, tuple[int, ...]] = {}
    """Where the replicas of services run. Of a database with standbys, only the primary counts."""
    ties: dict[str, tuple[int, ...]] = {}
    """The hosts whose files or permissions services use."""
    start_times_s: dict[str, float] = {}
    with_image_volumes: frozenset[str] = frozenset()
    """The services whose images are known to declare volumes."""
    read_volumes: dict[str, tuple[str, ...]] = {}
    """The paths of the volumes that images declare, for the services whose images have been read."""
    replicas: dict[str, int] = {}
    """The numbers of replicas of the services that the real cluster has."""
    paths: dict[str, str] = {}
    """The relative paths of the project, by the sources that their mounts have in the simulation."""
    settings: frozenset[str] = frozenset()
    """The sources that contain settings or source code, and no data."""
    sendable: frozenset[str] = frozenset()
    """The sources that are only read or contain settings, and that `--send` accepts."""
    replace_after_s: float = REPLACE_AFTER_S


class Project(msgspec.Struct, frozen=True, kw_only=True):
    """A stack as it is simulated. `specs` has the services of the `document`, by their names in the cluster."""

    stack: str
    document: Document
    specs: dict[str, ServiceSpec]
    surroundings: Surroundings
    released: tuple[str, ...]
    """The services that a release replaces."""
    built: tuple[str, ...] = ()
    one_offs: tuple[str, ...] = ()
    """The services that are assumed to do their work once and exit, although they are no jobs."""
    volatile: tuple[str, ...] = ()
    """The caches whose commands say that they save nothing."""
    assumed_volumes: tuple[str, ...] = ()
    """The services that got an anonymous volume because of the name of their image."""
    image_volumes: dict[str, list[str]] = {}
    """In a stack with copies, the paths of the volumes that the image of a service declares."""
    assumed_hosts: dict[str, int] = {}
    """The constraints that no host is known to satisfy, with the host that is assumed to."""

    def shorten(self, name: str) -> str:
        """Return the name of a service as it is in the file."""
        return name.removeprefix(f"{self.stack}_")

    def write_path(self, source: str) -> str:
        """Return the source of a mount as it is in the file."""
        return self.surroundings.paths.get(source, source)

    def is_lasting(self, service: str) -> bool:
        """Check whether a service is meant to keep running. The others are never down."""
        return not self.specs[service].is_job and service not in self.one_offs

    def find_start_time_s(self, service: str) -> float:
        simulated = self.specs[service].simulate
        return simulated.start_s if self.is_lasting(service) else simulated.run_s or 0.0


def prepare_project(
    stack: str, document: Document, surroundings: Surroundings, released: Sequence[str] = ()
) -> Project:
    """Create the project for a rehearsal from a document as the server would receive it. If `released` is empty, the
    services that a release replaces are guessed. Raises InvalidCall."""
    document = deepcopy(document)
    for keys in filter(None, document["services"].values()):
        keys.pop("pre_start", None)  # The steps count as a part of its start time.
    given = read_stack(stack, document)
    specs, solver = dict(given.services), ConstraintSolver(surroundings.hosts, may_assume=not surroundings.is_copied)
    services: dict[str, Document] = {}
    assumed_volumes, image_volumes = [], dict[str, list[str]]()
    needed, one_offs = {other for spec in specs.values() for other in spec.depends_on}, list[str]()
    for name, spec in specs.items():
        short = name.removeprefix(f"{stack}_")
        service = services[short] = _strip_service(document["services"][short], spec)
        one_offs += [name] if is_one_off(short, service, spec, is_needed=name in needed) else []
        _set_start_time(service, spec, surroundings.start_times_s.get(name), ends=spec.is_job or name in one_offs)
        _set_hosts(service, spec, solver)
        if not surroundings.is_copied:
            _drop_devices(service, spec)
        if paths := _list_anonymous_volumes(name, spec, surroundings):
            if spec.copies > 1:  # Its file may not have anonymous volumes.
                service["image"], image_volumes[name] = f"{DECLARES_VOLUME}/{spec.image.rpartition('/')[2]}", paths
            else:
                anonymous = [{"type": "volume", "target": path} for path in paths]
                service["volumes"] = [*service.get("volumes", ()), *anonymous]
            is_known = name in surroundings.with_image_volumes or name in surroundings.read_volumes
            assumed_volumes += [] if is_known else [name]
    volumes = {name: _strip_backup(volume or {}) for name, volume in (document.get("volumes") or {}).items()}
    reduced = {"services": services, "volumes": volumes, "networks": deepcopy(document.get("networks") or {})}
    reduced[OURS] = {"like_compose": True} | (document.get(OURS) or {})  # As with `raftyard up`.
    return Project(
        stack=stack,
        document=reduced,
        specs=dict(read_stack(stack, reduced).services),
        surroundings=msgspec.structs.replace(surroundings, places=_find_places(specs, surroundings)),
        released=tuple(released or _guess_released(specs, given.built, one_offs)),
        built=tuple(given.built),
        one_offs=tuple(one_offs),
        volatile=tuple([name for name, spec in specs.items() if is_cache(spec.image) and saves_nothing(spec.command)]),
        assumed_volumes=tuple(assumed_volumes),
        image_volumes=image_volumes,
        assumed_hosts=solver.assumed,
    )


def merge_documents(document: Document, changes: Iterable[Document]) -> Document:
    """Return a copy with these changes. As in Compose, a mount replaces the one with the same target."""
    merged = deepcopy(document)
    for change in changes:
        _merge_into(merged, deepcopy(change))
    return merged


def _merge_into(document: Document, change: Mapping[str, Any]) -> None:
    for key, value in change.items():
        known = document.get(key)
        if isinstance(value, dict) and isinstance(known, dict):
            _merge_into(known, value)
        elif key == "volumes" and isinstance(known, list):
            targets = [find_target(mount) for mount in value]
            document[key] = [*[mount for mount in known if find_target(mount) not in targets], *value]
        else:
            document[key] = value


def find_target(mount: str | Document) -> str:
    """Return the path in the container of an entry in a service's `volumes`."""
    return str(PurePosixPath(mount["target"] if isinstance(mount, dict) else mount.split(":")[:2][-1]))


def _strip_service(given: Document, spec: ServiceSpec) -> Document:
    """Copy a service without the keys that only matter to its program. Processes are simulated like containers."""
    service = {key: deepcopy(value) for key, value in given.items() if key not in _WITHOUT_EFFECT and value is not None}
    service[OURS] = {key: value for key, value in service.get(OURS, {}).items() if key not in _OURS_WITHOUT_EFFECT}
    service["image"] = spec.image or "process"
    service.pop("pull_policy", None)
    if spec.healthcheck is not None and spec.healthcheck.test[1:] and "healthcheck" in service:
        service["healthcheck"]["test"] = ["CMD", "true"]
    if "volumes" in service:
        service["volumes"] = [mount if isinstance(mount, str) else _strip_backup(mount) for mount in service["volumes"]]
    return service


def _strip_backup(given: Document) -> Document:
    """Copy a volume or a mount without the credentials of its backups."""
    volume = deepcopy(given)
    if backup := (volume.get(OURS) or {}).get("backup"):
        backup.pop("environment", None)
        backup["password"] = "simulated"
        backup |= {} if backup["to"].startswith("/") else {"to": REMOTE_REPOSITORY}
        backup |= {"before": "true"} if "before" in backup else {}
    return volume


def _set_start_time(service: Document, spec: ServiceSpec, known_s: float | None, *, ends: bool) -> None:
    """Set the simulated start time of a service or, if it `ends`, its run time. A time that the user has given or a
    cluster has observed takes precedence over `simulate` in the file."""
    field, written_s, default_s = (
        ("run_s", spec.simulate.run_s, JOB_S) if ends else ("start_s", spec.simulate.start_s, START_S)
    )
    time_s = written_s or default_s if known_s is None else known_s
    service[OURS]["simulate"] = service[OURS].get("simulate", {}) | {field: time_s}


def _set_hosts(service: Document, spec: ServiceSpec, solver: ConstraintSolver) -> None:
    """Replace the constraints and the tie by one constraint that names the simulated nodes."""
    if rules := spec.placement.all_constraints:
        constraint = write_constraint(solver.select_hosts(rules))
        service[OURS]["placement"] = service[OURS].get("placement", {}) | {"constraints": [constraint]}
        service[OURS]["placement"].pop("tied_to", None)
        service[OURS]["placement"].pop("taken_over", None)


def _drop_devices(service: Document, spec: ServiceSpec) -> None:
    """Remove a service's reservations of GPUs and custom resources, because invented hosts are assumed to have whatever
    it needs."""
    if spec.reservations.gpus or spec.reservations.custom:
        service.pop("gpus", None)
        service[OURS].pop("reservations", None)
        service.get("deploy", {}).pop("resources", None)


def _list_anonymous_volumes(name: str, spec: ServiceSpec, surroundings: Surroundings) -> list[str]:
    """List the paths of the volumes that the image declares and the file does not mount."""
    targets = [PurePosixPath(mount.target) for mount in spec.volumes]
    if spec.standbys:
        return []
    if (declared := surroundings.read_volumes.get(name)) is not None:
        paths = [str(path) for path in map(PurePosixPath, declared) if path not in targets]
        return [path for path in paths if not stays_empty(spec.image, path)]
    path = find_declared_volume(spec.image) or (UNKNOWN_PATH if name in surroundings.with_image_volumes else "")
    # A mount below the usual path is meant for another version of the image. A mount above it only gets the data if
    # the program is configured for that.
    is_mounted = any(target.is_relative_to(path) for target in targets)
    if (configured := spec.env.get("PGDATA")) and not PurePosixPath(configured).is_relative_to(path):
        is_mounted |= any(map(PurePosixPath(configured).is_relative_to, targets))
    return [] if not path or is_mounted else [path]


def _find_places(specs: Mapping[str, ServiceSpec], surroundings: Surroundings) -> dict[str, tuple[int, ...]]:
    """Determine the hosts on which services start. A service that shares a volume with a tied service gets that
    service's hosts, because the tied one can only run where the volume is. Services that get more replicas are left
    out, so that the new replicas are free to go to other hosts."""
    scaled = [name for name, count in surroundings.replicas.items() if name in specs and specs[name].replicas > count]
    places = {name: hosts for name, hosts in surroundings.places.items() if name not in scaled}
    sources = {name: [mount.source for mount in staying_mounts(spec.volumes)] for name, spec in specs.items()}
    tied = {source: hosts for name, hosts in surroundings.ties.items() for source in sources.get(name, ())}
    sharing = [name for name in specs if name not in surroundings.ties]
    return {name: tied[source] for name in sharing for source in sources[name] if source in tied} | places


def _guess_released(specs: Mapping[str, ServiceSpec], built: Sequence[str], one_offs: Sequence[str]) -> list[str]:
    """Select the services that most probably contain the user's own code."""
    own_images = {specs[name].image for name in built if name in specs}
    guesses = (
        [name for name, spec in specs.items() if spec.image in own_images],
        [name for name, spec in specs.items() if not is_infrastructure(spec.image) and not spec.standbys],
        [name for name, spec in specs.items() if not is_store(spec.image) and not spec.standbys],
    )
    lasting = {name for name, spec in specs.items() if not spec.is_job and name not in one_offs}
    return next((names for names in guesses if not lasting.isdisjoint(names)), [*specs])
