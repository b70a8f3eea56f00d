"""The labels by which Raftyard finds what it has created in an engine."""

LABEL = "raftyard."
"""The prefix of all of them."""
