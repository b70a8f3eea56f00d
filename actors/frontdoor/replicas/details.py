"""What the engines of all hosts know of a cluster's replicas: their health, and where they are reached."""

from collections.abc import Callable
from functools import partial
from typing import Any

from ...leader.answers.domains import PATH_ORIGINS, encode_broken_paths
from ...leader.answers.replicas import REPLICAS
from ...leader.answers.stacks import STACK
from ...messages import DescribeReplicas, RemoveEngineVolume
from ...problems.engines import EngineHealth, engine_problems
from ...problems.networking.broken_paths import describe_broken_paths, select_worst_paths
from ...problems.replica_status import with_status
from ...replicas.desired_replicas import key_cluster
from ...replicas.engine_messages import engine_actor
from ...requests import ListReplicas
from ...responses import Leftover, ProblemView, ReplicaList, ServiceDetail, StackDetail, TaskList
from ...system import Promise
from ..base.part import Part, all_of, handles, kept, or_else
from ..base.questions import Answers, Unsent
from ..base.refusals import unknown_service, unknown_stack
from .port_views import show_ports, with_free_numbers, with_real_ports

VOLUMES_S = 5.0
VIEW_S = 0.5
MEASURE_S = 2.0


class ReplicaDetails(Part):
    """Queries the engines about replicas."""

    @property
    def has_engines(self) -> bool:
        """Whether replicas here are real."""
        return bool(self._offer.kinds)

    @handles(ListReplicas)
    def list_replicas(self, request: ListReplicas) -> Promise[ReplicaList]:
        """Combine what the leader and the engines know of each replica."""
        names, cluster = (request.stack or "", self._offer.published_at), self._door.id
        asked = REPLICAS(request.service, names=names, offset=request.offset, limit=request.limit)
        missing = unknown_stack(request.stack, cluster) if request.stack else unknown_service(request.service, cluster)
        return self._questions.ask_leader(asked, missing).then(self._add_to_replicas)

    def _add_to_replicas(self, shown: ReplicaList) -> Promise[ReplicaList]:
        def read(answers: Answers) -> ReplicaList:
            reports = {task: answer.value for answer in answers.values() for task in answer.value["replicas"]}
            rows = []
            for row in shown["results"]:
                report = reports.get(row.get("task"), {})
                seen = report["replicas"][row["task"]] if report else {}
                proxied = [port for service, port in report.get("service_ports", ()) if service == row["service"]]
                rows.append(with_real_ports(with_status(row, seen), seen, proxied))
            return {**shown, "results": rows}

        return self._describe(tasks=tuple([row["task"] for row in shown["results"] if "task" in row])).then(read)

    def add_to_tasks(self, shown: TaskList) -> Promise[TaskList]:
        """Add what only the engines know to a list of tasks."""
        tasks = shown["results"]

        def read(answers: Answers) -> TaskList:
            known: dict[int, Any] = {}
            for answer in answers.values():
                known |= answer.value["replicas"]
            return {**shown, "results": [task | known.get(task["id"], {}) for task in tasks]}

        return self._describe(tasks=tuple([task["id"] for task in tasks])).then(read)

    def add_to_service(self, service: ServiceDetail) -> Promise[ServiceDetail]:
        """Add the published ports of a service, the progress of its pull, and why its engine does not answer."""

        def read(answers: Answers) -> ServiceDetail:
            pulls = [answer.value["pull"] for answer in answers.values() if answer.value["pull"] is not None]
            # While a service changes from containers to processes, both engines report its ports. So do several hosts.
            ports = [
                port | self._host_of(engine) if "problem" in port else port
                for engine, answer in answers.items()
                for port in answer.value["ports"]
            ]
            ports = [port for number, port in enumerate(ports) if port not in ports[:number]]
            # Without its engine, nothing is known about a service, which explains everything else.
            problems = [answer.value["problem"] for answer in answers.values() if answer.value["problem"]]
            refusals = [answer.value["pull_problem"] for answer in answers.values() if "pull_problem" in answer.value]
            detailed = service.copy()
            if pulls:
                detailed["pull"] = pulls[0]
            if refusals:
                detailed["pull_problem"] = refusals[0]
            if ports:
                detailed["ports"] = ports
            if published := show_ports(service, self._offer.published_at):
                reports = [answer.value for answer in answers.values()]
                detailed["published_ports"] = with_free_numbers(published, reports)
            if problems:
                detailed["reason"] = "; ".join(filter(None, [*problems, service.get("reason")]))
            return detailed

        return self._describe(service=service["name"]).then(read)

    def problems(self) -> Promise[list[ProblemView]]:
        """List the problems that the engines of all hosts report."""

        def read(answers: Answers) -> Promise[list[ProblemView]]:
            reports = [
                health | self._host_of(engine) | {"leftovers": self._select_leftovers(health)}
                for engine, answer in answers.items()
                for health in answer.value.get("health", ())
            ]
            projects = sorted({stray["stack"] for report in reports for stray in report.get("strays", ())})
            found = self._list_services_like_compose(projects).then(partial(engine_problems, reports))
            return found.then(partial(self._add_broken_paths, reports))

        return self._describe(with_health=True).then(read)

    def _add_broken_paths(self, engines: list[EngineHealth], known: list[ProblemView]) -> Promise[list[ProblemView]]:
        """Add the problems of broken paths. Without a leader, it is not known whether they matter."""
        paths = select_worst_paths([path for engine in engines for path in engine.get("broken_paths", ())], known)
        if not paths:
            return kept(known)
        asked = or_else(self._questions.ask_leader(PATH_ORIGINS(names=encode_broken_paths(paths))), {})
        return asked.then(lambda origins: [*known, *describe_broken_paths(paths, origins)])

    def find_leftovers(self) -> Promise[dict[str, list[Leftover]]]:
        """List the replicas of clusters that no longer exist, by engine."""

        def read(answers: Answers) -> dict[str, list[Leftover]]:
            by_engine: dict[str, list[Leftover]] = {}
            for engine, answer in answers.items():
                for health in answer.value.get("health", ()):
                    if leftovers := self._select_leftovers(health):
                        by_engine.setdefault(engine, []).extend(leftovers)
            return by_engine

        return self._describe(MEASURE_S, with_health=True).then(read)

    def _select_leftovers(self, health: EngineHealth) -> list[Leftover]:
        """Return an engine's leftovers. Clusters are left out if they still exist but do not run on its host, for
        example because their files are damaged. Only the leader of cluster 0 knows which clusters exist."""
        view = self._door.view
        if view is None or "leftovers" not in health:
            return []
        existing = {self._offer.cluster, *[key_cluster(spec.cluster, spec.version) for spec in view.clusters]}
        return [leftover for leftover in health["leftovers"] if leftover["cluster"] not in existing]

    def _list_services_like_compose(self, projects: list[str]) -> Promise[set[str]]:
        """List the services of those Compose projects that `up` has deployed as stacks. The result is empty if there is
        no leader."""

        def select(stacks: list[StackDetail | None]) -> set[str]:
            services = [service for stack in stacks if stack is not None for service in stack["services"]]
            return {service["name"] for service in services if service.get("like_compose")}

        return all_of([or_else(self._questions.ask_leader(STACK(project)), None) for project in projects]).then(select)

    def volumes(self) -> Promise[list[dict[str, Any]]]:
        """List the named volumes of all engines. Engines that do not answer in time are omitted."""

        def read(answers: Answers) -> list[dict[str, Any]]:
            return [volumes for answer in answers.values() for volumes in answer.value.get("volumes", ())]

        return self._describe(VOLUMES_S, with_volumes=True).then(read)

    def find_neighbours(self, stack: str, networks: tuple[str, ...]) -> Promise[dict[str, list[str]] | None]:
        """List the other projects in these networks of a stack, on all hosts. None if no engine says."""

        def read(answers: Answers) -> dict[str, list[str]] | None:
            reports = [report for answer in answers.values() for report in answer.value.get("neighbours", ())]
            return {name: others for report in reports for name, others in report.items()} if reports else None

        return self._describe(MEASURE_S, networks_of=(stack, networks)).then(read)

    def find_listening(self, services: tuple[str, ...]) -> Promise[dict[str, bool]]:
        """Find out whether any replica of each service listens on a port. Omits those for which no host can tell."""

        def read(answers: Answers) -> dict[str, bool]:
            found = [pair for answer in answers.values() for pair in answer.value.get("listening", ())]
            return {name: (name, True) in map(tuple, found) for name, _ in found}

        return self._describe(VOLUMES_S, listeners_of=services).then(read)

    def machines(self) -> Promise[dict[str, Any]]:
        """Measure what the hosts use, by ID. Hosts that answer late are omitted."""

        def read(answers: Answers) -> dict[str, Any]:
            me = self._directory.hosts.me
            # The container engine comes last, because it also knows its own disk.
            machines = [(engine, answers[engine].value.get("machine")) for engine in sorted(answers, reverse=True)]
            return {engine.partition("@")[2] or me: used for engine, used in machines if used}

        return self._describe(MEASURE_S, with_machine=True).then(read)

    def remove_volume(self, node: str, volume: str) -> Promise[str]:
        """Ask a node's engine to remove its copy of a volume. The result is the reason why the copy still exists, if it
        does."""

        def read(answers: Answers) -> str:
            return "; ".join([answer.value["problem"] for answer in answers.values() if answer.value["problem"]])

        question = partial(RemoveEngineVolume, cluster=self._offer.cluster, node=node, volume=volume)
        return self._ask(self._questions.ask_by_name, question, VOLUMES_S).then(read)

    def find(self, task: int) -> Promise[str | None]:
        """Find the engine that has the replica of a task: `engine/container@HOST`, without a host if it is this one.
        None if no engine has it."""

        def read(answers: Answers) -> str | None:
            for engine, answer in answers.items():
                if "replica" in answer.value["replicas"].get(task, {}):
                    return engine
            return None

        return self._describe(tasks=(task,)).then(read)

    def _host_of(self, engine: str) -> dict[str, str]:
        """Return the address of the engine's host, if there are several."""
        return self._directory.machine_of(engine.partition("@")[2] or self._directory.hosts.me)

    def _describe(self, within_s: float = VIEW_S, **of: Any) -> Promise[Answers]:
        question = partial(DescribeReplicas, cluster=self._offer.cluster, **of)
        return self._ask(self._questions.ask_all, question, within_s)

    def _ask(self, ask: Callable[..., Promise[Answers]], question: Unsent, within_s: float) -> Promise[Answers]:
        """Ask the engines of all hosts. `ask` is a method of `Questions`."""
        if not self._offer.kinds:
            return kept({})
        engines = [engine_actor(kind) for kind in self._offer.kinds]
        gathered: Answers = {}

        def ask_host(host: str) -> Promise[None]:
            asked = ask({engine: f"{engine}{host}" for engine in engines}, question, within_s)
            return asked.then(lambda answers: gathered.update({f"{name}{host}": answers[name] for name in answers}))

        # Host by host, as engines of the same kind have the same name on all.
        hosts = ["", *[f"@{host}" for host in self._directory.hosts.connected]]
        return all_of([ask_host(host) for host in hosts]).then(lambda _: gathered)
