"""The volumes and specs that a major upgrade of a database needs."""

import re
from itertools import count

from msgspec.structs import replace

from ..access import owners
from ..services.temporary import spec_beside
from ..specs.containers import Mount
from ..specs.directories import contains, normalized
from ..specs.service import ServiceSpec
from ..specs.volumes import name_of, staying_mounts
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..tables.versions import pinned_image
from ..values.major_upgrades import Edition, major_version

INIT_SCRIPTS = "/docker-entrypoint-initdb.d"
MOUNT_UNTIL_17, MOUNT_SINCE_18 = "/var/lib/postgresql/data", "/var/lib/postgresql"
_SUFFIX = re.compile(r"-(?:pg\d{1,3}|upgraded)(?:-\d{1,6})?$")


def current_edition(service: Service) -> Edition:
    [mount], pinned = staying_mounts(service.spec.volumes), pinned_image(service, service.template)
    return Edition(image=service.spec.image, mount=mount, volume=name_of(mount, service.stack), pinned=pinned)


def new_edition(tables: ClusterTables, service: Service, image: str, target: str) -> Edition:
    """Return the edition for a new image, with a volume that does not exist yet. Without a `target`, the volume is
    mounted where official images expect it."""
    old, major = current_edition(service).mount, major_version(image)
    moves = major >= 18 and normalized(old.target) == MOUNT_UNTIL_17 and "PGDATA" not in service.spec.env
    target = target or (MOUNT_SINCE_18 if moves else old.target)
    taken = {holding.name for holding in owners.existing(tables)}
    taken |= {name for _, name in tables.volumes.moving.leftovers}
    stem = _SUFFIX.sub("", old.source) + (f"-pg{major}" if major else "-upgraded")
    mounts = (replace(old, source=f"{stem}-{number}" if number > 1 else stem, target=target) for number in count(1))
    mount = next(mount for mount in mounts if name_of(mount, service.stack) not in taken)
    return Edition(image=image, mount=mount, volume=name_of(mount, service.stack))


def with_edition(spec: ServiceSpec, edition: Edition) -> ServiceSpec:
    """Give a spec another image and volume. The settings for backups pass to that volume."""
    [old], new = staying_mounts(spec.volumes), edition.mount
    volumes = [new if mount == old else mount for mount in spec.volumes]
    backups = [replace(backup, volume=new.source) if backup.volume == old.source else backup for backup in spec.backups]
    return replace(spec, image=edition.image, volumes=tuple(volumes), backups=tuple(backups))


def successor_spec(service: Service, edition: Edition) -> ServiceSpec:
    """Build the spec of the successor, whose members clients cannot find. The members run no init scripts, because the
    dump contains their results. They reserve no resources, because they work in place of the old members."""
    created = replace(edition.mount, external=False, exact_name=edition.mount.external or edition.mount.exact_name)
    spec, plain = with_edition(service.spec, replace(edition, mount=created)), ServiceSpec()
    volumes = [mount for mount in spec.volumes if not _is_init_script(mount.target)]
    return replace(
        spec_beside(service.name, spec),
        mode=spec.mode,
        standbys=spec.standbys,
        entrypoint=spec.entrypoint,
        command=spec.command,
        time_limit_s=plain.time_limit_s,
        restart=plain.restart,
        reservations=plain.reservations,
        placement=plain.placement,
        volumes=(*volumes, Mount(type="tmpfs", target=INIT_SCRIPTS, options="mode=755")),
        configs=tuple([file for file in spec.configs if not _is_init_script(file.target)]),
        secrets=tuple([file for file in spec.secrets if not _is_init_script(file.target)]),
    )


def _is_init_script(path: str) -> bool:
    return contains(INIT_SCRIPTS, normalized(path))
