"""What the responses of a new version can show, and the times that all rules about them share."""

from typing import Literal, NamedTuple, get_args

MAX_START_S = 120.0
"""How long a dependency may take to return before the errors of a site count anyway. No doubt lasts longer."""
DOWN_S = 25.0
"""A version that only fails for this long is not just warming up."""

State = Literal["worked", "no-evidence", "suspected", "in-doubt", "down", "failed"]
"""From best to worst:

    worked        it has served somebody
    no-evidence   nobody has asked it, which is normal on a quiet site, so it passes
    suspected     it has only failed so far, but holding an update would not help
    in-doubt      it may still fail, so its update waits
    down          it serves nobody, and a rollback would not help
    failed        it does worse than the previous version
"""


class Judgement(NamedTuple):
    """The result of judging a new version. It has a `reason` if the version is `down` or has `failed`."""

    state: State
    reason: str = ""
    is_about_some_paths: bool = False
    """Whether the rest of the site works."""

    @property
    def severity(self) -> int:
        return get_args(State).index(self.state)
