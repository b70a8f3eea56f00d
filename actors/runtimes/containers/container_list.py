"""The list of an engine's containers, which is only read again if it may have changed."""

import math
import time
from collections.abc import Iterator, Mapping
from itertools import filterfalse
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any

from .client.api import EngineApi, EngineFailure
from .client.hanging_calls import CallHangs
from .labels import LABEL
from .stale_rows import Row, correct_row, may_be_stale

_POLL_S = 0.95
"""Slightly shorter than the Engine's polling interval. Otherwise, the Engine would request an extra list in between."""
_LISTED_S = 0.05
"""The delay before the list is read again after an event, which doubles each time. Docker reports the end of a
container some tenths of a second before its list does."""
_TEARDOWN_S = 2.0
"""Docker holds up the inspection of a container while it cleans up after its end. So a list only waits for that if it
is the only container that has ended within this time. Otherwise, it would delay the stops of other containers."""
_SETTLED_S = 3.0
"""A list is only reused if it was read at least this long after the last change."""
_KEPT_S = 120.0
"""The longest time for which a list is reused, in case an event was lost."""
_ASKED_S = 7.9
"""While the list is reused, a short one is requested after this long without an answer from the engine, to detect a
hang."""
_OF_COMMANDS = ("exec", "health_status")
"""The prefixes of the events that every health check causes. These events never change the list."""
_NEW_HEALTH = "health_status: "
"""The exception: Docker only sends events with this prefix when the health status changes."""


class ContainerList:
    """The containers of the installation `home`, and the other containers of its engine."""

    def __init__(self, api: EngineApi, home: str) -> None:
        self._api = api
        self._home = home
        self.last_rows: list[Row] = []
        self.other_rows: list[Row] = []
        self.reads = 0
        """How many times the list was read from the engine. An event of any container causes a read."""
        self._listed_s = -math.inf
        self._event_s = math.inf
        """When the engine last reported a change. Infinite while nobody listens."""
        self._ended: dict[str, float] = {}
        """When containers have ended according to the events, unless they have been started or removed since."""

    def is_current(self) -> bool:
        """Whether the last list can be used again."""
        api = self._api
        is_settled = self._listed_s > max(self._event_s, api.changed_s) + _SETTLED_S
        return is_settled and time.monotonic() <= self._listed_s + _KEPT_S and not (api.is_remote or api.is_podman)

    def rows(self, client: Any, *, watches_others: bool = False) -> list[Row]:
        """Return our containers as the engine lists them, or the same list object again if it is still current. Podman
        and remote engines may lose events, so they are always queried, and only list others with `watches_others`."""
        api, now_s = self._api, time.monotonic()
        if not self.is_current():
            self._listed_s = -math.inf  # After a failure, the next call asks again.
            lists_all = watches_others or not (api.is_remote or api.is_podman)
            listed = client.containers(all=True, filters={} if lists_all else {"label": [f"{LABEL}home={self._home}"]})
            self.last_rows = self._verify_rows([row for row in listed if self._is_own(row)])
            self.other_rows = list(filterfalse(self._is_own, listed))
            self._listed_s, self.reads = now_s, self.reads + 1
        elif now_s > api.answered_s + _ASKED_S:
            client.containers(limit=1)
        return self.last_rows

    def _is_own(self, row: Row) -> bool:
        return (row["Labels"] or {}).get(f"{LABEL}home") == self._home

    def _verify_rows(self, rows: list[Row]) -> list[Row]:
        since_s = time.monotonic() - _TEARDOWN_S
        ending = {row["Id"] for row in rows if row["State"] == "running" and self._ended.get(row["Id"], 0.0) > since_s}
        skipped = ending if len(ending) > 1 else ()
        verified = [row if row["Id"] in skipped else self._verify(row) for row in rows]
        return [row for row in verified if row is not None]

    def _verify(self, row: Row) -> Row | None:
        """Return the corrected row, or None if its container has been removed."""
        if self._api.is_podman or not may_be_stale(row, self._ended):
            return row
        try:
            with self._api.client() as client:
                return correct_row(row, client.inspect_briefly(row["Id"]))
        except CallHangs:
            return row
        except EngineFailure as failure:
            return None if failure.status == 404 else row

    def events(self) -> Iterator[None]:
        """See `Runtime`."""
        with self._api.client() as client:
            stream = client.events(filters={"type": ["container", "network", "volume"]}, decode=True)
        self._event_s = time.monotonic()
        self._ended.clear()  # Any of them may have started while nobody listened.
        news: SimpleQueue[bool] = SimpleQueue()

        def listen() -> None:
            try:
                for event in stream:
                    action = str(event.get("Action") or event.get("status"))
                    self._note_end(action, (event.get("Actor") or {}).get("ID", ""))
                    if action.startswith(_NEW_HEALTH) or not action.startswith(_OF_COMMANDS):
                        self._event_s = time.monotonic()
                        news.put(True)
            except Exception:
                pass
            self._event_s = math.inf
            news.put(False)

        listener = Thread(target=listen, name="raftyard-engine-events", daemon=True)
        listener.start()
        wait_s = _POLL_S
        try:
            while True:
                # At rest, it wakes up together with other periodic work, which costs less.
                timeout_s = 1.0 - time.time() % 1.0 if self.is_current() else wait_s
                try:
                    if not news.get(timeout=timeout_s):
                        return  # An engine that ends sends no event, and the SDK raises no error.
                    wait_s = _LISTED_S
                except Empty:
                    wait_s = min(2 * wait_s, _POLL_S)
                yield
        finally:
            stream.close()
            listener.join(_POLL_S)

    def _note_end(self, action: str, id: str) -> None:
        if action == "die":
            self._ended[id] = time.monotonic()
        elif action in ("start", "destroy", "remove"):
            self._ended.pop(id, None)


def list_exposed_ports(row: Mapping[str, Any]) -> tuple[int, ...]:
    """List the TCP ports of a running container, whether or not they are published."""
    return tuple(sorted({port["PrivatePort"] for port in row.get("Ports") or () if port.get("Type") == "tcp"}))
