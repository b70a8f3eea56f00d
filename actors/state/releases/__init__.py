"""Releases, and the rollbacks that users ask for.

In the log, `recording.py` notes what each entry has changed, and `retention.py` forgets it again. Before the log,
`choice.py` decides where a rollback goes, and `plans.py` makes a command of that, which `restoring.py` applies.

Only `choice.py`, `doubts.py`, `repairs.py`, `plans.py` and `wording.py` may change freely, and `apply` never uses them.
They read the facts of `differences.py`, `guards.py` and `reading.py`, on which entries depend, too.
"""
