"""Says what a release or a rollback changes. The only values that appear are the names of images."""

from collections.abc import Iterator, Mapping

from ..tables.releases import ReleaseHistory
from ..values.releases import RESCALED, Release, Version
from ..values.removals import Definition
from .doubts import Doubt, KeptChange, Rejection
from .plans import Rollback

ALREADY_UNDONE = "The failed release has already been rolled back. This would also undo the one before."
MAX_NAMED_VARIABLES = 3
_FIELD_NAMES = {
    "env": "variables",
    "update": "update_config",
    "rollback": "rollback_config",
    "container_labels": "labels",
    "reruns": "new run",
}


def describe_fields(fields: tuple[str, ...], version: Version | Definition | None, replicas: int | None = None) -> str:
    """Describe the change of one service to a version: `image shop:2, variable LOG_LEVEL, ports`."""
    parts = [_FIELD_NAMES.get(field, field) for field in fields if not field.startswith("env.")]
    if "image" in parts and version is not None:
        parts[parts.index("image")] = _name_image(version)
    if "replicas" in parts and replicas is not None:
        parts[parts.index("replicas")] = "1 replica" if replicas == 1 else f"{replicas} replicas"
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
    counts = {name: after for name, (_, after) in release.rescaled.items()}
    changes = release.changes if release.restores is None else _name_withdrawn_runs(release.changes)
    return {name: describe_fields(fields, versions.get(name), counts.get(name)) for name, fields in changes.items()}


def describe_rollback(rollback: Rollback) -> dict[str, str]:
    """Describe the changes of a rollback, by service."""
    definitions = {definition.name: definition for definition in rollback.command.services}
    counts = {name: definition.spec.replicas for name, definition in definitions.items()}
    changes = _name_withdrawn_runs(rollback.changes)
    return {name: describe_fields(fields, definitions.get(name), counts.get(name)) for name, fields in changes.items()}


def _name_withdrawn_runs(changes: Mapping[str, tuple[str, ...]]) -> dict[str, tuple[str, ...]]:
    """Reword the changes of a rollback, which never starts a rerun, but can take one back."""
    return {name: ("new run withdrawn",) if fields == ("reruns",) else fields for name, fields in changes.items()}


def list_remarks(rollback: Rollback) -> Iterator[str]:
    """List what a rollback does differently than its target suggests."""
    for name, release in rollback.repaired.items():
        yield f"{name} has been down since release {release}, so it returns to its last version that worked."
    for name in rollback.guarded:
        yield f"{name} keeps the passwords and allowed addresses of its domains; to change them, deploy another file."
    for name in rollback.command.stays_stopped:
        yield f"{name} stays stopped."


def list_doubts(rollback: Rollback) -> list[str]:
    """List why the user may not mean this rollback, and has to confirm it."""
    if rollback.follows_fallback:
        return [ALREADY_UNDONE, *map(_describe_doubt, rollback.doubts)]
    return [*map(_describe_doubt, rollback.doubts)]


def _describe_doubt(doubt: Doubt) -> str:
    if isinstance(doubt, Rejection):
        return _describe_rejection(doubt)
    undone = f"release {doubt.instead}" if doubt.instead else "the release before"
    return f"This would undo {undone}, which worked, because {describe_kept_change(doubt)}."


def _describe_rejection(rejection: Rejection) -> str:
    rollback, names = rejection.rollback, ", ".join(rejection.services)
    sentence = f"This would bring back what was rolled back in release {rollback.number}: {names}."
    if rollback.restores_one_service and rollback.restores:
        return f"{sentence} To keep that version, select release {rollback.restores}."
    return sentence


def describe_kept_change(kept: KeptChange) -> str:
    """Say why a release cannot be undone, and what to do instead."""
    parts = " and ".join([f"the {_name_kept(fields)} of {name}" for name, fields in kept.changes.items()])
    is_only_rescaled = all(fields == RESCALED for fields in kept.changes.values())
    advice = "use `raftyard scale`" if is_only_rescaled else "deploy the file that you want"
    return f"release {kept.release} cannot be undone: this rollback keeps {parts}; {advice} instead"


def _name_kept(fields: tuple[str, ...]) -> str:
    if "domains" in fields:
        return "passwords and allowed addresses"  # Its ports may have changed with them.
    return "number of replicas" if fields == RESCALED else describe_fields(fields, None)
