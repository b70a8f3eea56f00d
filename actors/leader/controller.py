"""The interface of every part of the leader. `controllers.py` lists the parts."""

from collections.abc import Sequence

from ..messages import Report, VolumeJob
from ..state.values.commands import Command
from .term import Term

NOW = 0
"""The deadline of a controller that needs every tick."""


class Controller:
    """Looks after one subject for one term. Subclasses override the methods that they need.

    A round follows every tick and every change. It calls `begin_round`, `due_commands` and `end_round`.
    """

    proposes_alone = False
    """Whether its commands must be applied before later controllers are asked. Such controllers are listed first."""

    def __init__(self, term: Term) -> None:
        self.term = term
        self.leader = term.leader

    def tick(self) -> None:
        """Do the work that depends on time. This is called every 100 ms. At rest, it is only called at each deadline,
        and every second or two."""

    def next_deadline_ns(self) -> int | None:
        """Return when the next tick is needed, on the leader's clock. Return None if a tick every two seconds is
        enough."""
        return None

    def on_report(self, report: Report) -> None:
        """Record the report of a known node. Call `leader.look_again` if it needs a round."""

    def begin_round(self) -> None:
        """Catch up with the state."""

    def due_commands(self) -> Sequence[Command]:
        """Return the commands to propose next. This is not called while a proposal is in progress."""
        return ()

    def end_round(self) -> None:
        """Send the messages that follow from the state."""

    def on_proposal_ended(self, *, is_applied: bool) -> None:
        """Handle the end of the last proposal, which was either applied or refused by Raft."""

    def jobs_for(self, node: str) -> Sequence[VolumeJob]:
        """Return what a node's engine should do. Jobs are sent with assignments, see `Term.assign_again`."""
        return ()
