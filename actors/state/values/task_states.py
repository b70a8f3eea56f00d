"""The states of a task: SwarmKit's fourteen states with their numbers. A task only moves to a higher one."""

from enum import IntEnum


class TaskState(IntEnum):
    """Below COMPLETE, a task is alive. The leader sets the states up to ASSIGNED, and the agent reports the others.

    Containers and processes are PREPARING without their image, READY until they are started, and STARTING until their
    health check passes. A task that should run and is reported as SHUTDOWN has ended with its engine or machine.
    """

    NEW = 0
    PENDING = 64
    ASSIGNED = 192
    ACCEPTED = 256
    PREPARING = 320
    READY = 384
    STARTING = 448
    RUNNING = 512
    COMPLETE = 576
    SHUTDOWN = 640
    FAILED = 704
    REJECTED = 768
    REMOVE = 800
    ORPHANED = 832


RUNNING = int(TaskState.RUNNING)
"""For comparisons with columns: numpy takes eight times as long with a member of an enumeration."""

STATES = {int(state): state for state in TaskState}
"""By number. Looking up a state here takes a fifth of the time of `TaskState(number)`."""

NUMBERS = frozenset(int(state) for state in TaskState)
"""Only for membership tests: sets must not be iterated here."""
