"""Lists the named volumes of an engine, whoever created them: Raftyard, Docker Compose, or a user."""

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from ....storage.disk_space import MIB
from ...interface import NamedVolume
from ...resource_names import sum_by_slot
from ..client.api import EngineApi, EngineFailure
from ..compose_containers import ADOPTS
from ..copies.access import PoolAccess
from ..helper_containers import IMAGE
from ..labels import LABEL
from .anonymous import SLOT_LABEL, slot_of

_ANONYMOUS = re.compile(r"[0-9a-f]{64}")


def named_volumes(
    api: EngineApi, pools: PoolAccess, *, measures: bool, anonymous: Sequence[Mapping[str, Any]] = ()
) -> tuple[NamedVolume, ...]:
    """List volumes by name. Plugins' volumes are omitted, because their data is not on this engine. The `anonymous`
    volumes are measured, too."""
    with api.client() as client:
        found = [volume for volume in client.volumes()["Volumes"] or () if _is_named(volume)]
    if pooled := pools.volumes_if_any():
        found = pooled.correct_list(found)
    if not measures:
        return tuple([NamedVolume(name=name) for name in sorted(volume["Name"] for volume in found)])
    with api.client() as client:
        # Raftyard's own containers only use a volume while it is copied or backed up.
        rows = [row for row in client.containers(all=True) if IMAGE not in row.get("Image", "")]
    sizes = _sizes(api) | (pooled.measure_mib() if pooled else {})
    users: dict[str, list[str]] = {}
    for row in rows:
        for mount in row.get("Mounts") or ():
            users.setdefault(mount.get("Name", ""), []).append(_user(row))

    def describe(volume: Mapping[str, Any]) -> NamedVolume:
        return NamedVolume(
            name=volume["Name"],
            created_s=_time(volume.get("CreatedAt") or ""),
            size_mib=sizes.get((volume.get("Labels") or {}).get(ADOPTS) or volume["Name"]),
            users=tuple(dict.fromkeys(users.get(volume["Name"], ()))),
        )

    named = map(describe, sorted(found, key=lambda volume: str(volume["Name"])))
    return *named, *sum_by_slot([(slot_of(volume), describe(volume)) for volume in anonymous])


def _is_named(volume: Mapping[str, Any]) -> bool:
    is_slot = SLOT_LABEL in (volume.get("Labels") or {})
    return volume.get("Driver") in ("local", "", None) and not is_slot and not _ANONYMOUS.fullmatch(volume["Name"])


def _sizes(api: EngineApi) -> dict[str, int]:
    """MiB, as far as the engine can tell."""
    try:
        with api.client() as client:
            measured = client.df().get("Volumes") or ()
    except EngineFailure:
        return {}
    sizes = {volume["Name"]: (volume.get("UsageData") or {}).get("Size", -1) for volume in measured}
    return {name: -(-size // MIB) for name, size in sizes.items() if size >= 0}


def _user(row: Mapping[str, Any]) -> str:
    service: str = (row.get("Labels") or {}).get(f"{LABEL}service", "")
    names = row.get("Names") or [row["Id"][:12]]
    return service or str(names[0]).lstrip("/")


def _time(text: str) -> float | None:
    try:
        return datetime.fromisoformat(text).replace(microsecond=0).timestamp()
    except ValueError:
        return None
