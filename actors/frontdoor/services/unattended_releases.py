"""Reaches the verdict on the releases for which no client waits, and notices when a failed one has recovered."""

from functools import partial

import msgspec

from ...leader.answers.open_releases import STACKS_TO_FOLLOW
from ...leader.answers.rollouts import OPEN_RELEASES, OpenRelease
from ...messages import LeaderView
from ...responses import RolloutView
from ...state.values.records import StateEvent
from ..base.part import Part, PartContext
from .rollouts import Rollouts

MIN_PAUSE_S, MAX_PAUSE_S, PAUSE_SHARE = 1.0, 30.0, 0.2
"""The time between two verdicts is this share of the time since the stack's last change, within these bounds."""
MAX_MONITOR_S = 0.5
"""How long a new service without a health check has to run, as with `up`."""


class _Followed(msgspec.Struct, kw_only=True):
    changed_s: float
    due_s: float
    concluded: int = 0
    """The release on which there has been a final verdict, or 0."""


class UnattendedReleases(Part):
    """Asks for verdicts as a client would. It only runs on the leader's host, and only while a release is open."""

    def __init__(self, shared: PartContext, rollouts: Rollouts) -> None:
        super().__init__(shared)
        self._rollouts = rollouts
        rollouts.on_verdict.append(self._note_verdict)
        self._followed: dict[str, _Followed] = {}
        self._updated: dict[str, None] = {}
        """The services whose updates have begun, and may be a release of their stack."""
        self._term = 0
        self._is_taking_over = self._is_waiting = False

    def happened(self, event: StateEvent) -> None:
        """Follow a stack after each change that can make a release."""
        if event.kind == "stack-set":
            self._follow_stack(event.data["stack"])
            self._updated = {name: None for name in self._updated if name not in event.data["services"]}
        elif event.kind == "service-update" and event.data["state"] == "updating":
            self._updated[event.data["service"]] = None
        self._schedule_round()

    def viewed(self, view: LeaderView) -> None:
        """Take over the releases of an earlier leader."""
        self._is_taking_over |= view.term != self._term
        self._term = view.term
        self._schedule_round()

    def _follow_stack(self, stack: str) -> None:
        now_s = self._door.context.now()
        self._followed[stack] = _Followed(changed_s=now_s, due_s=now_s + MIN_PAUSE_S)

    def _note_verdict(self, stack: str, release: int, view: RolloutView) -> None:
        """Postpone the next question, because somebody has just asked it."""
        if stack not in self._followed and view["state"] != "succeeded":
            self._follow_stack(stack)
            self._schedule_round()
        if followed := self._followed.get(stack):
            now_s = self._door.context.now()
            followed.due_s = now_s + min(max(MIN_PAUSE_S, (now_s - followed.changed_s) * PAUSE_SHARE), MAX_PAUSE_S)
            followed.concluded = release if view["is_final"] else 0

    def _schedule_round(self) -> None:
        leader = self._claims.leader
        if self._is_waiting or leader is None or not (self._followed or self._updated or self._is_taking_over):
            return
        if self._directory.is_here(leader):
            self._is_waiting = True
            self._questions.later(MIN_PAUSE_S, self._begin_round)
        else:
            self._followed, self._updated, self._is_taking_over = {}, {}, False

    def _begin_round(self) -> None:
        now_s = self._door.context.now()
        due = {stack: followed for stack, followed in self._followed.items() if followed.due_s <= now_s}

        def ended(_: object = None) -> None:
            self._is_waiting = False
            self._schedule_round()

        if self._is_taking_over or self._updated:
            names = () if self._is_taking_over else tuple(self._updated)
            self._updated = {}
            self._questions.ask_leader(STACKS_TO_FOLLOW(names=names)).then(self._follow_stacks).on_settled(ended)
        elif due:
            asked = self._questions.ask_leader(OPEN_RELEASES(names=tuple(due)))
            asked.then(partial(self._judge_releases, due)).on_settled(ended)
        else:
            ended()

    def _follow_stacks(self, stacks: list[str]) -> None:
        self._is_taking_over = False
        for stack in stacks:
            self._follow_stack(stack)

    def _judge_releases(self, due: dict[str, _Followed], releases: dict[str, OpenRelease]) -> None:
        for stack, followed in due.items():
            release = releases.get(stack)
            if self._followed.get(stack) is not followed:
                continue  # It has changed again.
            if release is None or (followed.concluded == release["number"] and not release["has_obstacles"]):
                del self._followed[stack]
                continue
            followed.due_s = self._door.context.now() + MAX_PAUSE_S  # The verdict sets another time.
            self._rollouts.judge_release(release["services"], MAX_MONITOR_S)
