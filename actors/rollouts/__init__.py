"""Whether a change of services is in progress, has succeeded, or has failed and why.

`verdicts.py` decides this once, for REST, the command line, `Client`, scenarios and the dashboard.
"""
