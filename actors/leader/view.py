"""Sends the front door (the `Cluster` actor) of each host what it needs to know about the cluster."""

from ..messages import (
    ChildCluster,
    ClusterSpec,
    LeaderView,
    NodeSpec,
    nested_node,
)
from ..state.machine import ClusterState
from ..state.values import commands
from ..state.values.needs import Needs
from ..state.values.records import NodeRecord
from .cluster_backups import pause_between_backups
from .controller import Controller
from .term import Term

CALM_S = 15
RESTING_TICKS = 40
"""How often a cluster with real replicas repeats its view after CALM_S without news."""


class ViewPublisher(Controller):
    """Sends a `LeaderView` after each change, and repeats it, usually once per second."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._view: LeaderView | None = None
        self._viewed_at = (0, 0)
        """The applied index and the index of the membership when `_view` was last compared with the state."""
        # The objects from which the view was created. It is usually unchanged, and comparing identical objects is
        # cheap.
        self._view_basis: tuple[object, ...] = ()

    def tick(self) -> None:
        ticks, state = self.term.ticks, self.leader.state
        if not ticks.is_full_second:
            return
        is_resting = ticks.calm_s >= CALM_S and state.node_table().has_real and not (self._view and self._view.children)
        if not is_resting or ticks.count % RESTING_TICKS == 0:
            self._view = None

    def end_round(self) -> None:
        leader, nodes = self.leader, self.leader.state.nodes()
        membership, clusters = leader.raft.membership, leader.state.clusters()
        if leader.raft.commit_index < membership.index or not nodes:
            return
        if leader.applied < leader.raft.commit_index:
            # Entries are applied in steps. A node that joins in a later one is not in the state yet, but has not
            # left.
            return
        at = leader.applied, membership.index
        if self._view is not None and at == self._viewed_at:
            return
        self._viewed_at = at
        table = leader.state.node_table()
        children = child_clusters(leader.state)
        draining = leader.state.draining()
        drained = tuple([name for name in draining if not leader.state.tasks_on(name)])
        down = tuple([record.name for record in nodes if record.status == "down"]) if leader.is_nested else ()
        claims = leader.state.domains.port_claims() if table.has_real else ()
        is_queue_crowded = leader.state.is_queue_crowded()
        basis = (
            table.roster,
            membership,
            clusters,
            children,
            draining,
            drained,
            leader.state.hosts,
            leader.state.rules,
            down,
            leader.state.access.tokens(),
            leader.state.domains.sites(),
            leader.state.domains.certificates(),
            leader.state.domains.dns(),
            leader.state.access.logins(),
            bool(leader.state.notifying().receivers),
            leader.state.cluster_backups(),
            claims,
            is_queue_crowded,
        )
        if self._view is not None and basis == self._view_basis:
            return
        self._view_basis = basis
        view = LeaderView(
            node=leader.node,
            term=self.term.number,
            nodes=tuple(_node_spec(record) for record in nodes),
            voters=membership.names.voters,
            learners=membership.names.learners,
            clusters=tuple(
                ClusterSpec(
                    cluster=record.id, nodes=tuple(_node_spec(node) for node in record.nodes), version=record.index
                )
                for record in clusters
            ),
            children=children,
            draining=draining,
            drained=drained,
            hosts=leader.state.hosts,
            rules=leader.state.rules,
            version=leader.version,
            last_service=leader.state.last_service(),
            down=down,
            tokens=leader.state.access.tokens(),
            sites=leader.state.domains.sites(),
            certificates=tuple([record.digest for record in leader.state.domains.certificates()]),
            dns=leader.state.domains.dns().without_secrets(),
            notifies=bool(leader.state.notifying().receivers),
            backup_pause_ms=pause_between_backups(leader.state.cluster_backups()),
            logins=tuple([login.index for login in leader.state.access.logins()]),
            hostnames={record.host_id: record.machine.hostname for record in nodes if record.machine.hostname},
            port_claims=claims,
            is_queue_crowded=is_queue_crowded,
        )
        if view != self._view:
            self._view = view
            leader.publish_view(view)


def child_clusters(state: ClusterState) -> tuple[ChildCluster, ...]:
    """List the services whose replicas are nodes of nested clusters, with the nodes that each cluster should have."""
    return tuple(
        ChildCluster(
            service=record.service,
            generation=record.generation,
            nodes=tuple(_nested_node(state, *task) for task in record.tasks),
        )
        for record in state.nested()
    )


def _nested_node(state: ClusterState, task: int, node: str, has: Needs) -> NodeSpec:
    record = state.node(node)
    host = "" if record is None else record.host
    return NodeSpec(
        name=nested_node(node, task),
        host=host,
        port=None,
        capacity=has.slots,
        resources=dict(has.more),
        host_id="" if record is None else record.host_id,
    )


def _node_spec(record: NodeRecord | commands.ClusterNode) -> NodeSpec:
    return NodeSpec(
        name=record.name,
        host=record.host,
        port=record.port,
        capacity=record.capacity,
        host_id=record.host_id,
    )
