"""Finds the problems of nodes."""

from collections.abc import Collection, Iterator, Mapping

from ..messages import EngineOutage
from ..responses import ProblemView
from ..state.machine import ClusterState
from ..state.tables.nodes import NodeTable
from ..state.tables.volumes import VolumeTable
from .engines import EngineHealth, problem_of_engine
from .headline import Activity, what_runs
from .kinds import problem
from .words import some


def node_problems(state: ClusterState, without_engine: Collection[str], activity: Activity) -> Iterator[ProblemView]:
    """Report the problems of nodes. The nodes `without_engine` answer, but their own container engine does not."""
    # For a broken node, the part that does not work is named instead.
    down = tuple([node.name for node in state.nodes() if node.status == "down" and node.health != "broken"])
    silent = tuple([name for name in down if name not in without_engine])
    if silent:
        are = "is" if len(silent) == 1 else "are"
        yield problem(
            "nodes-unreachable",
            nodes=silent,
            what=f"{some(silent)} {are} unreachable",
            running=what_runs(activity),
        )
    for name in down:
        if name in without_engine:
            yield problem(
                "engine-away",
                nodes=(name,),
                engine=f"The container engine of {name}",
                part="container",
                host=name,
                reason="Its replicas are replaced.",
            )


def problem_of_broken_engine(state: ClusterState, nodes: Mapping[str, EngineOutage], address: str) -> ProblemView:
    """Describe the engine that these broken nodes share. Deployments use other nodes instead, so this problem does not
    make them fail."""
    answers = [
        None if task in outage.unknown else task in outage.answering
        for node, outage in nodes.items()
        for task in state.tasks_on(node).desired().running().ids.tolist()
    ]
    reason = next(iter(nodes.values())).reason
    engine: EngineHealth = {"kind": "container", "away": reason, "answers": answers, "ports": [], "unhealthy": {}}
    found = problem_of_engine(engine | {"host": address} if address else engine)
    del found["fails_after_s"]
    advice = "Until it is repaired, other hosts run its replicas, except for those that still answer or have data."
    return found | {"nodes": list(nodes), "reason": f"{found['reason']} {advice}"}


def silence_problems(state: ClusterState, silent: tuple[str, ...], grace_s: int) -> Iterator[ProblemView]:
    """Report the `silent` nodes, which do not answer, and count as down after `grace_s`."""
    table, volume_table = state.node_table(), state.volume_table()
    volumes = tuple(
        [
            name
            for name in volume_table.places
            if any(_are_silent(table, engines, silent) for engines in _places(volume_table, name))
        ]
    )
    yield problem(
        "nodes-silent",
        nodes=silent,
        what=f"{some(silent)} {'is' if len(silent) == 1 else 'are'} not responding",
        grace_s=grace_s,
        unless=f", except for replicas that need the data of {some(volumes, 'volume')}" if volumes else "",
    )


def _places(volumes: VolumeTable, volume: str) -> list[tuple[str, ...]]:
    """The engines to which replicas with this volume are bound. Each member of a database has its own."""
    database = volumes.databases.with_volume(volume)
    if database is None:
        return [volumes.engines_with(volume)]
    return [(engine,) for engine in database.engines if engine is not None]


def _are_silent(table: NodeTable, engines: tuple[str, ...], silent: Collection[str]) -> bool:
    nodes = table.among(table.using(*engines) & table.ready)
    return bool(nodes) and all(node.name in silent for node in nodes)
