"""The control loop of a leader, and its answers to questions about the state."""

from .liveness import Liveness
from .loop import ControlBeat, ControlLoop, child_clusters
from .membership import VOTER_LOST_S, VOTERS, first_voters, has_one_vote_a_host, next_change
from .services.cron_schedules import check_schedule, check_schedules
from .services.usage_rounds import UsageShown
from .ticks import ControlTick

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
