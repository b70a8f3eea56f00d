"""Releases, and the rollbacks that users ask for.

When an entry is applied, `recording.py` notes what it has changed, and `retention.py` later discards that record.
Before a rollback enters the log, `choice.py` decides where a rollback goes, and `plans.py` makes a command of that,
which `restoring.py` applies.

Only `choice.py`, `doubts.py`, `repairs.py`, `plans.py` and `wording.py` may change freely, and `apply` never uses them.
They use `differences.py`, `guards.py` and `reading.py`, but log entries depend on those three files as well.
"""
