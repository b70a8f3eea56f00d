"""Copies the hosts of a real cluster, and the placement and start times of a stack there. It only sends GET."""

from collections import Counter
from collections.abc import Iterable, Mapping
from statistics import median

from msgspec.structs import replace

from raftyard.actors.errors import RaftyardError
from raftyard.actors.projects.path_decisions import tied_nodes
from raftyard.actors.rehearsal.hosts import RehearsedHost, RehearsedNode
from raftyard.actors.rehearsal.project import REPLACE_AFTER_S, Surroundings
from raftyard.actors.state.specs.constraints import Machine
from raftyard.actors.state.specs.volumes import is_anonymous, slot_with
from raftyard.api.client import Client

from ..client.connection import connect
from ..client.lookups import find_stack
from ..errors import failed_by
from ..output.printing import Answer


def copy_cluster(url: str, stack: str) -> Surroundings:
    """Describe the cluster at this URL. Raises Failed."""
    try:
        return _read_cluster(connect(url, None), stack)
    except RaftyardError as error:
        raise failed_by(error) from None


def _read_cluster(client: Client, stack: str) -> Surroundings:
    machines: dict[str, list[Answer]] = {}
    for node in client.nodes():
        details = node | client.ask("GET", f"nodes/{node['id']}")
        machines.setdefault(node.get("host_id", ""), []).append(details)
    groups = list(machines.values())
    numbers = {node[key]: number for number, nodes in enumerate(groups) for node in nodes for key in ("id", "address")}

    def number_hosts(nodes: Iterable[str]) -> tuple[int, ...]:
        return tuple(sorted({numbers[node] for node in nodes if node in numbers}))

    deployed = find_stack(client, stack)
    services = {service["name"]: service for service in deployed["services"]} if deployed else {}
    tasks = {name: client.all(f"services/{name}/tasks")["results"] for name in services}
    volumes = [volume for volume in client.all("volumes")["results"] if services.keys() & volume["services"]]
    places = {name: number_hosts(volume["nodes"]) for volume in volumes for name in volume["services"]}
    for name, own in tasks.items():
        running = [task["node"] for task in own if task["desired"] == "RUNNING" and task.get("role") != "standby"]
        places[name] = number_hosts(running) or places.get(name, ())
    reserved: list[Counter[str]] = [Counter() for _ in groups]
    for name, task in [(name, task) for name, own in tasks.items() for task in own if task["node"] in numbers]:
        reserved[numbers[task["node"]]].update(_count_reservations(services[name]["spec"].get("reservations", {})))
    return Surroundings(
        hosts=tuple([_describe_host(nodes, own) for nodes, own in zip(groups, reserved, strict=True)]),
        is_copied=True,
        places=places,
        ties={name: number_hosts(nodes) for name, service in services.items() if (nodes := tied_nodes(service))},
        replicas={name: service["spec"].get("replicas", 1) for name, service in services.items()},
        start_times_s={
            name: median(times_s)
            for name, own in tasks.items()
            if (times_s := [task["start_s"] for task in own if "start_s" in task])
        },
        with_image_volumes=frozenset(
            [slot_with(volume["name"])[0] for volume in volumes if is_anonymous(volume["name"])]
        ),
        replace_after_s=client.ask("GET", "settings").get("replace_after_s") or REPLACE_AFTER_S,
    )


def _count_reservations(reservations: Answer) -> dict[str, int]:
    counted = {name: reservations.get(name, 0) for name in ("cpu_milli", "memory_mib", "gpus")}
    return counted | dict(reservations.get("custom", {}))


def _describe_host(nodes: list[Answer], own: Mapping[str, int]) -> RehearsedHost:
    """Describe a host for the rehearsal. The resources that the stack has reserved there (`own`) count as free
    again."""
    free: Counter[str] = Counter()
    for node in nodes:
        free.update({name: has - node.get("taken", {}).get(name, 0) for name, has in node.get("resources", {}).items()})
    return RehearsedHost(
        nodes=tuple(map(_describe_node, nodes)),
        resources={name: max(0, count + own.get(name, 0)) for name, count in free.items()},
        is_drained=all(node.get("availability") == "drain" for node in nodes),
    )


def _describe_node(node: Answer) -> RehearsedNode:
    usual = RehearsedNode(name=node["id"], labels=node.get("labels", {}), ip=node["address"].rpartition(":")[0])
    platform = node.get("platform", {})
    return replace(
        usual,
        machine=Machine(
            hostname=node.get("hostname", ""),
            os=platform.get("os") or usual.machine.os,
            arch=platform.get("arch") or usual.machine.arch,
        ),
        role="manager" if node.get("votes") else "worker",
        gpu_model=node.get("gpus", {}).get("model", ""),
    )
