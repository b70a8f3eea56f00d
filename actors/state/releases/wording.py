"""Says what a release or a rollback changes, and which of that a user must confirm. The only values that appear are
the names of images."""

from __future__ import annotations

from collections.abc import Iterator

from ..specs.service import ServiceSpec
from ..specs.service_data import describe_data
from ..specs.texts import texts_of
from ..specs.volumes import Owner
from ..tables.releases import ReleaseHistory
from ..values.releases import REMOVED, Release, Version
from ..values.removals import Definition
from .differences import list_differences
from .plans import Rollback

ALREADY_UNDONE = "The failed release has already been rolled back. This would also undo the one before, which worked."
MAX_NAMED_VARIABLES = 3
_FIELD_NAMES = {
    "env": "variables",
    "update": "update_config",
    "rollback": "rollback_config",
    "container_labels": "labels",
}


def describe_fields(fields: tuple[str, ...], version: Version | Definition | None) -> str:
    """Describe the change of one service to a version: `image shop:2, variable LOG_LEVEL, ports`."""
    parts = [_FIELD_NAMES.get(field, field) for field in fields if not field.startswith("env.")]
    if "image" in parts and version is not None:
        parts[parts.index("image")] = _name_image(version)
    variables = [field.removeprefix("env.") for field in fields if field.startswith("env.")]
    if len(variables) > MAX_NAMED_VARIABLES:
        parts.append(f"{len(variables)} variables")
    elif variables:
        parts.append(f"{'variable' if len(variables) == 1 else 'variables'} {' '.join(variables)}")
    return ", ".join(dict.fromkeys(parts))


def _name_image(version: Version | Definition) -> str:
    """Name an image by its tag, or by the beginning of its ID if the tag says nothing."""
    name, _, digest = version.spec.image.partition("sha256:")
    tag = name.removesuffix("@").rpartition("/")[2].partition(":")[2]
    exact = digest or version.image.rpartition(":")[2]
    if exact and tag in ("", "latest"):
        return f"image {exact[:12]}"
    return f"image {name.removesuffix('@')}".strip()


def describe_release(history: ReleaseHistory, release: Release) -> dict[str, str]:
    """Describe the changes of a release, by service."""
    versions = history.versions_in(release)
    return {name: describe_fields(fields, versions.get(name)) for name, fields in release.changes.items()}


def describe_rollback(rollback: Rollback) -> dict[str, str]:
    """Describe the changes of a rollback, by service."""
    definitions = {definition.name: definition for definition in rollback.command.services}
    return {name: describe_fields(fields, definitions.get(name)) for name, fields in rollback.changes.items()}


def list_risks(history: ReleaseHistory, rollback: Rollback) -> Iterator[str]:
    """List what the world may have outgrown since an old release: its credentials, and how it treats data."""
    definitions = {definition.name: definition for definition in rollback.command.services}
    for name, fields in rollback.changes.items():
        last = history.versions[name][-1]
        if fields == REMOVED:
            if _has_data(name, last):
                yield f"{name} has data, and is removed."
            continue
        restored = definitions[name]
        if credentials := _compare_credentials(last.spec, restored.spec):
            yield f"{name} returns to earlier credentials, which may no longer be valid: {', '.join(credentials)}."
        differences = list_differences(last.spec, restored.spec, (last.image, restored.image))
        risky = [field for field in ("image", "volumes", "backups") if field in differences]
        if risky and (_has_data(name, last) or _has_data(name, restored)):
            yield f"{name} has data, which is not rolled back, and returns to its earlier {' and '.join(risky)}."


def _has_data(name: str, version: Version | Definition) -> bool:
    data = describe_data(version.spec, Owner(name, has_volumes=version.has_volumes))
    return data.outlives_replica or bool(version.spec.backups)


def _compare_credentials(before: ServiceSpec, after: ServiceSpec) -> list[str]:
    """Name the fields whose credentials differ."""
    old, new = _list_credentials(before), _list_credentials(after)
    fields = [key[0].removeprefix("env.") for key in old | new if old.get(key) != new.get(key)]
    return [*dict.fromkeys(fields)]


def _list_credentials(spec: ServiceSpec) -> dict[tuple[str, ...], list[str]]:
    in_texts = {
        text.key: [text.value[start:end] for start, end in text.places] for text in texts_of(spec) if text.places
    }
    return in_texts | {(secret.target,): [secret.content] for secret in spec.secrets}
