"""Nodes and hosts do not leave if that would cost a cluster its majority. The leader of each cluster judges that."""

from collections.abc import Collection, Mapping

from ...errors import Conflict, NoLeader, TimedOut, command_line
from ...leader.answers.nodes import OBJECTION
from ...leader.nodes.removal_requests import Objection
from ...messages import Message, cluster_actor, parent_node
from ...raft.config import RaftConfig
from ...state.specs.service import nested_cluster
from ...system import Promise
from ..base.part import Part, PartContext, handles, kept
from ..base.questions import Answers

TRAVEL_S = 1.0
"""The time for a question to reach the leader, and for its answer to return."""
OTHERS_S = 30.0
"""How long to wait for other front doors on this host. They always answer, unless they are restarted."""

Nodes = Mapping[str, Collection[str]]
"""The names of nodes, by cluster."""


class CheckMajority(Message, frozen=True, kw_only=True, gc=False):
    """To another front door on the same host: check whether these nodes may leave. For a nested cluster, they are its
    parent's. The value of the `NodeAnswer` is the Conflict, if there is one."""

    ref: int
    reply_to: str
    nodes: tuple[str, ...]
    moving: tuple[str, ...]


class MajorityChecks(Part):
    """Checks removals in this cluster and in its nested clusters. The checks fail with Conflict."""

    def __init__(self, shared: PartContext, config: RaftConfig) -> None:
        super().__init__(shared)
        self._roll_call_s = config.election_max_ms / 1_000 + TRAVEL_S

    def check(self, nodes: Collection[str], moving: Collection[str] = ()) -> Promise[None]:
        """Check whether these nodes may leave. `moving` are nested clusters that will move away from them first."""
        view = self._door.view
        children = [] if view is None else [nested_cluster(self._door.id, child.service) for child in view.children]
        nested = {cluster: nodes for cluster in children if cluster not in moving}
        return self._ask_leader(nodes).then(lambda _: self._ask_others(nested, moving))

    def check_host(self, nodes: Nodes, moving: Collection[str]) -> Promise[None]:
        """Check whether a host may leave with its nodes."""
        further = {cluster: nodes[cluster] for cluster in nodes if cluster != self._door.id and "." not in cluster}
        return self.check(nodes[self._door.id], moving).then(lambda _: self._ask_others(further, moving))

    @handles(CheckMajority)
    def answer(self, message: CheckMajority) -> None:
        """Check a removal that another cluster has been asked for."""
        nodes: Collection[str] = message.nodes
        if self._directory.spec.parent is not None:
            nodes = [node for node in self._directory.nodes if parent_node(node) in message.nodes]

        def checked(settled: Promise[None]) -> None:
            # A cluster without a leader has no majority to lose, and must not keep a lost host from being removed.
            refusal = None if isinstance(settled.error, NoLeader) else settled.error
            self._reply(message.reply_to, message.ref, refusal)

        self.check(nodes, message.moving).on_settled(checked)

    def _ask_leader(self, nodes: Collection[str]) -> Promise[None]:
        # A worker can only remove its own nodes, and those have no vote, except in nested clusters.
        has_no_vote = self._directory.hosts.is_worker and self._directory.spec.parent is None
        if not nodes or has_no_vote:
            return kept(None)

        def check(objection: Objection | None) -> None:
            if objection is not None:
                raise self._explain(nodes, objection["absent"])

        question, patience_s = OBJECTION(names=tuple(nodes)), self._roll_call_s + TRAVEL_S
        return self._questions.ask_any_leader(question, patience_s, within_s=self._roll_call_s).then(check)

    def _ask_others(self, nodes: Nodes, moving: Collection[str]) -> Promise[None]:
        context = self._door.context
        actors = {cluster: cluster_actor(cluster) for cluster in nodes if context.is_alive(cluster_actor(cluster))}
        if not actors:
            return kept(None)

        def question(ref: int, cluster: str) -> CheckMajority:
            return CheckMajority(ref=ref, reply_to=context.name, nodes=tuple(nodes[cluster]), moving=tuple(moving))

        def answered(answers: Answers) -> None:
            for cluster in actors:
                if cluster not in answers:
                    raise TimedOut(f"cluster {cluster} did not answer, so nothing was removed", hint="try again")
                if answers[cluster].value is not None:
                    raise answers[cluster].value

        return self._questions.ask_actors(actors, question, OTHERS_S).then(answered)

    def _explain(self, nodes: Collection[str], absent: list[str]) -> Conflict:
        cluster, parent = self._door.id, self._directory.spec.parent
        why = f"without {' and '.join(nodes)}, cluster {cluster} would have no majority"
        if absent:
            why += f", because {' and '.join(absent)} {'does' if len(absent) == 1 else 'do'} not answer"
        if parent is not None:
            drain = command_line("node", "drain", *_list_outermost(nodes, cluster), "--wait", cluster=_top(cluster))
            bring_back = f"bring {absent[0]} back, or " if absent else ""
            return Conflict(why, hint=f"{bring_back}move its nodes away first: {drain}")
        if not absent:
            return Conflict(why, hint="first add a node that can vote, or start one that is down")
        if cluster == "0" and self._directory.hosts.others:
            removal = command_line("host", "remove", absent[0])
        else:
            removal = command_line("node", "remove", absent[0], cluster=cluster)
        return Conflict(why, hint=f"bring {absent[0]} back or, if it is permanently lost, remove it first: {removal}")


def _top(cluster: str) -> str:
    """The outermost cluster that a nested one runs in."""
    return cluster.partition(".")[0]


def _list_outermost(nodes: Collection[str], cluster: str) -> list[str]:
    """List the nodes of the outermost cluster on which these nested nodes run."""
    return [node.rsplit(".", cluster.count("."))[0] for node in nodes]
