"""Finds programs that may not fit the data that they get: an older image, and a removed job that runs again."""

import re
from collections.abc import Iterator, Sequence

from ...responses import Danger
from ...state.specs.databases.files import find_database_files, is_database_server
from ...state.specs.databases.images import name_image
from ...state.specs.service import ServiceSpec
from ...state.specs.volumes import Owner, anonymous, has_anonymous_volumes, name_of, written_mounts
from ...state.values.releases import Version
from .sides import Sides

_VERSION_TAG = re.compile(r"(?:v|pg)?(\d{1,4}(?:\.\d{1,9}){0,4})(?:-|\Z)")
"""Matches tags such as `16`, `v1.2.3` or `16.4-alpine`. A longer first number is a date, or the ID of a commit."""


def list_program_dangers(sides: Sides) -> Iterator[Danger]:
    for name, spec in sides.proposal.specs.items():
        if spec.is_job and name not in sides.before and _is_returning_job(sides, name, spec):
            runs = "on its schedule" if spec.is_cron else "on the present data"
            yield Danger(kind="job-returns", service=name, sentence=f"The removed job {name} runs again, {runs}.")
        if newer := _find_newer_writer(sides, name, spec):
            yield _describe_older_image(name, spec, newer.spec)


def _is_returning_job(sides: Sides, name: str, spec: ServiceSpec) -> bool:
    past = sides.past
    if not sides.proposal.is_rollback:
        # Whoever deploys the same file again after `down` expects its jobs to run.
        return not past.is_in_newest_release(name) and bool(past.list_versions(name))
    if sides.proposal.action == "undo" and spec.is_cron:
        return False  # It was on its schedule until a moment ago.
    is_meant_to_repeat = spec.is_cron or bool(spec.pre_start_of)
    undoes_removal = not sides.before or sides.proposal.service in (name, spec.pre_start_of or name)
    return not (is_meant_to_repeat and undoes_removal and past.is_in_newest_release(name))


def _find_newer_writer(sides: Sides, name: str, spec: ServiceSpec) -> Version | None:
    """Find a version with a newer image that has used the service's data since the proposed image last used it."""
    proposal, old = sides.proposal, sides.before.get(name)
    if not spec.image:
        return None
    service = sides.state.service_table().find(name)
    # Another image may have opened the data of a service that is leaving its stack, or that gets other volumes.
    continues = service is not None and service.departure is None and service.spec.volumes == spec.volumes
    if old is not None and continues and not proposal.is_rollback and _name_build(old.spec) == _name_build(spec):
        return None
    # A service that returns may find its anonymous volumes again.
    has_volumes = old is None or old.has_volumes
    wanted = Version(id=0, release=0, spec=spec, image=proposal.images.get(name, ""), has_volumes=has_volumes)
    volumes = _list_volumes(sides, name, wanted)
    if old is None:
        volumes = {volume for volume in volumes if sides.has_data(volume)}
    if not volumes:
        return None
    versions = sides.past.list_versions(name)
    if continues and versions and _is_same_image(versions[-1], wanted):
        return None
    for writer, version in reversed(_list_writers(sides, name, spec)):
        if volumes.isdisjoint(_list_volumes(sides, writer, version)):
            continue
        if _is_same_image(version, wanted):
            return None
        if _is_older(wanted, version, versions if writer == name else (), is_rollback=proposal.is_rollback):
            return version
    return None


def _list_writers(sides: Sides, name: str, spec: ServiceSpec) -> list[tuple[str, Version]]:
    """List the started versions of a service, oldest first, including the versions of services that may be the same one
    under another name."""
    writers = [(name, version) for version in sides.past.list_started(name)]
    for other in sides.past.list_names():
        if other in sides.after:
            continue
        is_replaced = name not in sides.before and other in sides.proposal.removes
        started = sides.past.list_started(other)
        if is_replaced or any(name_image(version.spec.image) == name_image(spec.image) for version in started):
            writers += [(other, version) for version in started]
    return sorted(writers, key=lambda writer: writer[1].release)


def _list_volumes(sides: Sides, name: str, version: Version) -> set[str]:
    """List the volumes and directories to which a version writes."""
    volumes = {name_of(mount, sides.stack) for mount in written_mounts(version.spec)}
    old = sides.before.get(name)
    # An image's volumes are only reported once it has been pulled, which may be after its version was recorded.
    has_volumes = version.has_volumes or (old is not None and old.has_volumes)
    if not version.spec.is_job and has_anonymous_volumes(version.spec, Owner(name, has_volumes=has_volumes)):
        volumes.add(anonymous(name))
    return volumes


def _is_older(wanted: Version, other: Version, versions: Sequence[Version], *, is_rollback: bool) -> bool:
    """Compare two images by the numbers in their tags, or else by which of them the service has had first."""
    if name_image(wanted.spec.image) == name_image(other.spec.image):
        for own, others in zip(_read_numbers(wanted.spec), _read_numbers(other.spec), strict=False):
            if own != others:
                return own < others
    is_moving_tag = _read_tag(wanted.spec) in ("", "latest") and not wanted.spec.force_update
    if is_moving_tag and not is_rollback:
        return False  # It may mean any image by now.
    for version in versions:
        if _is_same_image(version, wanted):
            return True
        if _is_same_image(version, other):
            # A rollback can also undo an earlier one, and so go forward.
            return is_rollback and not any(_is_same_image(later, wanted) for later in versions)
    return is_rollback


def _is_same_image(first: Version, second: Version) -> bool:
    if first.image and second.image:
        return first.image == second.image
    return _name_build(first.spec) == _name_build(second.spec)


def _name_build(spec: ServiceSpec) -> tuple[str, int]:
    """Return what identifies a build. All builds of a service have the same image name, and differ in
    `force_update`."""
    return spec.image, spec.force_update


def _read_tag(spec: ServiceSpec) -> str:
    return spec.image.partition("@")[0].rpartition("/")[2].partition(":")[2]


def _read_numbers(spec: ServiceSpec) -> list[int]:
    found = _VERSION_TAG.match(_read_tag(spec))
    return [int(number) for number in found[1].split(".")] if found else []


def _describe_older_image(name: str, spec: ServiceSpec, newer: ServiceSpec) -> Danger:
    has_names = spec.image != newer.image and "sha256:" not in spec.image + newer.image
    images = f" ({spec.image} after {newer.image})" if has_names else ""
    sentence = (
        f"{name} gets an older image than the one that has used its data{images}. "
        "It may fail to read that data, or damage it."
    )
    kind = "older-database" if _is_database(spec) or _is_database(newer) else "older-program"
    return Danger(kind=kind, service=name, sentence=sentence)


def _is_database(spec: ServiceSpec) -> bool:
    return bool(spec.standbys) or is_database_server(spec) or find_database_files(spec) is not None
