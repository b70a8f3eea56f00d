"""The checkers that a scenario can name. A test violates each of them in two ways."""

from .base import Checker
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
