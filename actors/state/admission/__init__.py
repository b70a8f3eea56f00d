"""The leader's decision when a version may run. Begin with `gate.py`. No log entry depends on this folder."""
