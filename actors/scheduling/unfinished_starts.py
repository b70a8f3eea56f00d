"""Finds the replicas that the leader must not stop on its own initiative (`docs/decisions/interruptions.md`)."""

from ..causes.kinds import UpdateRolledBack
from ..causes.stored import decode
from ..state.machine import ClusterState
from ..state.specs.service_data import describe_data
from ..state.tables.tasks import NO_TASKS, Tasks
from ..state.values.records import ServiceRecord
from ..state.values.task_states import TaskState


def has_unfinished_start(state: ClusterState, service: ServiceRecord) -> bool:
    """Check whether a replica with data may be importing, migrating or recovering."""
    if not describe_data(service.spec, service.owner).is_written_to_disk:
        return False
    return bool(state.desired_tasks(service.name).on(state.node_table().ready).in_state(TaskState.STARTING))


def spared_by_rollback(state: ClusterState, service: ServiceRecord, outdated: Tasks) -> Tasks:
    """Select the replicas with data that finish their start before an automatic rollback replaces them."""
    update = service.update
    # The members of a database with standbys may be waiting for each other.
    if update is None or not update.is_rolling_back or service.spec.standbys:
        return NO_TASKS
    if not decode(update.message, UpdateRolledBack):
        return NO_TASKS  # A user has asked for it.
    spared, stored = outdated.in_state(TaskState.STARTING), state.service_table().known(service.name)
    for version in spared.version_numbers():
        if not describe_data(stored.template_at(version), service.owner).is_written_to_disk:
            spared = spared.not_of_version(version)
    return spared
