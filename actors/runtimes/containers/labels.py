"""The labels by which Raftyard finds what it has created in an engine."""

LABEL = "raftyard."
"""The prefix of all of them."""
WARNINGS = f"{LABEL}warnings"
"""On replicas, with what the engine has discarded or warned about when it created them."""
