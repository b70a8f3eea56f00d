"""Recognises a migration that others name in the short form of `depends_on`, so that it is not taken for a server.

Such a service has an inferred restart policy (`parsing/compose/restarts.py`). Once it has exited with code 0 by itself,
its later versions are not restarted, because a migration that fails halfway would change its data again and again.
"""

from ...tables import exit_history
from ...tables.cluster_tables import ClusterTables
from ...values.task_states import TaskState

MAX_RUN_MS = 300_000
"""If a deployment finds a service that has been running for longer, the service has become a server."""


def looks_like_one_off(tables: ClusterTables, name: str) -> bool:
    """Judge a service by its past, just before it is changed or removed. A failed run does not undo the judgement."""
    service = tables.services.find(name)
    if service is None:
        return name in tables.removed and tables.removed[name].is_one_off
    if running := tables.replicas_of(service).running():
        return service.is_one_off and tables.clock_ms - running.first_change_ms() < MAX_RUN_MS
    last_ends = exit_history.newest(service.history, 1)
    return service.is_one_off or any(end.state == TaskState.COMPLETE for end in last_ends)
