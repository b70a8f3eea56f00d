"""What a change destroys or exposes, and which of that a script has to confirm.

Every change is first described as a `Proposal` (`proposals.py`), whichever command or interface makes it. Then
`list_dangers` (`comparison.py`) compares the services before and after it (`sides.py`), one subject at a time.
`consent.py` has the rule that says who is asked. No log entry depends on any of this.
"""
