"""The words for releases, in their list, in events, and in the plan of a rollback."""

from collections.abc import Mapping
from typing import Any


def group_changes(changes: Mapping[str, str], stack: str) -> list[str]:
    """Name the services with the same change together: `web, worker: image shop:2`."""
    services: dict[str, list[str]] = {}
    for name, change in sorted(changes.items()):
        services.setdefault(change, []).append(name.removeprefix(f"{stack}_"))
    return [f"{', '.join(names)}: {change}" for change, names in services.items()]


def shorten_commit(commit: str) -> str:
    digits, dash, dirty = commit.partition("-")
    return digits[:7] + dash + dirty


def describe_release_event(data: Mapping[str, Any]) -> str:
    """Make a sentence of the event of a release, which has the names of the changed fields."""

    def describe(service: str, field: str) -> str:
        if field == "image" and service in data["images"]:
            return f"image {data['images'][service]}"
        return field.replace("env.", "variable ", 1)

    changes = {name: ", ".join([describe(name, field) for field in fields]) for name, fields in data["changes"].items()}
    details = group_changes(changes, data["stack"])
    if "restores" in data:
        details.insert(0, f"rollback to {data['restores']}")
    if "commit" in data:
        details.append(f"commit {shorten_commit(data['commit'])}")
    return f"Release {data['release']} of {data['stack']}" + (f" ({'; '.join(details)})" if details else "")
