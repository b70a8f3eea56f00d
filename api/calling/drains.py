"""Asks a server whether nodes are drained."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, cast

from raftyard.actors.errors import Unavailable

from .http_client import HttpClient, TooOld

if TYPE_CHECKING:
    from raftyard.actors.responses import DrainView

    from .older_servers.drains import OlderDrains


class DrainReader:
    """Reads the verdict on drains."""

    def __init__(self, client: HttpClient) -> None:
        self._client = client
        self._older: OlderDrains | None = None

    def prepare(self) -> None:
        """Prepare to judge drains. Call this before nodes are drained, because older clusters do not record what ran on
        them."""
        with suppress(Unavailable):  # The drain itself waits for a leader, or reports that there is none.
            if self._older is not None or self._ask_server(()) is None:
                self._read_older().note_replicas()

    def read(self, nodes: Sequence[str]) -> DrainView:
        """Return the current verdict. Raises RaftyardError."""
        verdict = self._ask_server(nodes) if self._older is None else None
        return verdict or self._read_older().judge(nodes)

    def _ask_server(self, nodes: Sequence[str]) -> DrainView | None:
        path = f"clusters/{self._client.cluster}/drains"
        try:
            return cast("DrainView", self._client.ask_server("GET", path, nodes=",".join(nodes) or None))
        except TooOld:
            return None

    def _read_older(self) -> OlderDrains:
        from .older_servers.drains import OlderDrains

        self._older = self._older or OlderDrains(self._client)
        return self._older
