"""The pools of a container engine. Only `access.py` is imported on a host without any."""
