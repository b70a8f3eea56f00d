"""The properties that a scenario can check, one per file.

    always: [raft, no-replica-lost]

`CHECKERS` contains them by name. A test violates each of them in two ways.
"""

from .base import Checker, PromiseBroken
from .calls import CallsExecutedOnce
from .capacity import CapacityNeverExceeded
from .committed import CommittedNeverLost
from .converges import Converges
from .databases import NoWriteLost
from .disks import DurableStaysDurable
from .engines import ContainersRunOnce
from .histories import Linearizable
from .one_leader import AtMostOneLeaderPerTerm
from .raft import RaftInvariants
from .replicas_lost import NoReplicaLost
from .replicas_twice import NoReplicaTwice
from .tasks import TaskStatesOnlyForward

__all__ = [
    "CHECKERS",
    "AtMostOneLeaderPerTerm",
    "CallsExecutedOnce",
    "CapacityNeverExceeded",
    "Checker",
    "CommittedNeverLost",
    "ContainersRunOnce",
    "Converges",
    "DurableStaysDurable",
    "Linearizable",
    "NoReplicaLost",
    "NoReplicaTwice",
    "NoWriteLost",
    "PromiseBroken",
    "RaftInvariants",
    "TaskStatesOnlyForward",
]

CHECKERS: dict[str, type[Checker]] = {
    checker.name: checker
    for checker in (
        RaftInvariants,
        AtMostOneLeaderPerTerm,
        CommittedNeverLost,
        DurableStaysDurable,
        NoReplicaLost,
        NoReplicaTwice,
        ContainersRunOnce,
        NoWriteLost,
        CapacityNeverExceeded,
        TaskStatesOnlyForward,
        CallsExecutedOnce,
        Converges,
        Linearizable,
    )
}
