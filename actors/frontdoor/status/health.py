"""Answers whether all is well: gathers what the leader, the engines of all hosts, and other clusters report."""

from collections.abc import Iterator
from functools import partial
from typing import Any

from ...leader import VOTERS
from ...leader.answers.health import HEALTH
from ...leader.answers.notifying import SECRETS
from ...leader.answers.stacks import STACK
from ...messages import AskHealth, AskSecrets, Author
from ...problems.conditions import TroubledHost, condition_problems
from ...problems.headline import Activity, health_of, needs_attention, of_cluster, sites_and_data, what_runs
from ...problems.kinds import in_cluster, problem
from ...problems.storage import with_storage_problems, without_repeated_disks
from ...problems.words import are, counted, some
from ...requests import DescribeHealth
from ...responses import HealthView, ProblemView, ServiceSummary, StackDetail
from ...system import Promise
from ..base.machine_names import hostnames_in
from ..base.part import Part, PartContext, all_of, handles, or_else
from ..dns.part import Dns
from ..domains.domains import Domains
from ..nodes.hosts_without_nodes import HostsWithoutNodes
from ..replicas.details import ReplicaDetails
from .storage_failures import StorageFailures

OTHERS_S = 1.0
"""How long to wait for other clusters."""
FIRST_LEADER_S = 15.0
"""How long after the start the lack of a leader is no problem yet."""

Findings = tuple[list[ProblemView], Activity | None, int]
"""Problems, what is going on if a leader knows it, and the number of all problems."""


class Health(Part):
    """The health of one cluster. This part keeps no state, so every host gives the same answer, except for
    `plain_http`, which concerns the server that was asked."""

    def __init__(
        self,
        shared: PartContext,
        replicas: ReplicaDetails,
        domains: Domains,
        dns: Dns,
        storage: StorageFailures,
        without_nodes: HostsWithoutNodes,
        *,
        plain_http: bool = False,
    ) -> None:
        super().__init__(shared)
        self._replicas, self._domains, self._storage = replicas, domains, storage
        self._dns, self._without_nodes = dns, without_nodes
        self._plain_http = plain_http
        self._started_s = 0.0

    def started(self) -> None:
        self._started_s = self._door.context.now()

    @handles(DescribeHealth)
    def describe(self, request: DescribeHealth) -> Promise[HealthView]:
        """The problems of the cluster, and the sentence that sums them up. Each other cluster on the same server gets
        one sentence for its problems."""
        if not request.by.reads_all:
            return self._services_of(request.by.stacks or ()).then(
                lambda own: self._gather().then(lambda findings: _health_of_own(findings, own, self._door.id))
            )

        def gathered(findings: Findings) -> Promise[HealthView]:
            return self._ask_others().then(lambda others: self._view(findings, _summed_up(others)))

        return self._gather().then(gathered)

    def own_problems(self, by: Author) -> Promise[list[ProblemView]]:
        """List the problems that somebody may see, without asking other clusters."""
        if not by.reads_all:
            return self.describe(DescribeHealth(by=by)).then(lambda health: health["problems"])
        return self.of_own_cluster().then(lambda health: health["problems"])

    def of_own_cluster(self) -> Promise[HealthView]:
        """Gather the health of this cluster alone."""
        return self._gather().then(lambda findings: self._view(findings, []))

    def of_all_clusters(self) -> Promise[dict[str, HealthView]]:
        """Gather the health of this cluster and of the others on the same server, by ID."""

        def gathered(findings: Findings) -> Promise[dict[str, HealthView]]:
            return self._ask_others().then(lambda others: {self._door.id: self._view(findings, []), **others})

        return self._gather().then(gathered)

    def _services_of(self, stacks: tuple[str, ...]) -> Promise[list[ServiceSummary]]:
        """List the services of these stacks. Stacks that do not exist are skipped."""

        def list_services(details: list[StackDetail | None]) -> list[ServiceSummary]:
            services: list[ServiceSummary] = []
            for stack in filter(None, details):
                services += [*stack["services"], *stack.get("temporary_services", ())]
            return services

        return all_of([or_else(self._questions.ask_leader(STACK(name)), None) for name in stacks]).then(list_services)

    @handles(AskHealth)
    def answer(self, message: AskHealth) -> None:
        """Report this cluster's health to another cluster."""
        self.of_own_cluster().on_settled(lambda health: self._reply(message.reply_to, message.ref, health.result()))

    @handles(AskSecrets)
    def answer_secrets(self, message: AskSecrets) -> None:
        """Tell cluster 0 the secrets of some services, so that it can remove them from notifications. Without a leader,
        there is no answer."""
        asked = self._questions.ask_leader(SECRETS(names=message.services))
        asked.then(partial(self._reply, message.reply_to, message.ref))

    def _gather(self) -> Promise[Findings]:
        """Collect the problems from the leader, and then from the engines and web servers."""
        of_leader, of_dns = self._door.context.promise(), self._dns.problems()
        asked = self._questions.ask_leader(HEALTH())
        asked.on_settled(lambda answer: of_leader.keep(self._with_storage(self._of_leader(answer))))
        with_hosts = of_leader.then(lambda findings: self._replicas.problems().then(partial(_with_engines, findings)))
        with_dns = with_hosts.then(lambda findings: of_dns.then(partial(_with_more, findings)))
        return with_dns.then(lambda findings: self._domains.problems().then(partial(_with_more, findings)))

    def _ask_others(self) -> Promise[dict[str, HealthView]]:
        """Ask the other clusters for their health, by ID. Clusters that answer late are omitted, because they may just
        be starting."""
        asked = self._ask_other_clusters(AskHealth, OTHERS_S)
        return asked.then(lambda answers: {cluster: answer.value for cluster, answer in sorted(answers.items())})

    def _of_leader(self, answer: Promise) -> Findings:
        if answer.error is None:
            value: Any = answer.value
            findings = [*self._claims_problems(), *value["problems"]], value["activity"], value["count"]
            return _with_more(findings, self._without_nodes.list_problems())
        stacks = self._directory.hosts.fenced if self._door.id == "0" else ()
        fenced = [problem("fence-closed", stack=stack) for stack in stacks]
        if not (fenced or self._claims.all()) and self._door.context.now() - self._started_s < FIRST_LEADER_S:
            return [], None, 0
        problems = [problem("no-leader", reason=self._why_no_leader()), *fenced, *self._condition_problems()]
        return problems, None, len(problems)

    def _condition_problems(self) -> Iterator[ProblemView]:
        """List the conditions that this host has heard of. With a leader, all hosts show the leader's instead."""
        table, nodes = self._directory.hosts, self._directory.nodes.values()
        troubled = []
        for host, conditions in table.conditions.items():
            names = tuple([node.name for node in nodes if table.host_of(node) == host])
            troubled.append(TroubledHost(table.address_of(host), names, conditions))
        return condition_problems(troubled)

    def _with_storage(self, findings: Findings) -> Findings:
        problems, activity, count = findings
        explained = with_storage_problems(problems, self._storage.current())
        return explained, activity, count + len(explained) - len(problems)

    def _claims_problems(self) -> list[ProblemView]:
        """Report the nodes that have not noticed that another one leads."""
        current = self._claims.current
        stale = [claim for claim in self._claims.all() if claim.is_current and claim is not current]
        if current is None or not stale or stale[0].node == current.node:
            return []
        return [problem("two-leaders", leader=current.node, other=stale[0].node, term=current.term)]

    def _why_no_leader(self) -> str:
        table = self._directory.hosts
        may_vote = [spec for spec in self._directory.nodes.values() if table.host_of(spec) not in table.hosts.workers]
        voters = len(self._voters()) or min(VOTERS, len(may_vote))
        away = {host: self._directory.machine_of(host)["host"] for host in table.others if host not in table.connected}
        silent = [address for host, address in away.items() if host not in table.incompatible]
        refused = [address for host, address in away.items() if host in table.incompatible]
        cut_off = f"This host has no connection to {some(silent, 'host')}. " if silent else ""
        if refused:
            cut_off += f"Its version of Raftyard is incompatible with {some(refused, 'host')}; upgrade all hosts. "
        replicas = "Replicas that are running are not stopped"
        return (
            f"An election needs {voters // 2 + 1} of {counted(voters, 'voting node')} that can reach each other. "
            f"{cut_off}{replicas}{', except in stacks with copies' if table.fenced else ''}."
        )

    def _view(self, gathered: Findings, others: list[ProblemView]) -> HealthView:
        own, activity, count = gathered
        cuts = len({frozenset(cut) for cut in self._directory.cuts})
        if cuts:
            runs = "it is not known which replicas run" if activity is None else what_runs(activity)
            own = [*own, problem("links-cut", links=are(cuts, "link"), running=runs)]
            count += 1
        if self._plain_http:
            own = [*own, problem("plain-http")]
            count += 1
        summary, names = "", hostnames_in(self._directory)
        if activity is not None:
            summary = self._summarize(activity, own)
            activity = activity | {"closed": [names.of_node(node) for node in activity["closed"]]}
        all_problems = [*(in_cluster(names.in_problem(problem), self._door.id) for problem in own), *others]
        return health_of(all_problems, activity, summary, count=count + len(others))

    def _summarize(self, activity: Activity, problems: list[ProblemView]) -> str:
        """Summarize the cluster in a sentence. With real replicas, it is about sites and data. With simulated ones, it
        is about Raft, which is what people run them to watch."""
        if self._replicas.has_engines or not activity.get("is_simulated", True):
            is_pending = any(problem["kind"] == "certificate-pending" for problem in problems)
            return sites_and_data(activity, with_domains=self._domains.are_served and not is_pending)
        leader = self._claims.current
        return f"{leader.node} leads {counted(activity['nodes'], 'node')} in term {leader.term}." if leader else ""


def _with_engines(findings: Findings, of_engines: list[ProblemView]) -> Findings:
    """Add what the engines report, without calling a replica unhealthy twice."""
    explained = {("unhealthy", known["service"]) for known in findings[0] if known["kind"] == "start-overdue"}
    return _with_more(findings, [new for new in of_engines if (new["kind"], new.get("service")) not in explained])


def _with_more(findings: Findings, more: list[ProblemView]) -> Findings:
    """Add problems, except for an engine that the leader has described already, because it knows more."""
    problems, activity, count = findings
    engines = [problem.get("about") for problem in problems if problem["kind"] == "engine-away"]
    more = [problem for problem in more if problem["kind"] != "engine-away" or problem.get("about") not in engines]
    recovering = activity.get("recovering", ()) if activity else ()
    more = [problem for problem in more if problem["kind"] != "requests-fail" or problem["service"] not in recovering]
    joined = without_repeated_disks([*problems, *more])
    return joined, activity, count + len(joined) - len(problems)


def _summed_up(others: dict[str, HealthView]) -> list[ProblemView]:
    """One sentence for each cluster with problems."""
    return [of_cluster(cluster, health) for cluster, health in others.items() if needs_attention(health)]


def _health_of_own(findings: Findings, own: list[ServiceSummary], cluster: str) -> HealthView:
    """Describe the health for people who may only see these services."""
    names = [service["name"] for service in own]
    mine = [problem for problem in findings[0] if problem.get("service") in names or problem["kind"] == "no-leader"]
    activity = Activity(
        services=len(own),
        running=sum(service["running"] for service in own),
        pending=sum(service["pending"] for service in own),
        starting=sum(service["placed"] - service["running"] for service in own),
        updating=[service["name"] for service in own if service.get("update", {}).get("state") == "updating"],
        nodes=0,
        closed=[],
    )
    return health_of([in_cluster(problem, cluster) for problem in mine], activity)
