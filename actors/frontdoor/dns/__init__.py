"""Requests about DNS, and the upkeep of records. Only `part.py` is loaded until a cluster needs more."""
