"""The columns of the tables, shared by all commands."""

from typing import Any

from raftyard.actors.problems.words import format_size, span
lazy from raftyard.actors.responses import NodeView, ServiceLoad, ServiceSummary, TaskView

from .printing import Answer, Column, Table


def _state(task: TaskView) -> str:
    if task.get("is_unknown"):
        return "unknown (node does not respond)"
    health = f" ({task['health']})" if "health" in task else ""
    return f"{task['state'].lower()}{health}"


def _last_exit(task: TaskView) -> str:
    """How the last task in this slot ended, with the last line of its output."""
    reason = task["last_exit"]["reason"] if "last_exit" in task else ""
    how, *output = reason.splitlines() if reason else [""]
    return f"{how}: {output[-1]}" if output else how


def _image(service: ServiceSummary) -> str:
    """Show a service's image. An ID is shortened, as by Docker."""
    image: str = service.get("spec", {}).get("image", "")
    return image[: len("sha256:") + 12] if image.startswith("sha256:") else image


def _cpu(task: TaskView) -> str:
    usage = task.get("usage")
    return f"{usage['cpu_milli'] / 10:.0f} %" if usage else ""


def _memory(task: TaskView) -> str:
    """Format a replica's memory usage. It is empty if the kernel lacks the memory controller, and so does not measure
    it."""
    used = (task.get("usage") or {}).get("memory_mib")
    return "" if used is None else format_size(used, "MiB")


def _total_cpu(service: ServiceLoad) -> str:
    used = service.get("usage", {}).get("cpu_milli")
    return "" if used is None else f"{used['total'] / 10:.0f} %"


def _total_memory(service: ServiceLoad) -> str:
    used = service.get("usage", {}).get("memory_mib")
    return "" if used is None else format_size(used["total"], "MiB")


_HOSTNAME: Column[Any] = Column("Hostname", "hostname", is_rare=True)

_SERVICE_FIGURES: tuple[Column[ServiceSummary | ServiceLoad], ...] = (
    Column("Service", lambda service: service["name"]),
    Column("Mode", lambda service: service.get("mode")),
    Column("Runtime", lambda service: service.get("runtime")),
    Column("Replicas", lambda service: service["replicas"]),
    Column("Running", lambda service: service["running"]),
    Column("Pending", lambda service: service["pending"]),
    Column("Version", lambda service: service.get("version"), is_wide=True),
    Column("Stack", lambda service: service.get("stack"), is_wide=True),
)
_WHY: Column[ServiceSummary | ServiceLoad] = Column("Why", lambda service: service.get("reason"), is_note=True)

SERVICES: Table[ServiceSummary] = Table(*_SERVICE_FIGURES, Column("Image", _image), _WHY)

SERVICES_OF_STATS: Table[ServiceLoad] = Table(*_SERVICE_FIGURES, _WHY)
"""The table of services in a cluster's stats, which contain no specs and therefore no images."""

SERVICES_WITH_USAGE: Table[ServiceLoad] = Table(
    *_SERVICE_FIGURES,
    Column("CPU", _total_cpu, is_rare=True),
    Column("Memory", _total_memory, is_rare=True),
    Column("Restarts", lambda service: service.get("restarts", 0), is_rare=True),
    _WHY,
)
"""The table of services with the total usage of their replicas. 100 % is one core, as in `docker stats`."""

TASKS: Table[TaskView] = Table(
    Column("Replica", "name"),
    Column("Task", lambda task: task["id"]),
    _HOSTNAME,
    Column("Node", lambda task: task["node"]),
    Column("Role", lambda task: task.get("role"), is_rare=True),
    Column("State", _state),
    Column("Version", lambda task: task["version"], is_wide=True),
    Column("Runtime", lambda task: "simulated" if task.get("is_simulated") else task.get("runtime")),
    Column("Address", lambda task: task.get("address"), is_wide=True),
    Column("CPU", _cpu),
    Column("Memory", _memory),
    Column("Restarts", lambda task: task.get("restarts", 0)),
    Column("Last exit", _last_exit, is_note=True),
)

USAGE = TASKS.without("Task", "Role", "State", "Version", "Runtime", "Address", "Last exit")
"""What replicas use, as `docker stats` shows it."""


def _size(copy: Answer) -> str:
    return "" if copy.get("size_mib") is None else format_size(copy["size_mib"], "MiB")


def _age(copy: Answer) -> str:
    return "" if copy.get("age_s") is None else span(copy["age_s"])


_DATA = {"other": "other data", "undecided": "not chosen yet", "old": "leftover"}


def _data(copy: Answer) -> str:
    data = "standby" if copy.get("is_standby") else _DATA.get(copy["data"], copy["data"])
    if copy.get("kept_for_s") is not None:
        data = f"removed, kept for {span(copy['kept_for_s'])}"
    elif copy.get("removed_service"):
        data = "removed, kept until deleted"
    if copy.get("is_missing"):
        data = "missing"
    return f"{data}{'' if copy['is_reachable'] else ', unreachable'}"


VOLUMES: Table[Answer] = Table(
    Column("Volume", "name"),
    _HOSTNAME,
    Column("Nodes", lambda copy: ", ".join(copy["nodes"]) or "a removed host"),
    Column("Data", _data),
    Column("Size", _size),
    Column("Age", _age),
    Column("Used by", lambda copy: ", ".join(copy.get("users", ()))),
)
"""One row for each copy."""


def _backed_up_data(backup: Answer) -> str:
    if backup.get("is_damaged"):
        return "damaged"
    if backup["is_replaced"]:
        return "replaced by a restore"
    if backup.get("lacks"):
        return "incomplete"
    if backup.get("is_unpaused"):
        return "not paused"
    if "release" in backup:
        return f"before release {backup['release']}"
    return "last of earlier data" if backup.get("ends_history") else ""


BACKUPS: Table[Answer] = Table(
    Column("Backup", "id"),
    Column("Time", "time"),
    Column("Size", _size),
    Column("Node", "node"),
    Column("Data", _backed_up_data),
)


def copies_of(volumes: list[Answer]) -> list[Answer]:
    """The rows of VOLUMES. The data of a service counts as used even while it is stopped."""
    rows = []
    for volume in volumes:
        for copy in volume["copies"]:
            services = volume["services"] if copy["data"] == "current" or copy.get("is_standby") else []
            users = copy.get("users") or ([] if "removed_service" in volume else services)
            removal = {key: volume.get(key) for key in ("removed_service", "kept_for_s")}
            rows.append(copy | removal | {"name": volume["name"], "users": users})
        listed = {node for copy in volume["copies"] for node in copy["nodes"]}
        rows += [_row_of_pool(volume, copy) for copy in pool_copies(volume) if copy["node"] not in listed]
    return rows


def pool_copies(volume: Answer) -> list[Answer]:
    """List the copies that a volume has because its stack asks for them."""
    return list(volume.get("pool", {}).get("copies", ()))


def _row_of_pool(volume: Answer, copy: Answer) -> Answer:
    data = "copy" if copy["exists"] else "no copy yet"
    if copy["takes_over"]:
        data = "copy, ready for failover"
    if copy["exists"] and copy["problem"]:
        data = f"lagging {data}"
    return copy | {"name": volume["name"], "nodes": [copy["node"]], "data": data}


STACKS: Table[Answer] = Table(
    Column("Stack", "name"),
    Column("Version", "version"),
    Column("Services", "service_count"),
    Column("Replicas", "replicas"),
    Column("Running", "running"),
    Column("Pending", "pending"),
)


def _node_status(node: NodeView) -> str:
    """Show a node's status, or its health if that says more. For example, a broken node is also down once none of its
    replicas answers, but is shown as broken."""
    health = node.get("health")
    return str(node["status"] or "") if health is None or (health, node["status"]) == ("degraded", "down") else health


NODES: Table[NodeView] = Table(
    _HOSTNAME,
    Column("Node", lambda node: node.get("id") or node["stats"].get("id") or node["address"]),
    Column("Address", lambda node: node["address"]),
    Column("Status", _node_status),
    Column("Role", lambda node: node["stats"].get("state", "stopped").lower()),
    Column("Availability", "stats.availability"),
    Column("Slots", "stats.capacity"),
    Column("Used", "stats.load"),
    Column("Term", "stats.term"),
    Column("Committed", "stats.commit_index", is_wide=True),
    Column("Labels", "stats.labels", is_wide=True),
    Column("Why", "stats.reason", is_note=True),
)

HOSTS: Table[Answer] = Table(
    _HOSTNAME,
    Column("Host", "id"),
    Column("Address", "address"),
    Column("Reached at", "reached_at", is_rare=True),
    Column("API", "api"),
    Column("Version", "version"),
    Column("Nodes", lambda host: ", ".join(host["nodes"])),
    Column("This server", lambda host: "yes" if host["is_here"] else ""),
    Column("Role", "role"),
    Column("Problem", "problem", is_note=True, is_rare=True),
)

TOKENS: Table[Answer] = Table(
    Column("Token", "name"),
    Column("Rights", lambda token: ", ".join(token["rights"])),
    Column("Created", "created_at"),
    Column("Expires", lambda token: "expired" if token["has_expired"] else token["expires_at"] or "never"),
)

CERTIFICATES: Table[Answer] = Table(
    Column("Certificate", "name"),
    Column("Also for", lambda certificate: ", ".join(certificate["names"][1:])),
    Column("Source", "source"),
    Column("Expires", lambda certificate: "expired" if certificate["has_expired"] else certificate["expires_at"]),
)

RECEIVERS: Table[Answer] = Table(
    Column("Receiver", "name"),
    Column("URL", "url"),
    Column("Gets", lambda receiver: "heartbeats" if receiver["is_heartbeat"] else "messages"),
    Column("Waiting", "waiting"),
    Column("Problem", "problem"),
)

REGISTRIES: Table[Answer] = Table(Column("Registry", "name"), Column("Username", "username"))

MOVES: Table[Answer] = Table(
    Column("Replica", lambda move: f"{move['service']}.{move['slot']}"),
    Column("From", "from"),
    Column("To", "to"),
)

CLUSTERS: Table[Answer] = Table(
    Column("Cluster", "id"),
    Column("Leader", lambda cluster: leader_of(cluster)),
    Column("Nodes", "node_count"),
    Column("Services", lambda cluster: len(cluster["services"])),
    Column("Replicas", lambda cluster: _total(cluster, "replicas")),
    Column("Running", lambda cluster: _total(cluster, "running")),
    Column("Pending", lambda cluster: _total(cluster, "pending")),
)


def leader_of(cluster: Answer) -> str | None:
    leader: str | None = cluster["leader"]
    return next(iter(NODES.names([node for node in cluster["nodes"] if node["address"] == leader])), leader)


def _total(cluster: Answer, field: str) -> int:
    return sum(service[field] for service in cluster["services"])


TABLES: dict[str, Table[Any]] = {
    "clusters": CLUSTERS,
    "hosts": HOSTS,
    "services": SERVICES,
    "nodes": NODES,
    "stacks": STACKS,
    "volumes": VOLUMES,
    "tokens": TOKENS,
    "certificates": CERTIFICATES,
    "receivers": RECEIVERS,
    "registries": REGISTRIES,
}
"""The table for each kind of object, by the path of its list in the API."""
