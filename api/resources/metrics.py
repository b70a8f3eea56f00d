"""The metrics of a host in the text format of Prometheus, built for each request from what the host knows."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Literal

from prometheus_client import core, generate_latest  # type: ignore[import-not-found, unused-ignore]

from raftyard.build import build_version

lazy from ..interface import HostMetrics

Samples = Iterable[tuple[Sequence[str], float]]
"""Each sample has the values of its labels, and the metric's value."""

SERVICE, STATE, NODE = ("cluster", "service"), ("cluster", "state"), ("cluster", "node")
REPLICA, PORT = (*SERVICE, "replica"), (*SERVICE, "port")
MEMBER, STACK = (*REPLICA, "node"), ("cluster", "stack")
BYTES_PER_MIB = 1 << 20
ROLES = ("leader", "follower", "candidate", "learner", "worker")
OF_SERVICES = {"wanted": "Replicas that should run.", "running": "Replicas that are running."}
OF_REPLICAS: dict[str, tuple[str, Literal["cpu_milli", "memory_mib"], float]] = {
    "cpu_cores": ("CPU usage of a container or process.", "cpu_milli", 0.001),
    "memory_bytes": ("Memory usage of a container or process.", "memory_mib", BYTES_PER_MIB),
}
OF_PORTS = {
    "connections": "Clients of a published TCP port.",
    "unserved": "Clients for which no replica could be reached.",
    "received_bytes": "Data received from clients.",
    "sent_bytes": "Data sent to clients.",
}
OF_RAFT = {
    "has_leader": "Whether the node has heard from a leader in the last few seconds.",
    "term": "The node's current Raft term.",
    "commit_index": "The index of the last log entry that the node knows is committed.",
    "applied_index": "The index of the last log entry that the node has applied.",
}


def text_of(host: HostMetrics) -> bytes:
    """The response to Prometheus."""
    registry = core.CollectorRegistry(auto_describe=False)
    registry.register(_Collector(host))
    text: bytes = generate_latest(registry)
    return text


class _Collector:
    def __init__(self, host: HostMetrics) -> None:
        self._host = host

    def collect(self) -> Iterator[core.Metric]:
        """All metrics, for the library."""
        yield _gauge("build_info", "The version of Raftyard.", ("version",), [((build_version(),), 1)])
        yield from self._cluster()
        yield from self._databases()
        yield from self._copies()
        yield from self._replicas()
        yield from self._ports()
        yield from self._raft()
        if self._host.disk is not None:
            used, free = self._host.disk
            yield _gauge("data_bytes", "The size of the logs and snapshots of this host.", (), [((), used)])
            yield _gauge("data_free_bytes", "Free space on the disk of the logs and snapshots.", (), [((), free)])

    def _list(self, field: str) -> list[tuple[str, Any]]:
        """List the items that the clusters have in this field, each with the ID of its cluster."""
        return [(cluster["id"], item) for cluster in self._host.clusters for item in cluster[field]]

    def _cluster(self) -> Iterator[core.Metric]:
        known = [
            (cluster["id"], cluster["counts"], cluster["exits"]) for cluster in self._host.clusters if cluster["counts"]
        ]
        services = [
            ((id, service.name), service, exits) for id, counts, exits in known for service in counts["services"]
        ]
        for name, text in OF_SERVICES.items():
            samples = [(labels, getattr(service, name)) for labels, service, _ in services]
            yield _gauge(f"service_replicas_{name}", text, SERVICE, samples)
        exited = [
            ((*labels, result), many)
            for labels, service, exits in services
            for result, many in zip(("success", "failure"), exits.get(service.name, (0, 0)), strict=True)
            if many or result == "failure"  # A count from 0 shows the first failure.
        ]
        text = "Replicas that exited on their own. They are restarted according to the restart policy."
        yield _counter("service_exits", text, (*SERVICE, "result"), exited)
        for name, text in {
            "replicas": "Replicas that should run, by state.",
            "nodes": "Nodes, by state.",
        }.items():
            samples = [((id, state), many) for id, counts, _ in known for state, many in counts[name].items()]
            yield _gauge(name, text, STATE, samples)

    def _databases(self) -> Iterator[core.Metric]:
        found = [
            ((cluster["id"], name), view)
            for cluster in self._host.clusters
            for name, view in cluster["databases"].items()
        ]
        served = [(labels, view["primary"] is not None) for labels, view in found]
        yield _gauge("database_has_primary", "Whether a database with standbys accepts writes.", SERVICE, served)
        safe = [(labels, view["survives_failure"]) for labels, view in found]
        yield _gauge("database_survives_failure", "Whether it would survive the failure of any host.", SERVICE, safe)
        members = [
            ((*labels, str(member["slot"]), member["node"]), member, view)
            for labels, view in found
            for member in view["members"]
            if member["node"] is not None
        ]
        primary = [(labels, member["node"] == view["primary"]) for labels, member, view in members]
        yield _gauge("database_primary", "1 for the replica that accepts writes.", MEMBER, primary)
        lags = [(labels, member["lag_bytes"]) for labels, member, _ in members if member["lag_bytes"] is not None]
        yield _gauge("database_lag_bytes", "How far a standby that streams is behind its primary.", MEMBER, lags)

    def _copies(self) -> Iterator[core.Metric]:
        pools = [
            ((cluster["id"], stack), pool)
            for cluster in self._host.clusters
            for stack, pool in cluster["pools"].items()
        ]
        safe = [(labels, any(copy["takes_over"] for copy in pool["copies"])) for labels, pool in pools]
        yield _gauge("copy_takes_over", "Whether a stack would fail over to a copy automatically.", STACK, safe)
        copies = [((*labels, copy["node"]), copy["age_s"]) for labels, pool in pools for copy in pool["copies"]]
        ages = [(labels, age_s) for labels, age_s in copies if age_s is not None]
        yield _gauge("copy_age_seconds", "The age of the data in a copy of a stack's volumes.", (*STACK, "node"), ages)

    def _replicas(self) -> Iterator[core.Metric]:
        replicas = [((id, item["service"], str(item["slot"])), item) for id, item in self._list("replicas")]
        for name, (text, metric, factor) in OF_REPLICAS.items():
            measured = [(labels, replica[metric]) for labels, replica in replicas]
            used = [(labels, amount * factor) for labels, amount in measured if amount is not None]
            yield _gauge(f"replica_{name}", text, REPLICA, _add_up(used))

    def _ports(self) -> Iterator[core.Metric]:
        ports = [((id, port["service"], str(port["port"])), port) for id, port in self._list("ports")]
        for (name, text), field in zip(OF_PORTS.items(), ("connections", "unserved", "received", "sent"), strict=True):
            yield _counter(f"port_{name}", text, PORT, _add_up([(labels, port[field]) for labels, port in ports]))
        answers = [((*labels, code), many) for labels, port in ports for code, many in port["answers"].items()]
        yield _counter("port_responses", "HTTP responses, by status class.", (*PORT, "code"), _add_up(answers))
        took = core.HistogramMetricFamily(
            "raftyard_port_response_seconds",
            "Time from an HTTP request to the start of its response.",
            labels=PORT,
        )
        buckets: defaultdict[Sequence[str], Counter[str]] = defaultdict(Counter)
        for labels, port in ports:
            buckets[labels].update(port["took"])
        for shared_labels, took_s in _add_up([(labels, port["took_s"]) for labels, port in ports]):
            took.add_metric(shared_labels, list(buckets[shared_labels].items()), took_s)
        yield took

    def _raft(self) -> Iterator[core.Metric]:
        members = [((id, member["node"]), member) for id, member in self._list("members")]
        for name, text in OF_RAFT.items():
            yield _gauge(f"raft_{name}", text, NODE, [(labels, member[name]) for labels, member in members])
        roles = [((*labels, role), member["role"] == role) for labels, member in members for role in ROLES]
        yield _gauge("raft_role", "1 for the current role of the node.", (*NODE, "role"), roles)


def _add_up(samples: Samples) -> Samples:
    """Add up the samples with equal labels, which Prometheus forbids. A port can be published on several addresses, and
    a slot has two replicas while one replaces the other."""
    totals: defaultdict[Sequence[str], float] = defaultdict(float)
    for labels, value in samples:
        totals[labels] += value
    return totals.items()


def _gauge(name: str, text: str, labels: Sequence[str], samples: Samples) -> core.Metric:
    return _filled(core.GaugeMetricFamily(f"raftyard_{name}", text, labels=labels), samples)


def _counter(name: str, text: str, labels: Sequence[str], samples: Samples) -> core.Metric:
    """Build a counter. prometheus-client appends `_total` to its name."""
    return _filled(core.CounterMetricFamily(f"raftyard_{name}", text, labels=labels), samples)


def _filled(family: core.GaugeMetricFamily | core.CounterMetricFamily, samples: Samples) -> core.Metric:
    for values, value in samples:
        family.add_metric(values, value)
    return family
