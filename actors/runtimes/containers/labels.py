"""The labels by which Raftyard finds what it has created in an engine."""

LABEL = "raftyard."
"""The prefix of all of them."""
WARNINGS = f"{LABEL}warnings"
"""A label on replicas. It contains what the engine discarded or warned about when it created them."""
IN_DOCKER_NETWORKS = f"{LABEL}in-docker-networks"
"""A label on the networks and replicas that are replaced when their stack leaves Docker's networks. Its value is the
stack."""
PRIVATE_PORTS = f"{LABEL}private-ports"
"""A label on replicas. It lists the ports of a remote engine's machine that only this host may reach."""
CONFINED = f"{LABEL}confined"
"""A label on the replicas of a trial, whose networks must not reach the outside."""
KEPT_VOLUMES = f"{LABEL}kept-volumes"
"""A label on all containers in Podman. It lists the anonymous volumes that they mount by name
(`client/engine_client.py`)."""
