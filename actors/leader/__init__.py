"""The control loop of a leader, and its answers to questions about the state.

# General layout
#
# loop.py               the entry: compares desired and observed state, proposes the difference, waits, compares again
# leading_node.py       what the loop needs from its node
#
# liveness.py           which nodes respond, and which do not
# membership.py         which nodes should vote
# sent_assignments.py   which assignments each node has received and confirmed
# image_preparation.py  has nodes pull images before replicas are stopped for new ones
# volume_moves.py       has engines copy volumes that move
# reports.py            completes what a node reports about its replicas
# usage_rounds.py       measures what replicas use; usage_history.py keeps it for some minutes
# autoscaler.py         changes the number of replicas according to their usage
# cron.py               starts services by the wall clock; cron_schedules.py says when they are due
# volume_backups.py     has engines back up volumes
# progress_events.py    frequent events, combined once per second: commits, services that wait
#
# answers.py            answers questions about services, tasks and nodes
# health.py             the problems that the state shows
# notifying.py          receivers of notifications that cannot be reached, and what these must not contain
# usage_answers.py      the parts of them about usage, autoscaling and schedules
# rebalance_answers.py  answers about rebalances
# volume_views.py, backup_answers.py   answers about volumes and their backups
# previews.py           answers what a change would do, and plans rebalances, computed in steps
# backup_copies.py      copies of the state for backups
"""

from .cron_schedules import check_schedule, check_schedules
from .liveness import Liveness
from .loop import ControlBeat, ControlLoop, ControlTick, child_clusters
from .membership import VOTER_LOST_S, VOTERS, first_voters, has_one_vote_a_host, next_change
from .usage_rounds import UsageShown

__all__ = [
    "VOTERS",
    "VOTER_LOST_S",
    "ControlBeat",
    "ControlLoop",
    "ControlTick",
    "Liveness",
    "UsageShown",
    "check_schedule",
    "check_schedules",
    "child_clusters",
    "first_voters",
    "has_one_vote_a_host",
    "next_change",
]
