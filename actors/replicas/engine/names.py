"""Gives running containers their names from Compose, such as `shop-web-1`, if others had them at their creation."""

from __future__ import annotations

from collections.abc import Callable

from ...runtimes.interface import ObservedReplica, Runtime
from ...runtimes.resource_names import compose_name
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

RETRY_S = 30.0
"""The time until a failed renaming is tried again. Another program's container may have the name."""


class ContainerNames:
    """Part of an Engine."""

    def __init__(
        self,
        context: Context,
        table: ReplicaTable,
        calls: RuntimeCalls,
        refresh: Callable[[], None],
    ) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._in_progress: dict[str, str] = {}
        """The names that are being given, each with the ID of the container that had it, if any."""
        self._failed_ns: dict[tuple[str, str, str], int] = {}
        """By (ID, name, ID of the container that had it)."""

    def listed(self, listing: Listing) -> None:
        """Give the names that are free, and those of leaving replicas, which must be among the `known` ones."""
        now_ns = self._context.now_ns()
        self._failed_ns = {key: at for key, at in self._failed_ns.items() if now_ns - at < ns_from_s(RETRY_S)}
        holders = {one.name: one.id for one in listing.replicas}
        leaving = {one.id for one in listing.known if one.key not in self._table.wanted}
        for one in self._table.running.values():
            wanted = self._table.wanted[one.key]
            name = compose_name(wanted) if one.name and not wanted.spec.container_name else ""
            holder = holders.get(name, "")
            is_available = name not in self._in_progress and (not holder or holder in leaving)
            if name and is_available and (one.id, name, holder) not in self._failed_ns:
                self._give(one.id, name, holder)

    def may_stop(self, old: ObservedReplica) -> bool:
        """Check that a replica is not passing on its name. That way, the names are right when an update has ended."""
        return old.id not in self._in_progress.values()

    def _give(self, id: str, name: str, holder: str) -> None:
        def rename(_: CallResult[None] | None = None) -> None:
            self._calls.run(Runtime.rename, id, name, lane="call", then=finish)

        def finish(result: CallResult[None]) -> None:
            del self._in_progress[name]
            if result.problem:
                self._failed_ns[id, name, holder] = self._context.now_ns()
            self._refresh()

        self._in_progress[name] = holder
        if holder:  # It gets the name that Compose gives to containers that it replaces.
            self._calls.run(Runtime.rename, holder, f"{holder[:12]}_{name}", lane="call", then=rename)
        else:
            rename()
