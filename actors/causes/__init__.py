"""Why something waits or has failed, as values. A cause becomes a sentence only where it is shown.

`kinds.py` has the causes that are stored or sent to other hosts, and `stored.py` the texts that stand for them there.
`delays.py` has those that the state derives when it is asked.
"""
