"""The labels by which Raftyard finds what it has created in an engine."""

LABEL = "raftyard."
"""The prefix of all of them."""
WARNINGS = f"{LABEL}warnings"
"""On replicas, with what the engine has discarded or warned about when it created them."""
IN_DOCKER_NETWORKS = f"{LABEL}in-docker-networks"
"""With their stack, on the networks and replicas that are replaced when it leaves Docker's networks."""
