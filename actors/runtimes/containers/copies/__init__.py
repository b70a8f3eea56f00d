"""The pools of a container engine. `access.py` loads them once a host has any."""
