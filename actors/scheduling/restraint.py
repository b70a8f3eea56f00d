"""What a leader knows besides the state, and what its plans therefore prefer or leave alone."""

import msgspec


class Restraint(msgspec.Struct, frozen=True, kw_only=True):
    """Facts that only the leader knows, and that restrain its plans. None of them is in the log."""

    silent: tuple[str, ...] = ()
    """Nodes that do not answer, but are not down yet. They get no replicas."""
    in_doubt: tuple[str, ...] = ()
    """The `silent` nodes, and other nodes whose replicas may have ended unnoticed. A service with a replica on such a
    node stops no replicas, because its other replicas may be all that it has left."""
    awaited: tuple[tuple[str, str], ...] = ()
    """(service, node) where the node is down, but the lost replicas of the service are not replaced yet."""
    moving: tuple[str, ...] = ()
    """Services with an additional replica, which replaces another one as soon as it runs."""
    needed: tuple[tuple[str, int], ...] = ()
    """(service, slot) of the members of databases with standbys that an update must not replace now, as long as they
    are running."""
    visits: tuple[tuple[str, str, int], ...] = ()
    """(service, node, recent requests) for services that are being updated."""
    short_of_memory: tuple[tuple[str, tuple[str, ...] | None], ...] = ()
    """Services that are being updated, each with the nodes that cannot take an additional replica. The nodes are None
    until they are known."""


NO_RESTRAINT = Restraint()
