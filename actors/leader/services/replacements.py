"""Records how changed services are replaced, before any plan concerns them."""

from collections.abc import Sequence

from ...scheduling.due_replacements import has_undecided, plan_replacements
from ...state.values.commands import Command
from ..controller import Controller


class Replacements(Controller):
    """Proposes how to replace the changed services for which this is undecided. An ordinary release needs no proposal,
    because a new image does not change the decision."""

    proposes_alone = True

    def due_commands(self) -> Sequence[Command]:
        state = self.leader.state
        if not has_undecided(state):
            return ()
        if command := plan_replacements(state):
            return (command,)
        if has_undecided(state):
            self.leader.look_again()
        return ()
