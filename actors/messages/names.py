"""The names of the platform's actors. `protocol/specs.py` names the actors of the core."""

ARCHIVER = "archiver"
DOMAIN_PUBLISHER = "domains"
NOTIFIER = "notifier"
PORT_PUBLISHER = "doors"
HOST = "host"
ORCHESTRATOR = "orchestrator"


def agent_actor(cluster: str, node: str) -> str:
    """The name of the actor that runs a node's replicas."""
    return f"cluster/{cluster}/agent/{node}"


def nested_node(parent_node: str, task: int) -> str:
    """The name of a nested cluster's node: the task on that node. It contains the location, and is never reused."""
    return f"{parent_node}.{task}"
