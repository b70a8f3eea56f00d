"""Why something waits or has failed, as values. A cause becomes a sentence only where it is shown.

`kinds.py` has the causes that are stored or sent to other hosts, and `packed.py` encodes them. `stored.py` has the
texts that stand for the kinds up to version 0.4. `delays.py` has the causes that the state derives when it is asked.
`core.py` is the only file here that the core uses.
"""
