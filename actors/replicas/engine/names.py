"""Gives containers the names that users know them by: their `container_name`, or Compose's name, `shop-web-1`.

A runtime only gives a new container its name if that is free. Nothing but this part takes a name from a container.
"""

from collections.abc import Callable

from ...runtimes.interface import DesiredReplica, ObservedReplica, Runtime
from ...runtimes.resource_names import public_name
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

RETRY_S = 30.0
"""The time until a failed renaming is tried again. Another program's container may have the name."""


class ContainerNames:
    """The part of an Engine that renames containers."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls, refresh: Callable[[], None]) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._holders: dict[str, ObservedReplica] = {}
        """The replicas of the last list, by their names."""
        self._in_progress: dict[str, str] = {}
        """The names that are being assigned, each with the ID of the container that had it before, if any."""
        self._failed_ns: dict[tuple[str, str, str], int] = {}
        """When renamings have failed, by (ID, name, ID of the container that had it)."""

    def listed(self, listing: Listing) -> None:
        """Give running replicas their names, if these are free or belong to leaving or kept containers."""
        now_ns = self._context.now_ns()
        self._failed_ns = {key: at for key, at in self._failed_ns.items() if now_ns - at < ns_from_s(RETRY_S)}
        self._holders = {replica.name: replica for replica in listing.replicas if replica.name}
        leaving = {replica.id for replica in listing.known if replica.key not in self._table.wanted}
        leaving |= {replica.id for replica in listing.replicas} - {replica.id for replica in listing.reassigned}
        for replica in self._table.running.values():
            name = public_name(self._table.wanted[replica.key])
            if not name or name in self._in_progress:
                continue
            holder = self._holders[name].id if name in self._holders else ""
            if (not holder or holder in leaving) and (replica.id, name, holder) not in self._failed_ns:
                self._give_name(replica.id, name, holder)

    def free_name(self, wanted: DesiredReplica, then: Callable[[], None]) -> None:
        """Free the name of a replica that is about to be created, by renaming its predecessor. Programs and logging
        drivers read the name when they start. If that fails, the replica gets the name once it runs."""
        name = public_name(wanted)
        holder = self._holders.get(name)
        if holder is not None and name not in self._in_progress and _is_predecessor(holder, wanted):
            self._take_name(holder.id, name, then)
        else:
            then()

    def may_stop(self, old: ObservedReplica) -> bool:
        """Check that a replica is not passing on its name. That way, the names are right when an update has ended."""
        return old.id not in self._in_progress.values()

    def _give_name(self, id: str, name: str, holder: str) -> None:
        def rename() -> None:
            self._calls.run(Runtime.rename, id, name, lane="call", then=finish)

        def finish(result: CallResult[None]) -> None:
            del self._in_progress[name]
            if result.problem:
                self._failed_ns[id, name, holder] = self._context.now_ns()
            self._refresh()

        self._in_progress[name] = holder
        if holder:
            self._take_name(holder, name, rename)
        else:
            rename()

    def _take_name(self, holder: str, name: str, then: Callable[[], None]) -> None:
        """Rename a container, as Compose does before it replaces one."""
        self._calls.run(Runtime.rename, holder, f"{holder[:12]}_{name}", lane="call", then=lambda _: then())


def _is_predecessor(holder: ObservedReplica, wanted: DesiredReplica) -> bool:
    """Check whether a new replica replaces this one, which may be the kept container of another service. A running one
    in another slot keeps its name until it leaves."""
    is_same_slot = (holder.service, holder.slot) == (wanted.service, wanted.slot)
    return holder.key.cluster == wanted.key.cluster and (holder.state == "ended" or is_same_slot)
