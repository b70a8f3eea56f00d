"""Answers whether nodes are drained, from what the leader, DNS and the other clusters of their hosts know."""

from functools import partial

from ...errors import UnknownNode
from ...leader.answers.drains import DRAINS
from ...messages import LeaderView
from ...requests import DescribeDns, DescribeDrains
from ...responses import DnsList, DrainView
from ...rollouts.drain_facts import DrainsFacts
from ...rollouts.drains import Drain, Voter, judge_drains
from ...rollouts.visitors import LeavingVisitors, Visitors
from ...system import Promise
from ..base.addresses import resolve
from ..base.part import Part, PartContext, handles, kept
from ..dns.part import Dns
from .neighbours import Neighbours


class Drains(Part):
    """Reports the progress of drains. Every host tracks the visitors of drained hosts, whether or not a client is
    waiting, so that all hosts give the same answer."""

    def __init__(self, shared: PartContext, dns: Dns, neighbours: Neighbours) -> None:
        super().__init__(shared)
        self._dns, self._neighbours = dns, neighbours
        self._visitors = LeavingVisitors()

    def viewed(self, view: LeaderView) -> None:
        self._visitors.note_drained(view.draining, self._door.context.now())
        if view.dns.zones and self._visitors.nodes_in_dns():
            read = self._read_dns()
            read.then(lambda dns: [self._judge_visitors(node, dns) for node in self._visitors.nodes_in_dns()])

    @handles(DescribeDrains)
    def describe(self, request: DescribeDrains) -> Promise[DrainView]:
        asked = self._questions.ask_leader(DRAINS(names=tuple(map(self._resolve_node, request.nodes))))
        return asked.then(lambda facts: self._read_dns().then(partial(self._judge, facts)))

    def _resolve_node(self, text: str) -> str:
        """Resolve a node's name. An unknown name is returned unchanged, so that a node that is removed while a client
        waits still gets a verdict."""
        try:
            return resolve(self._directory, text)
        except UnknownNode:
            return text

    def _read_dns(self) -> Promise[DnsList | None]:
        """Return a promise of the DNS records, or of None if they do not matter. With a single host, visitors have
        nowhere else to go, and only cluster 0 decides which hosts take visitors."""
        if self._door.id != "0" or not self._has_several_hosts():
            return kept(None)
        return kept(DescribeDns()).then(self._dns.describe).then(self._add_simulated_hosts)

    def _add_simulated_hosts(self, dns: DnsList) -> DnsList:
        """Add the simulated hosts to the list. They have no DNS, but they drain as slowly as hosts behind a load
        balancer."""
        view = self._door.view
        if dns["hosts"] or view is None or not view.sites:
            return dns
        nodes: dict[str, list[str]] = {}
        for node in [node for node in view.nodes if node.host_id not in view.hosts.workers]:
            nodes.setdefault(node.host_id, []).append(node.name)
        return dns | {"hosts": [{"nodes": names, "addresses": [], "states": {}} for names in nodes.values()]}

    def _has_several_hosts(self) -> bool:
        return len(self._directory.hosts.hosts.all) > 1

    def _judge_visitors(self, node: str, dns: DnsList | None) -> Visitors:
        return Visitors() if dns is None else self._visitors.judge(node, dns, self._door.context.now())

    def _judge(self, facts: DrainsFacts, dns: DnsList | None) -> Promise[DrainView] | DrainView:
        """Judge the drains. Other clusters only matter for what a reboot would stop, so they are asked once a drain has
        succeeded."""
        self._visitors.note_drained(facts["draining"], self._door.context.now())
        drains = [self._gather_drain(node, facts, dns) for node in facts["nodes"]]
        voters = self._list_voters(facts["silent"])
        verdict = judge_drains(drains, voters)
        if all(node["state"] != "succeeded" for node in verdict["nodes"]):
            return verdict

        def judge_with(neighbours: dict[str, list[str]]) -> DrainView:
            for drain in drains:
                if drain.facts is not None:
                    drain.facts["neighbours"] = [*drain.facts["neighbours"], *neighbours.get(drain.host, ())]
            return judge_drains(drains, voters)

        return self._neighbours.list_busy_nodes([drain.host for drain in drains]).then(judge_with)

    def _gather_drain(self, node: str, facts: DrainsFacts, dns: DnsList | None) -> Drain:
        drain = Drain(node, facts["nodes"][node], visitors=self._judge_visitors(node, dns))
        if (spec := self._directory.nodes.get(node)) is None:
            return drain
        hostname = self._directory.machine_of_node(spec).get("hostname", "")
        return drain._replace(host=self._directory.hosts.host_of(spec), hostname=hostname)

    def _list_voters(self, silent: list[str]) -> list[Voter]:
        nodes, host_of = self._directory.nodes, self._directory.hosts.host_of
        if not self._has_several_hosts() or len({host_of(spec) for spec in nodes.values()}) == 1:
            return []
        return [Voter(host_of(nodes[name]), name not in silent) for name in self._voters() if name in nodes]
