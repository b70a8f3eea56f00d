"""Describes the cluster as a whole, and single nodes as they see themselves."""

from functools import partial
from typing import Any

from ...errors import TimedOut, Unavailable
from ...leader import VOTERS
from ...leader.answers.cluster import STATE
from ...leader.answers.nodes import NODE
from ...messages import DescribeNode, node_actor
from ...requests import AskNode, DescribeCluster
from ...responses import ClusterView, NodeView
from ...state.values.needs import SLOTS
from ...system import Promise
from ..base.addresses import resolve
from ..base.part import Part, PartContext, handles, or_else
from ..base.questions import GATHER_S, Answers
from ..nodes.link_table import LinkTable
from ..replicas.details import ReplicaDetails
from .storage_failures import StorageFailures

NODE_ANSWER_S = 2.0
OF_ALL = frozenset({"services", "voters", "has_real", "down", "unwell", "away"})
"""The parts of a node's answer that concern the whole cluster."""

Answer = dict[str, Any]


class Overview(Part):
    """Asks the nodes for their state. A node whose storage has failed is shown with the reason."""

    def __init__(
        self, shared: PartContext, links: LinkTable, replicas: ReplicaDetails, storage: StorageFailures
    ) -> None:
        super().__init__(shared)
        self._links = links
        self._replicas = replicas
        self._failures = storage.last

    @handles(DescribeCluster)
    def describe(self, question: DescribeCluster) -> Promise[ClusterView]:
        """A page of the nodes, with the links, services and leader of the cluster."""
        if question.detail == "state":
            return self._questions.ask_leader(STATE()).then(lambda extra: self._gather(question, extra))
        return self._gather(question, {})

    def _gather(self, question: DescribeCluster, extra: Answer) -> Promise:
        page = tuple(self._directory.nodes)[question.offset : question.offset + question.limit]
        leader = self._claims.leader
        asked = page if leader is None or leader in page else (*page, leader)
        me = self._door.context.name

        def message(ref: int, node: str) -> DescribeNode:
            # The leader's confirmed services are preferred. Without a leader, any node's are better than none.
            is_asked = leader is None or node == leader
            return DescribeNode(
                ref=ref,
                reply_to=me,
                with_log=False,
                with_services=is_asked and question.detail != "nodes" and "services" not in extra,
                with_members=is_asked,
            )

        actors = {node: node_actor(self._door.id, node) for node in asked}
        gathered = self._questions.ask_actors(actors, message, GATHER_S)
        return gathered.then(lambda answers: self._picture(page, answers) | extra)

    def _picture(self, page: tuple[str, ...], answers: Answers) -> ClusterView:
        nodes: list[NodeView] = []
        known = self._furthest(answers)
        for name in page:
            spec = self._directory.nodes.get(name)
            if spec is None:
                continue
            answer = answers.get(name)
            stats = {} if answer is None else {key: v for key, v in answer.value.items() if key not in OF_ALL}
            failure = self._failures.get(name)
            if answer is None and failure is not None:
                stats = {"state": "FAILED", "reason": failure.reason}
            elif answer is not None:
                self._failures.pop(name, None)
                if known is not None and "availability" not in stats:  # Workers do not know their own.
                    stats["availability"] = known["away"].get(name, "active")
            status, votes = None, None
            if known is not None:
                status = "down" if name in known["down"] else "ready"
                votes = name in known["voters"]
            shown: NodeView = {
                "id": name,
                "address": spec.address,
                "accessible": answer is not None,
                "status": status,
                "votes": votes,
                "stats": stats,
            }
            if known is not None and name in known["unwell"]:
                shown["health"] = known["unwell"][name]
            nodes.append({"id": name, **self._directory.machine_of_node(spec), **shown})
        leader = self._claims.leader
        view: ClusterView = {
            "id": self._door.id,
            "nodes": nodes,
            "connections": self._links.matrix(),
            "services": [] if known is None else list(known.get("services", ())),
            "data_age_s": None if known is None else known["data_age_s"],
            "leader": None if leader is None else self._directory.address_of(leader),
            "leader_claims": [
                {
                    "address": self._directory.address_of(claim.node),
                    "term": claim.term,
                    "since": claim.since_s,
                    "current": claim.is_current,
                }
                for claim in self._claims.all()
            ],
            "node_count": len(self._directory.nodes),
            # Right after the start, the cluster does not know the engines of its nodes yet.
            "is_simulated": not (self._replicas.has_engines or (known is not None and known.get("has_real", False))),
        }
        parent = self._directory.spec.parent
        if parent is not None:
            view["parent"] = {"cluster": parent.cluster, "service": parent.service}
        return view

    @staticmethod
    def _furthest(answers: Answers) -> Answer | None:
        """The answer that describes the whole cluster. It comes from the leader, or else from the most up-to-date
        node."""
        told = [answer.value for answer in answers.values() if "voters" in answer.value]
        return max(told, key=lambda value: int(value["applied_index"]), default=None)

    @handles(AskNode)
    def describe_node(self, question: AskNode) -> Promise:
        """A node as it sees itself."""
        node = resolve(self._directory, question.node)

        def answered(answers: Answers) -> Promise | Answer:
            answer = answers.get(node)
            if answer is None:
                return self._describe_silent_node(node, question)
            said: Answer = answer.value | {"node_count": len(self._directory.nodes), "majority": self._majority()}
            if (spec := self._directory.nodes.get(node)) is not None:
                said |= self._directory.machine_of_node(spec)
            return self._with_facts(node, said | self._networks(node)) if question.with_facts else said

        message = partial(
            DescribeNode,
            log=question.log,
            last=question.last,
            with_log=question.with_log,
            with_loads=question.with_loads,
        )
        return self._questions.ask((node,), message, NODE_ANSWER_S).then(answered)

    def _describe_silent_node(self, node: str, question: AskNode) -> Promise:
        """Say what the leader knows about a node that does not answer. Its own view and its log are not available."""
        failure, spec = self._failures.get(node), self._directory.nodes.get(node)
        error: Exception = TimedOut(f"node {question.node} does not answer", hint="it may be restarting; try again")
        if failure is not None:
            error = Unavailable(f"node {question.node} does not participate", hint=failure.reason)
        if spec is None or not question.with_facts:
            raise error

        def checked(said: Answer) -> Answer:
            if "status" not in said:
                raise error
            return said | {"load": said["taken"].get(SLOTS, 0)}

        said = {
            "id": node,
            "cluster": self._door.id,
            "host": spec.host,
            "port": spec.port,
            "state": "UNREACHABLE" if failure is None else "FAILED",
            "reason": "it does not answer" if failure is None else failure.reason,
            "capacity": spec.capacity,
            **dict.fromkeys(("leader", "data_age_s")),
            **dict.fromkeys(("term", "commit_index", "applied_index", "last_index"), 0),
            **self._directory.machine_of_node(spec),
        }
        return self._with_facts(node, said).then(checked)

    def _networks(self, node: str) -> Answer:
        """The networks that span hosts, and exist on this node's host."""
        table, spec = self._directory.hosts, self._directory.nodes.get(node)
        share = None if spec is None else table.hosts.networks.share_of(table.host_of(spec))
        return {"networks": list(share.networks)} if share is not None and share.networks else {}

    def _with_facts(self, node: str, said: Answer) -> Promise:
        """Add what the leader knows about a node to the node's own answer, if there is a leader."""
        asked = or_else(self._questions.ask_leader(NODE(node)), None)
        return asked.then(lambda facts: {**said, **(facts or {})})

    def _majority(self) -> int:
        voters = len(self._voters()) or min(VOTERS, len(self._directory.nodes))
        return voters // 2 + 1
