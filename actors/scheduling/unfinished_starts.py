"""Finds the replicas that the leader must not stop on its own initiative (`docs/decisions/interruptions.md`)."""

from __future__ import annotations

from ..state.machine import ClusterState
from ..state.specs.volumes import writes_data
from ..state.values.records import ServiceRecord
from ..state.values.task_states import TaskState


def has_unfinished_start(state: ClusterState, service: ServiceRecord) -> bool:
    """Check whether a replica with data may be importing, migrating or recovering."""
    if not (service.has_volumes or writes_data(service.spec)):
        return False
    return bool(state.desired_tasks(service.name).on(state.node_table().ready).in_state(TaskState.STARTING))
