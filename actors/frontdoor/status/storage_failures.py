"""Knows which nodes cannot use their storage. They cannot tell the leader, so the front doors tell each other."""

from ...messages import Message, NodeFailed, StorageFailing, node_actor
from ...problems.storage import StorageFailure
from ..base.part import Part, PartContext, handles

REPEAT_S = 2.0
BELIEVED_S = 10.0
"""How long a failure counts after it was last reported. A node with a full disk starts, and soon fails again."""


class _Repeat(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself when it is time to report the failures to the other hosts again."""


class StorageFailures(Part):
    """Tracks which nodes have failing storage. Reports expire, so no message is needed when a failure is over."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self.last: dict[str, NodeFailed] = {}
        """The last failure of each node here, until the node is seen to work."""
        self._failing: dict[str, tuple[str, float]] = {}
        """The reason and when it was last reported, by node, on all hosts."""
        self._is_repeating = False

    def current(self) -> list[StorageFailure]:
        """The nodes that fail at the moment."""
        directory = self._directory
        return [
            StorageFailure(node, directory.machine_of(directory.hosts.host_of(spec)).get("host", ""), reason)
            for node, (reason, _) in sorted(self._failing.items())
            if self._fails(node) and (spec := directory.nodes.get(node)) is not None
        ]

    def _fails(self, node: str) -> bool:
        """Check whether a node's storage is currently failing. A node with damaged data reports only once, because it
        is not restarted, so its failure does not expire."""
        context = self._door.context
        is_stopped = node in self.last and not context.is_alive(node_actor(self._door.id, node))
        return context.now() - self._failing[node][1] < BELIEVED_S or (is_stopped and self.last[node].is_damaged)

    @handles(NodeFailed)
    def failed(self, failure: NodeFailed) -> None:
        """A node's storage failed. Log this once. The cluster continues without the node."""
        if failure.node not in self._directory.nodes:
            return
        context = self._door.context
        self._failing[failure.node] = failure.reason, context.now()
        if failure != self.last.get(failure.node):
            self.last[failure.node] = failure
            context.log.error("storage failed node=%s reason=%s", failure.node, failure.reason)
            context.emit(
                "storage-failed",
                cluster=self._door.id,
                node=failure.node,
                reason=failure.reason,
                is_damaged=failure.is_damaged,
            )
        if not self._is_repeating:
            self.repeat(_Repeat())

    @handles(_Repeat)
    def repeat(self, _: _Repeat) -> None:
        """Report the failures of local nodes to the other hosts, and repeat that for as long as any of them fails."""
        context, others = self._door.context, self._directory.hosts.others
        here = [failure for failure in self.current() if self._directory.is_here(failure.node)]
        for host in others:
            for failure in here:
                context.send(f"{context.name}@{host}", StorageFailing(node=failure.node, reason=failure.reason))
        self._is_repeating = bool(here and others)
        if self._is_repeating:
            context.after(REPEAT_S, _Repeat())

    @handles(StorageFailing)
    def told(self, message: StorageFailing) -> None:
        """Record a storage failure that another host reports for one of its nodes."""
        if message.node in self._directory.nodes:
            self._failing[message.node] = message.reason, self._door.context.now()

    def node_left(self, node: str) -> None:
        self.last.pop(node, None)
        self._failing.pop(node, None)
