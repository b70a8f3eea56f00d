"""Makes an ordinary Pykka program follow virtual time, or says where it does not.

`replacements.py` lists what is replaced in the standard library: `clocks.py`, `dates.py`, `threads.py` and `locks.py`.
`stored_clocks.py` finds the clocks that the program has stored earlier. Each replacement asks `callers.py` whether the
program has called it. Without `one_clock=True`, it only warns, through `notices.py`. In both cases, `polling.py` and
`watchdog.py` keep a test from hanging. `busy_waits.py` notices loops that read no clock, and `unsimulated.py` names
what stays real. `clock_libraries.py` hides the replacements from time-machine and freezegun.
"""
