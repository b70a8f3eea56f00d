"""The nodes of a nested cluster, which are the replicas of a service of its parent.

Two sources repeat what they know, so no single message matters:

- The parent's leader says which nodes the cluster should have. Missing ones are added. Once no node is missing,
  surplus ones are drained and removed, one at a time.
- The agents of the parent's nodes say which of the cluster's nodes are placed there. A node only runs while that
  agent and its node do.
"""

from typing import Any

from msgspec.structs import asdict

from ...errors import RaftyardError
from ...leader import first_voters, has_one_vote_a_host
from ...messages import (
    LeaderView,
    NestedNodesRun,
    NodeSpec,
    Parent,
    RunNestedNodes,
    SetDesiredNodes,
    agent_actor,
    node_actor,
    parent_node,
)
from ...state.values import commands
from ...system import Terminated
from ..base.part import Part, PartContext, handles


class NestedNodes(Part):
    """Where the nodes of a nested cluster run, and which it should have."""

    def __init__(self, shared: PartContext, parent: Parent) -> None:
        super().__init__(shared)
        self._parent = parent
        self._hosts: dict[str, dict[str, bool]] = {}
        """By the parent's node: the nodes that are placed there, and whether they have to leave."""
        self._desired: dict[str, NodeSpec] | None = None
        self._busy: tuple[str, ...] = ()
        """The nodes on which clusters nested in this one have nodes, as last reported by the Orchestrator."""
        self._heard_since: dict[str, int] = {}
        """For each draining node, how many reports of `_busy` have arrived since its drain began. A draining node gets
        no new nested nodes."""
        self._view: LeaderView | None = None
        self._changing: dict[str, None] = {}

    def may_run(self, node: str) -> bool:
        """Whether a node is placed on an existing node of the parent."""
        return node in self._hosts.get(parent_node(node), {})

    # -- where nodes run -------------------------------------------------------------------------------------

    @handles(RunNestedNodes)
    def spawn(self, wanted: RunNestedNodes) -> None:
        """Follow an agent's report of the nested nodes that are placed with it."""
        host, context = wanted.node, self._door.context
        agent, node = agent_actor(self._parent.cluster, host), node_actor(self._parent.cluster, host)
        if not (context.is_alive(agent) and context.is_alive(node)):
            return
        context.watch(agent)
        context.watch(node)
        before = self._hosts.get(host, {})
        self._hosts[host] = now = dict(wanted.nodes)
        if before.keys() != now.keys():
            self._door.run_nodes()
        self._change_members()
        self._answer(host)

    def terminated(self, message: Terminated) -> None:
        """End the nested nodes on a node of the parent whose actor has ended, until its agent reports them again."""
        for host in tuple(self._hosts):
            if message.name in (agent_actor(self._parent.cluster, host), node_actor(self._parent.cluster, host)):
                del self._hosts[host]
                self._door.run_nodes()

    def _answer(self, host: str) -> None:
        """Tell an agent which of its nodes have joined the cluster, and which have left."""
        nodes = self._hosts.get(host)
        if not nodes:
            return
        known = () if self._view is None else tuple([spec.name for spec in self._view.nodes])
        answer = NestedNodesRun(
            cluster=self._door.id,
            generation=self._directory.spec.version,
            joined=tuple([name for name in nodes if name in known and name in self._directory.nodes]),
            gone=tuple([name for name, leaves in nodes.items() if leaves and self._is_gone(name)]),
        )
        if answer.joined or answer.gone:
            self._door.context.send(agent_actor(self._parent.cluster, host), answer)

    def _is_gone(self, name: str) -> bool:
        if self._desired is None or name in self._desired or name in self._changing:
            return False
        return name not in self._directory.nodes

    # -- which nodes there should be -------------------------------------------------------------------------

    @handles(SetDesiredNodes)
    def follow(self, message: SetDesiredNodes) -> None:
        """The parent's leader has reported which nodes there should be."""
        self._desired = {spec.name: spec for spec in message.nodes}
        self._busy = message.busy
        draining = () if self._view is None else self._view.draining
        self._heard_since = {name: self._heard_since.get(name, 0) + 1 for name in draining}
        self._change_members()

    def viewed(self, view: LeaderView) -> None:
        """The cluster's own leader has reported which nodes there are."""
        self._view = view
        self._change_members()
        for host in tuple(self._hosts):
            self._answer(host)

    def _change_members(self) -> None:
        """Take one step: add a missing node, or remove a surplus one, unless another node has to replace it first."""
        view, desired = self._view, self._desired
        leader = self._door.leader
        if view is None or not desired or leader is None or self._changing:
            return
        if not self._directory.is_here(leader):
            return  # Only there it is known which nodes have their place.
        there = [spec.name for spec in view.nodes]
        missing = [spec for name, spec in desired.items() if name not in there]
        if missing:
            for spec in missing:
                self._join(spec)
            return
        surplus = [name for name in there if name not in desired]
        leaving = [voter for voter in view.voters if voter not in there]
        awaited = [name for name in desired if name not in view.voters and self._runs(name)]
        if not surplus or (awaited and len(view.voters) < self._wanted_voters(view)):
            return
        # Lost nodes first, because they are of no use any more, and a voter that is leaving may have to wait for them.
        name = min(surplus, key=self._runs)
        if leaving and self._runs(name):
            return
        if name not in view.draining:
            self._send(name, commands.UpdateNode(name=name, availability="drain"))
        elif self._passes_vote(view, name, awaited):
            return
        elif name in view.drained if self._runs(name) else self._is_empty(name):
            # A cluster that is nested in this one only keeps its data if its node is drained before the node below it
            # leaves.
            self._send(name, commands.RemoveNode(name=name))

    @staticmethod
    def _passes_vote(view: LeaderView, name: str, awaited: list[str]) -> bool:
        """Whether a draining node still votes, and an `awaited` node on the same host will take over that host's single
        vote."""
        hosts = {spec.name: spec.host_id for spec in view.nodes}
        return name in view.voters and has_one_vote_a_host(hosts) and hosts[name] in [hosts[node] for node in awaited]

    def _runs(self, name: str) -> bool:
        """Check whether a node is running. For nodes on other hosts, only the leader knows, so its view is used."""
        if self._directory.is_here(name):
            return self.may_run(name)
        return self._view is not None and name not in self._view.down

    @staticmethod
    def _wanted_voters(view: LeaderView) -> int:
        return len(first_voters({spec.name: spec.host_id for spec in view.nodes}))

    def _is_empty(self, name: str) -> bool:
        """Check whether a stopped node hosts no node of a nested cluster. The first report after its drain began may be
        outdated, so a second one is required."""
        return name not in self._busy and self._heard_since.get(name, 0) > 1

    def _join(self, spec: NodeSpec) -> None:
        def done(result: Any, _: int) -> None:
            self._changing.pop(spec.name, None)
            if isinstance(result, RaftyardError) or not result["ok"]:
                return
            if spec.name not in self._directory.nodes:
                self._directory.nodes[spec.name] = spec
                self._door.run_nodes()

        self._changing[spec.name] = None
        self._door.change(commands.AddNode(**asdict(spec)), done)

    def _send(self, name: str, command: commands.Command) -> None:
        def done(_: Any, __: int) -> None:
            self._changing.pop(name, None)

        self._changing[name] = None
        self._door.change(command, done)
