"""Finds the nodes of other clusters that have replicas on a host, which a reboot of that host would stop."""

from collections.abc import Iterable

from ...messages import ORCHESTRATOR, AskClusters, DescribeNode, Message, NodeAnswer, cluster_actor
from ...rollouts.drain_facts import MAX_NEIGHBOURS
from ...system import Promise
from ..base.part import Part, handles, kept
from ..base.questions import Answers

ANSWER_S = 1.0


class AskBusyNodes(Message, frozen=True, kw_only=True, gc=False):
    """Sent from one front door to another on the same host, to ask which nodes on `hosts` have replicas. The value of
    the `NodeAnswer` lists each such node with its host."""

    ref: int
    reply_to: str
    hosts: tuple[str, ...]


class Neighbours(Part):
    """Asks the other clusters of the server, and answers them."""

    def list_busy_nodes(self, hosts: Iterable[str]) -> Promise[dict[str, list[str]]]:
        """Find the nodes of other clusters that have replicas on these hosts. The promise resolves to descriptions such
        as `node_0 of cluster test`, by host."""
        me, wanted = self._door.context.name, tuple(dict.fromkeys(hosts))

        def ask_clusters(listed: Answers) -> Promise[Answers] | Answers:
            others = {id: cluster_actor(id) for answer in listed.values() for id in answer.value if id != self._door.id}
            if not others:
                return {}
            return self._questions.ask_actors(
                others, lambda ref, _: AskBusyNodes(ref=ref, reply_to=me, hosts=wanted), ANSWER_S
            )

        def group_by_host(answers: Answers) -> dict[str, list[str]]:
            busy: dict[str, list[str]] = {}
            for cluster in sorted(answers):
                for node, host in answers[cluster].value:
                    busy.setdefault(host, []).append(f"{node} of cluster {cluster}")
            return busy

        if not self._door.context.is_alive(ORCHESTRATOR):
            return kept({})
        actors = {ORCHESTRATOR: ORCHESTRATOR}
        listed = self._questions.ask_actors(actors, lambda ref, _: AskClusters(ref=ref, reply_to=me), ANSWER_S)
        return listed.then(ask_clusters).then(group_by_host)

    @handles(AskBusyNodes)
    def answer(self, message: AskBusyNodes) -> None:
        """Tell another cluster which of this cluster's nodes have replicas. The nodes are asked directly, so that no
        leader is needed. A nested cluster's nodes are left out, because they are replicas of its parent."""
        context, directory = self._door.context, self._directory
        specs = directory.nodes.values() if directory.spec.parent is None else ()
        hosts = {spec.name: host for spec in specs if (host := directory.hosts.host_of(spec)) in message.hosts}

        def reply(answers: Answers) -> None:
            busy = [(node, host) for node, host in hosts.items() if node in answers and answers[node].value["load"]]
            context.send(message.reply_to, NodeAnswer(ref=message.ref, node=self._door.id, value=busy))

        def describe(ref: int, _: str) -> DescribeNode:
            return DescribeNode(ref=ref, reply_to=context.name, with_log=False)

        (self._questions.ask(tuple(hosts)[:MAX_NEIGHBOURS], describe) if hosts else kept({})).then(reply)
