"""Names the one setting of the server that allows everything that services were refused.

Refusals reach users as text: through the log, the reason of a replica's end, and problems. So that several of them
lead to a single setting, it can be read back from the text.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable
from typing import Any

import msgspec

from ..responses import ProblemView
from ..state.specs.containers import Mount
from ..state.specs.directories import is_data

PRIVILEGED = "ALLOW_PRIVILEGED=1"
MOUNTS = "ALLOW_MOUNTS"
_ADVICE = "Restart the server with "
_FOR_STACK = "To allow this for the stack, run `sudo "
_DATA = (
    " With several hosts, do so on the one that has the files: replicas stay with the directories that they write to."
)
_SETTING = re.compile(rf"(?:{PRIVILEGED}|{MOUNTS}=)")


class Allowance(msgspec.Struct, frozen=True, kw_only=True):
    """What the server has to allow. `privileged` includes all mounts, because a privileged container can read
    everything anyway."""

    mounts: tuple[str, ...] = ()
    privileged: bool = False

    def __or__(self, other: Allowance) -> Allowance:
        return Allowance(mounts=self.mounts + other.mounts, privileged=self.privileged or other.privileged)

    @property
    def setting(self) -> str:
        """`ALLOW_MOUNTS=/srv/www:/home/me/data`, quoted for the shell."""
        return PRIVILEGED if self.privileged else f"{MOUNTS}={shlex.quote(':'.join(_named(self.mounts)))}"


def advice(needed: Allowance, command: str = "") -> str:
    """What to do, in a sentence that does not end with the setting, so that it can be copied. `command` grants the
    same to a single stack."""
    if command:
        return f"{_FOR_STACK}{command}` on its host. {_ADVICE}{needed.setting} to allow it for all stacks instead."
    has_data = any(is_data(Mount(type="bind", source=path, target=path)) for path in needed.mounts)
    return f"{_ADVICE}{needed.setting} to allow this.{_DATA if has_data and not needed.privileged else ''}"


def divided(refusal: str) -> tuple[str, str]:
    """What is refused, and the advice. The latter is empty if no setting would help."""
    what, sign, more = refusal.strip().partition(_FOR_STACK if _FOR_STACK in refusal else _ADVICE)
    return what.strip().rstrip("."), sign + more


def read_advice(text: str) -> Allowance | None:
    """What the setting in this text allows. None if it names none."""
    found = _SETTING.search(text)
    if found is None:
        return None
    try:
        _, _, value = shlex.split(text[found.start() :].partition("\n")[0])[0].partition("=")
    except ValueError:  # The text was shortened.
        return None
    if found[0] == PRIVILEGED:
        return Allowance(privileged=True)
    return Allowance(mounts=tuple(value.split(":")))


def with_joint_setting(problems: Iterable[ProblemView]) -> list[ProblemView]:
    """The problems, of which those that a setting would solve all name the same one, so that one restart is enough."""
    problems = [*problems]
    refused = {id(one): read_advice(one["reason"]) for one in problems if one["kind"] == "not-allowed"}
    needed = Allowance()
    for one in refused.values():
        needed |= one or Allowance()

    def joint_reason(problem: ProblemView) -> Any:
        return {"reason": advice(needed, problem["reason"].partition(_FOR_STACK)[2].partition("`")[0])}

    return [one | joint_reason(one) if refused.get(id(one)) else one for one in problems]


def _named(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Each path once. A colon separates paths, so one that contains it needs the directory above.

    Paths in other ones stay, because the engine's socket has to be named itself.
    """
    named = [path.partition(":")[0].rpartition("/")[0] or "/" if ":" in path else path for path in paths]
    return tuple(dict.fromkeys([path.rstrip("/") or "/" for path in named]))
