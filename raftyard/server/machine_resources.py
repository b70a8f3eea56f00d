"""The resources of this machine, for nodes whose capacity is measured."""

import os

from raftyard.actors.portable.machine import memory_bytes

_MIB = 1024 * 1024


def share_of_machine(nodes: int) -> dict[str, int]:
    """Divide the processors and memory of this machine equally among this many nodes, and return one share."""
    memory = memory_bytes()
    processors = os.process_cpu_count() or 1
    return {"cpu_milli": max(1, 1000 * processors // nodes), "memory_mib": max(1, memory // _MIB // nodes)}
