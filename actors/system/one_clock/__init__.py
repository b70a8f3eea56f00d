"""Makes an ordinary Pykka program follow virtual time, or says where it does not.

`replacements.py` lists what is replaced in the standard library: `clocks.py`, `threads.py` and `locks.py`. Each asks
`callers.py` whether the program has called it. Without `Virtual(one_clock=True)`, they only warn, through `notices.py`.
In both cases, `polling.py` and `watchdog.py` keep a test from hanging, and `unsimulated.py` names what stays real.
"""
