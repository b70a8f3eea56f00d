"""Finds the nodes of other clusters that have replicas on a host, which a reboot of that host would stop."""

from collections.abc import Iterable
from functools import partial

from ...messages import DescribeNode, Message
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
        question = partial(AskBusyNodes, hosts=tuple(dict.fromkeys(hosts)))

        def group_by_host(answers: Answers) -> dict[str, list[str]]:
            busy: dict[str, list[str]] = {}
            for cluster in sorted(answers):
                for node, host in answers[cluster].value:
                    busy.setdefault(host, []).append(f"{node} of cluster {cluster}")
            return busy

        return self._ask_other_clusters(question, ANSWER_S).then(group_by_host)

    @handles(AskBusyNodes)
    def answer(self, message: AskBusyNodes) -> None:
        """Tell another cluster which of this cluster's nodes have replicas. The nodes are asked directly, so that no
        leader is needed. A nested cluster's nodes are left out, because they are replicas of its parent."""
        directory = self._directory
        specs = directory.nodes.values() if directory.spec.parent is None else ()
        hosts = {spec.name: host for spec in specs if (host := directory.hosts.host_of(spec)) in message.hosts}

        def reply(answers: Answers) -> None:
            busy = [(node, host) for node, host in hosts.items() if node in answers and answers[node].value["load"]]
            self._reply(message.reply_to, message.ref, busy)

        describe = partial(DescribeNode, with_log=False)
        (self._questions.ask(tuple(hosts)[:MAX_NEIGHBOURS], describe) if hosts else kept({})).then(reply)
