"""Finishes container removals during which Podman was killed.

Podman deletes the files of a container before its record. If it is killed in between, all lists of containers and
networks that include this one fail until it is removed again (https://github.com/containers/podman/issues/16453).
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from typing import Any

from .engine_client import TIMEOUT_S

_WITHOUT_FILES = re.compile(r'getting container from store "([0-9a-f]{64})": container not known')


def finish_removal(client: Any, reason: str) -> str:
    """If this is the reason of a failed call, remove the container, so that the next call works. Those that Raftyard
    has not created are left to their owner. Returns what to add to the reason."""
    found = _WITHOUT_FILES.search(reason)
    if found is None:
        return ""
    with suppress(OSError):  # All errors of requests are of this kind.
        if any(label.startswith("raftyard.") for label in _labels(client, found[1])):
            client.remove_container(found[1], v=True, force=True)
            return ""
    return f"; Podman has only partly removed it. Finish that with: podman rm --force {found[1][:12]}"


def _labels(client: Any, id: str) -> list[str]:
    """Only Podman's own list works without the files."""
    query = {"all": "true", "filters": json.dumps({"id": [id]})}
    answer = client.get(f"{client.base_url}/v4.0.0/libpod/containers/json", params=query, timeout=TIMEOUT_S)
    answer.raise_for_status()
    return [label for row in answer.json() for label in row.get("Labels") or ()]
