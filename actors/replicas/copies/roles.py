"""Makes the data in a pool match the order of its host. All functions block."""

from ...copies.orders import PoolOrder, SnapshotId
from ...runtimes.interface import EngineRefused
from ...runtimes.pools import PoolContents, RuntimePools
from ...state.values.copies import kept_suffix


def list_snapshots(contents: PoolContents) -> list[SnapshotId]:
    """List the snapshots of a pool, oldest first."""
    return sorted(map(SnapshotId.parse, contents.snapshots))


def assume_role(pools: RuntimePools, order: PoolOrder, copied: SnapshotId | None) -> PoolContents:
    """Activate the pool's live data if this host is the source, and deactivate it otherwise. `copied` is a snapshot
    that the new source is known to have. Returns the pool's contents."""
    name = order.stack
    contents = pools.open(order.stack)
    snapshots = list_snapshots(contents)
    is_source = order.role == "source"
    own = [snapshot for snapshot in snapshots if snapshot.pool == order.id]
    if own == snapshots and contents.epoch == (order.epoch if is_source else None):
        return contents
    if foreign := [snapshot for snapshot in snapshots if snapshot not in own]:
        # The stack has continued with other data, such as a backup. This copy may be newer.
        if contents.epoch is None:
            pools.keep_snapshot(name, str(foreign[-1]), kept_suffix(foreign[-1].epoch))
        pools.delete_snapshots(name, tuple(map(str, foreign)))
    if is_source and not order.volumes:
        pools.reserve(name, 0)
        pools.activate(name, order.epoch, "")
    elif is_source and contents.epoch != order.epoch:
        if not own or own[-1].epoch >= order.epoch:
            raise EngineRefused(f"the pool of {name} has lost its data")
        pools.activate(name, order.epoch, str(own[-1]))
    elif not is_source and contents.epoch is not None:
        last = [
            snapshot
            for snapshot in own
            if snapshot.epoch == contents.epoch and 0 < order.handed_over <= snapshot.revision
        ]
        copied = max(last, default=copied)
        pools.deactivate(name, kept_suffix(contents.epoch), str(copied) if copied in own else "")
    return pools.open(name)


def convert_volumes(pools: RuntimePools, order: PoolOrder) -> None:
    """Move volumes into a pool and out of it."""
    inside = pools.open(order.stack).volumes
    entering = tuple([volume for volume in order.entering if volume not in inside])
    leaving = tuple([volume for volume in order.leaving if volume in inside])
    pools.prepare_conversion(order.stack, entering, leaving)
    if order.may_convert:
        for volume in leaving:
            pools.move_out(order.stack, volume)
        for volume in entering:
            pools.move_in(order.stack, volume, may_be_new=volume in order.may_be_new)
