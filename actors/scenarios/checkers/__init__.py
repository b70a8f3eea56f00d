"""The properties that a scenario can check, one per file, as in `always: [raft, no-replica-lost]`."""
