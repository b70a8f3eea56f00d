"""Whether a change or a drain is in progress, has succeeded, or has failed and why.

`verdicts.py` decides this once for services, and `drains.py` for nodes: for REST, the command line, `Client`, scenarios
and the dashboard. `changes.py` is how the verbs of programs and scenarios send a change, and wait for that verdict.
"""
