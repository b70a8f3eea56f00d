"""Finishes container removals during which Podman was killed.

Podman deletes the layer of a container and its entry in the storage before its own record. If it is killed in between,
all lists of containers and networks that include this one fail until it is removed again
(https://github.com/containers/podman/issues/16453).
"""

import re
from contextlib import suppress
from typing import Any

from .sdk import TIMEOUT_S

_WITHOUT_FILES = re.compile(
    r'getting container from store "\w{64}": container not known|information about layer "\w{64}": layer not known'
)


def finish_removal(client: Any, reason: str) -> str:
    """Finish removing a half-removed container if `reason` shows that it made a call fail, so that the next call works.
    Containers that Raftyard has not created are left to their owner. Returns a hint to append to the reason."""
    found = _WITHOUT_FILES.search(reason)
    if found is None:
        return ""
    hint = ""
    with suppress(OSError):  # All errors of requests are of this kind.
        for row in _containers(client):
            if row["State"] != "running" and _fails_with(client, row["Id"], found[0]):
                hint = f"; Podman has only partly removed it. Finish that with: podman rm --force {row['Id'][:12]}"
                if any(label.startswith("raftyard.") for label in row.get("Labels") or ()):
                    client.remove_container(row["Id"], force=True)
                    return ""
                break
    return hint


def _fails_with(client: Any, id: str, reason: str) -> bool:
    """Whether inspecting this container fails for this reason. An error about a layer does not name its container."""
    try:
        client.inspect_container(id)
    except OSError as error:
        return reason in str(error)
    return False


def _containers(client: Any) -> Any:
    """List the containers through Podman's own API, the only one that works when their files are gone."""
    answer = client.get(f"{client.base_url}/v4.0.0/libpod/containers/json?all=true", timeout=TIMEOUT_S)
    answer.raise_for_status()
    return answer.json()
