"""Records the part of a release's verdict that its replicas do not show, such as a port that another program has.

A front door records it before it answers (`rollouts/recorded_verdicts.py`), so the exit code of `up`, the list of
releases and the choice of a rollback agree. Once a newer release has arrived, the verdict is final.
"""

from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables, Handlers
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome


def record_verdict(tables: ClusterTables, change: Change, command: c.RecordVerdict) -> Outcome:
    history = tables.releases.of_stack(command.stack)
    if history is None or not history.releases or history.releases[-1].number != command.release:
        return Outcome(duplicate=True)
    release = history.releases[-1]
    obstacles = {name: obstacle for name, obstacle in release.obstacles.items() if name not in command.cleared}
    obstacles |= {name: replace(obstacle, index=change.index) for name, obstacle in command.obstacles.items()}
    history.releases[-1] = replace(release, obstacles=obstacles)
    return Outcome(services=True)


HANDLERS: Handlers = {c.RecordVerdict: record_verdict}
