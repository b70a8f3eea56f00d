"""The settings `backup` and `on_loss` of volumes and directories, which become part of a service that mounts them."""

from collections.abc import Mapping
from typing import Any

from ..errors import InvalidCall
from .mounts import Shared
from .notes import Draft, Notes
from .values import boolean, command, kind_of, pairs, seconds, text, whole

KEYS = ("backup", "on_loss")
_BACKUP = (
    *("to", "password", "environment", "schedule", "time_zone", "keep"),
    *("before", "before_timeout", "service", "pause", "before_release"),
)
_KEEP = ("last", "hourly", "daily", "weekly", "monthly", "yearly")
EMPTY_PASSWORD = "<empty>"
"""A placeholder for a password whose variable is not set. Only the server knows whether it has a stored password to use
instead."""
RESTORE_AFTER_S = 600.0
"""With `on_loss: restore`, how long the host with the data has to be down before a backup is restored. This is longer
than a restart takes."""


def read_backups(drafts: Mapping[str, Draft], shared: Shared, notes: Notes) -> None:
    """Add the backups of each volume to one of the services that mount it."""
    found: dict[str, list[dict[str, Any]]] = {}
    for path, source, ours in _settings(shared):
        users = [user for user, draft in drafts.items() if _mounts(draft, source)]
        if not users:
            notes.ignore(f"{path}.backup", "no service mounts this volume")
            continue
        given = notes.keys(ours.get("backup"), f"{path}.backup", _BACKUP)
        if not given:
            hint = "add backup: {to: ..., password: ..., schedule: ...}"
            raise InvalidCall(f"{path}.on_loss", "there is nothing to restore without backups", hint)
        user = _user(given, users, f"{path}.backup")
        backup = {"volume": source} | _backup(given, f"{path}.backup", notes)
        if ours.get("on_loss"):
            backup["restore_after_s"] = _restore_after_s(ours["on_loss"], f"{path}.on_loss", notes)
        backups = found.setdefault(user, [])
        backups.append(backup)
        drafts[user].put("backups", "volumes", backups)
        drafts[user].place(f"$.backups[{len(backups) - 1}]", f"{path}.backup")


def _settings(shared: Shared) -> list[tuple[str, str, Mapping[str, Any]]]:
    """List the volumes and directories with backups: for each, its place in the document, the `source` of its mounts,
    and its `x-raftyard`."""
    found = [settings for settings in shared.mount_settings if _has_backups(settings[2])]
    for name in shared.names("volumes"):
        ours = shared.definition("volumes", name).get("x-raftyard")
        if isinstance(ours, Mapping) and _has_backups(ours):
            found.append((f"$.volumes.{name}.x-raftyard", shared.source(name), ours))
    first: dict[str, tuple[str, str, Mapping[str, Any]]] = {}
    for path, source, ours in found:
        other, _, earlier = first.setdefault(source, (path, source, ours))
        if any(earlier.get(key) != ours.get(key) for key in KEYS):
            raise InvalidCall(path, f"{other} has other settings for the backups of {source[:100]}", "keep one of them")
    return list(first.values())


def _has_backups(ours: Mapping[str, Any]) -> bool:
    return any(ours.get(key) for key in KEYS)


def _mounts(draft: Draft, source: str) -> bool:
    """Check whether a service mounts this source. A directory only counts if the service can write to it, because
    services that only read it need not run on its host."""
    mounts = [mount for mount in draft.get("volumes") or [] if mount.get("source") == source]
    return any(mount.get("type") != "bind" or not mount.get("read_only") for mount in mounts)


def _user(given: Mapping[str, Any], users: list[str], path: str) -> str:
    """Choose the service in which commands run before the copy."""
    if given.get("service") is not None:
        service = text(given["service"], f"{path}.service")
        if service not in users:
            hint = f"use {' or '.join(users)}"
            raise InvalidCall(f"{path}.service", f"{service[:100]} does not mount this volume", hint)
        return service
    if given.get("before") and len(users) > 1:
        message = f"{' and '.join(users)} mount this volume"
        raise InvalidCall(f"{path}.before", message, f"add the one that runs the command: service: {users[0]}")
    return min(users)


def _backup(given: Mapping[str, Any], path: str, notes: Notes) -> dict[str, Any]:
    backup: dict[str, Any] = {"to": text(given.get("to") or "", f"{path}.to")}
    for key in ("password", "schedule", "time_zone"):
        if given.get(key):
            backup[key] = text(given[key], f"{path}.{key}")
    if "password" in given and not given["password"]:
        backup["password"] = EMPTY_PASSWORD
    keep = notes.keys(given.get("keep"), f"{path}.keep", _KEEP)
    if keep:
        backup["keep"] = {key: whole(value, f"{path}.keep.{key}") for key, value in keep.items()}
    if given.get("before"):
        backup["before"] = command(given["before"], f"{path}.before")
    if given.get("before_timeout"):
        backup["before_timeout_s"] = seconds(given["before_timeout"], f"{path}.before_timeout")
    if given.get("pause") not in (None, ""):
        backup["pause"] = boolean(given["pause"], f"{path}.pause")
    if given.get("before_release") is not None:
        backup |= _before_release(given["before_release"], f"{path}.before_release")
    if given.get("environment"):
        backup["env"] = pairs(given["environment"], f"{path}.environment", "AWS_ACCESS_KEY_ID=...")
    return backup


def _before_release(given: object, path: str) -> dict[str, bool]:
    if given == "required":
        return {"required_for_release": True}
    try:
        return {"before_release": boolean(given, path)}
    except InvalidCall:
        raise InvalidCall(path, "expected true, false or required", "write before_release: required") from None


def _restore_after_s(given: object, path: str, notes: Notes) -> float:
    """Read `on_loss`, which is `restore` or `{restore_after: 10m}`, and return the delay."""
    if given == "restore":
        return RESTORE_AFTER_S
    if isinstance(given, Mapping):
        after = notes.keys(given, path, ("restore_after",)).get("restore_after")
        return seconds(after, f"{path}.restore_after")
    raise InvalidCall(path, f"expected restore, got {kind_of(given)}", "write restore, or {restore_after: 10m}")
