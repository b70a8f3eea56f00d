"""What GET /metrics costs in a cluster with 1,000 services and 10,000 replicas, on the virtual clock."""

from typing import Any

from raftyard.actors import OrchestratorSettings, Virtual, start_orchestrator
from raftyard.actors.messages import cluster_actor
from raftyard.actors.requests import ChangeService
from raftyard.api.resources.metrics import text_of
from raftyard.server.rest_to_actors import ActorClusters

from . import Options, number, sample, talk
from .growth import cpu_us

REPLICAS = 10
"""A service."""


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --services 1000`."""
    runs, services = number(options, "runs", 5), number(options, "services", 1_000)
    with Virtual() as system:
        start_orchestrator(system, OrchestratorSettings(capacity=services * REPLICAS))
        for service in range(services):
            system.ask(cluster_actor("0"), ChangeService(service=f"service-{service}", body={"replicas": REPLICAS}))
        system.run(5.0)
        talk("metrics: all services are there")
        clusters = ActorClusters(system)
        text = text_of(clusters.metrics())
        running = f'raftyard_replicas{{cluster="0",state="running"}} {services * REPLICAS}.0\n'
        assert running in text.decode(), "not all replicas are running"
        return {
            "runs": runs,
            "scrape_cpu_ms": sample(cpu_us(lambda: text_of(clusters.metrics()), 3) / 1_000 for _ in range(runs)),
            "bytes": len(text),
        }
