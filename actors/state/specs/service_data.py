"""Describes the data of a service: where its replicas keep anything that outlives them.

All code that needs to know whether a service has data uses this description. Databases are recognised by a table that
may grow, so no log entry may depend on the description. Where replicas have to run is another question, which
`volumes.py` answers.
"""

from typing import Literal

import msgspec

from .containers import Mount
from .databases.files import DatabaseFiles, find_database_files
from .placeholders import SLOT
from .service import ServiceSpec
from .volumes import Owner, has_anonymous_volumes, has_no_name, staying_mounts, written_mounts

PlaceKind = Literal["volume", "directory", "anonymous", "image"]
"""The kinds of places for data. An `anonymous` volume is declared in the spec, and an `image` volume by the image."""


class DataPlace(msgspec.Struct, frozen=True, kw_only=True):
    """A volume or directory. Only named ones have a `source`, and an image's `target` may be unknown."""

    kind: PlaceKind
    source: str = ""
    target: str = ""
    is_written: bool = True
    is_shared: bool = False
    """The user has declared that several replicas may write to it at the same time."""
    is_per_replica: bool = False
    """Whether the data belongs to a slot, so that a replica in an additional slot would start without it."""


class ServiceData(msgspec.Struct, frozen=True, kw_only=True):
    """The data of one version of a service."""

    places: tuple[DataPlace, ...] = ()
    database: DatabaseFiles | None = None
    """The files of a database that we recognise, if all replicas would use the same ones."""
    is_replicated: bool = False
    """The replicas copy data among themselves: they are a database with standbys, or the nodes of a cluster."""

    @property
    def is_written_to_disk(self) -> bool:
        """Whether replicas write to any volume or directory that outlives them."""
        return any(place.is_written for place in self.places)

    @property
    def outlives_replica(self) -> bool:
        """Whether a replica finds anything that its predecessor has written."""
        return self.is_replicated or self.is_written_to_disk


NO_DATA = ServiceData()


def describe_data(spec: ServiceSpec, owner: Owner, image_paths: tuple[str, ...] = ()) -> ServiceData:
    """Describe the data of a service. `image_paths` are where its image declares volumes, if that is known."""
    is_replicated = bool(spec.standbys) or spec.cluster is not None
    if not (spec.volumes or owner.has_volumes or is_replicated):
        return NO_DATA
    places = _list_named_places(spec)
    if has_anonymous_volumes(spec, owner):
        places += _list_anonymous_places(spec, owner, image_paths)
    database = find_database_files(spec, owner.stack)
    return ServiceData(places=tuple(places), database=database, is_replicated=is_replicated)


def _list_named_places(spec: ServiceSpec) -> list[DataPlace]:
    written = written_mounts(spec)
    per_replica = [mount for mount in staying_mounts(spec.volumes) if SLOT in mount.source]
    return [
        _describe_mount(mount, is_written=mount in written, is_per_replica=mount in per_replica)
        for mount in spec.volumes
        if mount in written or mount in per_replica
    ]


def _describe_mount(mount: Mount, *, is_written: bool, is_per_replica: bool) -> DataPlace:
    return DataPlace(
        kind="directory" if mount.type == "bind" else "volume",
        source=mount.source,
        target=mount.target,
        is_written=is_written,
        is_shared=mount.shared,
        is_per_replica=is_per_replica,
    )


def _list_anonymous_places(spec: ServiceSpec, owner: Owner, image_paths: tuple[str, ...]) -> list[DataPlace]:
    targets = [mount.target for mount in spec.volumes if has_no_name(mount)]
    places = [DataPlace(kind="anonymous", target=target, is_per_replica=True) for target in targets]
    if not owner.has_volumes:
        return places
    paths = [path for path in image_paths or ("",) if path not in targets]
    return places + [DataPlace(kind="image", target=path, is_per_replica=True) for path in paths]
