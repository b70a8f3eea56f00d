"""Collects the metrics that this host has about its cluster. This causes no work for other hosts or for container
engines."""

from ...leader import VOTERS
from ...messages import PORT_PUBLISHER, AskMetrics, node_actor
from ...replicas.engine_messages import engine_actor
from ...requests import DescribeMetrics
from ...responses import ClusterMetrics
from ...state.values.records import StateEvent
from ...system import Promise
from ..base.part import Part, PartContext, handles
from ..base.questions import GATHER_S, Answers


class Metrics(Part):
    """Asks the nodes, engines and published ports of this host, and counts replicas that have ended."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._engines = [engine_actor(kind) for kind in self._offer.kinds]
        self._exits: dict[str, list[int]] = {}
        """For each service, how many of its replicas have ended by themselves: successfully, and otherwise. Replicas
        that have ended with their engine or machine do not count."""

    def happened(self, event: StateEvent) -> None:
        """Update the counts of ended replicas from an event."""
        if event.kind == "tasks-ended":
            states = event.data["states"]
            succeeded, interrupted = states.get("COMPLETE", 0), states.get("SHUTDOWN", 0)
            exits = self._exits.setdefault(event.data["service"], [0, 0])
            exits[0] += succeeded
            exits[1] += event.data["replicas"] - succeeded - interrupted
        elif event.kind == "service-removed":
            self._exits.pop(event.data["service"], None)

    @handles(DescribeMetrics)
    def describe(self, _: DescribeMetrics) -> Promise[ClusterMetrics]:
        """Collect the metrics from all local actors that answer in time."""
        nodes, me = self._nodes(), self._door.context.name
        leader = self._claims.leader if self._claims.leader in nodes else None
        others = [name for name in (*self._engines, PORT_PUBLISHER) if self._door.context.is_alive(name)]

        def message(ref: int, name: str) -> AskMetrics:
            counts = name in nodes and leader in (None, name)
            return AskMetrics(ref=ref, reply_to=me, cluster=self._offer.cluster, counts_services=counts)

        def answered(answers: Answers) -> ClusterMetrics:
            members = [answers[node].value for node in nodes if node in answers]
            counted = [member.pop("counts") for member in members]
            databases = {name: database for member in members for name, database in member.pop("databases").items()}
            pools = {stack: pool for member in members for stack, pool in member.pop("pools").items()}
            ports = answers.get(PORT_PUBLISHER)
            return {
                "id": self._door.id,
                "members": members,
                "counts": next((counts for counts in counted if counts is not None), None),
                "databases": databases,
                "pools": pools,
                "replicas": [replica for name in self._engines if name in answers for replica in answers[name].value],
                "ports": [] if ports is None else ports.value,
                "exits": {service: (succeeded, failed) for service, (succeeded, failed) in self._exits.items()},
            }

        actors = {node: node_actor(self._door.id, node) for node in nodes} | {name: name for name in others}
        return self._questions.ask_actors(actors, message, GATHER_S).then(answered)

    def _nodes(self) -> tuple[str, ...]:
        """The voters on this host, or one of its other nodes."""
        here = tuple([spec.name for spec in self._directory.here()])
        voters = self._voters() or here[:VOTERS]
        return tuple([node for node in here if node in voters]) or here[:1]
