"""Ensures that a token for single stacks cannot add, change or remove anything that needs the right admin. It may leave
such parts as they are."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec.structs import replace

from ..rules import Rules
from ..specs.backups import keep_backup_additions
from ..specs.containers import SELINUX_LABELS, Mount
from ..specs.directories import normalized
from ..specs.preparation import select_required, without_preparation
from ..specs.redaction import unknown_secret, with_credentials_of, with_secrets_of
from ..specs.service import ServiceSpec, in_notation_of, in_order_of, is_same_template, is_temporary
from ..tables.services import Service
from ..values.records import Refused
from . import domain_guards
from .admin_parts import AdminPart, admin_parts
from .machine_mounts import find_controlling_path

Specs = Mapping[str, ServiceSpec]


def check_deployment(deployed: Sequence[Service], wanted: Specs, rules: int) -> None:
    """Raises Refused unless a token for their stack may replace these services by the wanted ones."""
    before = _specs(deployed)
    after = {name: _as_stored(spec, before.get(name), rules) for name, spec in wanted.items()}
    if rules >= Rules.BACKUPS_ARE_USABLE:
        before = _with_backup_additions(before, after)
    before = {name: _with_stricter_mounts(spec, after.get(name, spec)) for name, spec in before.items()}
    old, new = _parts(before), _parts(after)
    for key, (name, part) in new.items():
        if key not in old:
            is_changed = any(part.text == old_part.text for other, old_part in old if other == key[0])
            what = f"{part.text} with other settings than before" if is_changed else part.text
            raise _refused(f"{name} {what}, which needs the right admin; this token lacks it")
        if part.controls_machine and not _runs_the_same(before[name], after[name]):
            raise _not_changeable(name, part)
    if rules >= Rules.CONTAINERS_ARE_LIKE_COMPOSE:
        old = _parts({name: _without_sent_files(spec, after.get(name)) for name, spec in before.items()})
    for key, (name, part) in old.items():
        if key not in new and not part.is_reference:
            raise _not_removable(name, part, "this token lacks it, so keep that in the file")
    _check_guards(deployed, after.values())
    if rules >= Rules.NESTED_MOUNTS_NEED_ADMIN:
        _check_nested_mounts(before, after)
    if rules >= Rules.MACHINE_MOUNTS_NEED_ADMIN:
        _check_machine_mounts(before, after)


def _with_backup_additions(before: Specs, after: Specs) -> Specs:
    """Add to the deployed specs the backup settings that the deployment only fills in, so that they do not count as
    changes. Any deployment may fill in what the stored settings leave open, because that never makes a backup worse."""
    wanted = [backup for spec in after.values() for backup in spec.backups]
    if not wanted:
        return before
    return {name: replace(spec, backups=keep_backup_additions(spec.backups, wanted)) for name, spec in before.items()}


def _with_stricter_mounts(spec: ServiceSpec, wanted: ServiceSpec) -> ServiceSpec:
    """Give a deployed spec the mounts that the deployment only makes stricter, so that they do not count as changes.
    Any deployment may require that a directory exists, and make a volume with `o: bind` read-only."""
    required = {mount.target: mount for mount in select_required(wanted.volumes)}
    if not required:
        return spec
    mounts = []
    for mount in spec.volumes:
        new = required.get(mount.target)
        mounts.append(new if new is not None and _gains_no_access(mount, new) else mount)
    return replace(spec, volumes=tuple(mounts))


def _gains_no_access(old: Mount, new: Mount) -> bool:
    new_options = set(new.options.split(",")).difference(old.options.split(","))
    if old.denies_writes and not new_options.isdisjoint(SELINUX_LABELS):
        return False  # A label would change files that the stack may only read.
    old, plain = without_preparation(old), without_preparation(new)
    if plain == old:
        return True
    return new.as_volume and plain in (replace(old, read_only=True), replace(old, options="ro"))


def check_new_image(deployed: Specs, name: str) -> None:
    """Raises Refused unless a token for their stack may give another image to one of these services."""
    before = {other: spec for other, spec in deployed.items() if not is_temporary(spec)}
    if name not in before:
        return
    for part in admin_parts(before[name], before):
        if part.controls_machine:
            raise _not_changeable(name, part)
    after = {name: replace(before[name], image=f"{before[name].image}-new")}
    _check_nested_mounts(before, after)
    _check_machine_mounts(before, after)


def _check_machine_mounts(before: Specs, after: Specs) -> None:
    for name, spec in before.items():
        path = next(filter(None, map(find_controlling_path, spec.volumes)), "")
        if path and name in after and not _runs_the_same(spec, after[name]):
            raise _refused(
                f"{name} mounts {path}, which gives control of the machine, so changing its replicas needs the right "
                "admin; this token lacks it"
            )


def _without_sent_files(spec: ServiceSpec, wanted: ServiceSpec | None) -> ServiceSpec:
    """Return the spec without the read-only mounts of host files that the wanted spec replaces with configs. That is
    how a token delivers edited versions of these files."""
    sent = {config.target for config in wanted.configs} if wanted is not None else set()
    files = [mount for mount in spec.volumes if mount.type == "bind" and mount.read_only and mount.target in sent]
    return replace(spec, volumes=tuple([mount for mount in spec.volumes if mount not in files]))


def _check_nested_mounts(before: Specs, after: Specs) -> None:
    """Raise Refused if the deployment changes a service that could replace the source of another mount with a symbolic
    link. Hosts check for such links, but a program could create one between that check and the mount."""
    binds = [mount for spec in before.values() for mount in spec.volumes if mount.type == "bind"]
    sources = sorted({normalized(mount.source) for mount in binds})
    for name, spec in before.items():
        source = _replaceable_source(spec, sources)
        if source and name in after and not _runs_the_same(spec, after[name]):
            raise _refused(
                f"{name} could replace the mounted path {source} by a link, so changing its replicas needs the right "
                "admin; this token lacks it"
            )


def _replaceable_source(spec: ServiceSpec, sources: Sequence[str]) -> str:
    """Find a source inside a directory that the service may write. A container cannot rename its own mount points."""
    targets = {normalized(mount.target) for mount in spec.volumes}
    for mount in spec.volumes:
        if mount.type == "bind" and not mount.read_only:
            outer = f"{normalized(mount.source)}/"
            for inner in [source.removeprefix(outer) for source in sources if source.startswith(outer)]:
                if "/" in inner or normalized(f"{mount.target}/{inner}") not in targets:
                    return outer + inner
    return ""


def check_removal(deployed: Sequence[Service], leaving: Collection[str]) -> None:
    """Raise Refused unless the stack's token may remove the services that are `leaving`."""
    for name, part in _parts(_specs(deployed)).values():
        if name in leaving and not part.is_reference:
            raise _not_removable(name, part, "this token lacks it")
    _check_guards(deployed, [service.spec for service in deployed if service.name not in leaving])


def _check_guards(deployed: Iterable[Service], remaining: Iterable[ServiceSpec]) -> None:
    kept = {digest for spec in remaining for digest in domain_guards.guards_of(spec)}
    for digest, (name, domain) in domain_guards.of_administrators(deployed).items():
        if digest not in kept:
            what = f"an administrator has restricted who may visit {domain.name}{domain.path} of {name}"
            raise _refused(f"{what}, and changing that needs the right admin; this token lacks it")


def _specs(services: Iterable[Service]) -> Specs:
    return {service.name: service.spec for service in services if not is_temporary(service.spec)}


def _as_stored(spec: ServiceSpec, before: ServiceSpec | None, rules: int) -> ServiceSpec:
    """Complete a spec with the values that it hides, and give it the notation of the deployed spec."""
    if before is None or unknown_secret(spec, before):
        return spec
    spec = with_credentials_of(with_secrets_of(spec, before), before, rules)
    return in_notation_of(in_order_of(spec, before), before)


def _runs_the_same(first: ServiceSpec, other: ServiceSpec) -> bool:
    return is_same_template(first, replace(other, force_update=first.force_update))


def _parts(specs: Specs) -> dict[tuple[str, AdminPart], tuple[str, AdminPart]]:
    """Collect the admin parts of these specs, each with the name of its service. The key also includes the service,
    except for backups: they belong to a volume, whichever service has their settings, unless they run a command in that
    service."""
    parts = [(name, part) for name, spec in specs.items() for part in admin_parts(spec, specs)]
    return {("" if part.is_of_stack else name, part): (name, part) for name, part in parts}


def _not_changeable(name: str, part: AdminPart) -> Refused:
    return _refused(f"{name} {part.text}, so changing its replicas needs the right admin; this token lacks it")


def _not_removable(name: str, part: AdminPart, advice: str) -> Refused:
    return _refused(f"{name} {part.text}, and removing that needs the right admin; {advice}")


def _refused(reason: str) -> Refused:
    return Refused("no-right", reason)
