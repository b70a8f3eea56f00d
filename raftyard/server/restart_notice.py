"""A server that stops tells its clusters that its replicas keep running, so that they are not replaced meanwhile."""

from collections.abc import Iterable
from contextlib import suppress
from threading import Thread

from raftyard.actors import Live
from raftyard.actors.errors import RaftyardError
from raftyard.actors.frontdoor.nodes.changes import ServerRestarts
from raftyard.actors.messages import ORCHESTRATOR, cluster_actor
from raftyard.actors.requests import ListClusters
from raftyard.actors.runtimes.interface import EngineAway, Runtime

WITHIN_S = 2.0
"""How long the announcement may take. Without a leader or an answer from an engine, the server stops after this time
anyway."""


def announce_restart(system: Live, engines: Iterable[Runtime]) -> None:
    """Announce the restart to the clusters, unless an engine has stopped, and with it the replicas."""
    thread = Thread(target=_announce, args=(system, engines), daemon=True)
    thread.start()
    thread.join(WITHIN_S)


def _announce(system: Live, engines: Iterable[Runtime]) -> None:
    with suppress(EngineAway, RaftyardError):
        for engine in engines:
            engine.list_replicas()
        for cluster in system.ask(ORCHESTRATOR, ListClusters(), WITHIN_S):
            system.ask(cluster_actor(cluster), ServerRestarts(), WITHIN_S)
