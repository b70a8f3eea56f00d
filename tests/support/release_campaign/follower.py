"""Sends changes, waits for their verdicts as the interfaces do, and tells the checkers."""

from collections.abc import Callable
from typing import Any

from raftyard.actors import requests as r
from raftyard.actors.rollouts.waiting import versions_in

from .changes import OperatorChange, read_wanted_stack
from .promises.promise import BrokenPromise, PromiseChecker
from .roles import STACK
from .world import SeenContainer, ShopWorld

TIMEOUT_S = 50
"""How long the operator waits for a verdict on a change that may hang."""
SOUND_TIMEOUT_S = 150
"""And on a deployment without a flaw, whose slow programs can follow each other."""
MAX_DEBT_S = 90
"""How long checkers wait for what they still expect after that."""


class ChangeFollower:
    """`say` gets a line for all that happens, and `undo` each failed deployment that has `--rollback-on-failure`."""

    def __init__(
        self,
        world: ShopWorld,
        checkers: list[PromiseChecker],
        say: Callable[[str], None],
        undo: Callable[[OperatorChange], None],
    ) -> None:
        self.world, self.checkers, self._say, self._undo = world, checkers, say, undo
        self.awaited: list[OperatorChange] = []
        self.release: OperatorChange | None = None
        """The last one."""

    def say(self, text: str) -> None:
        self._say(f"{self.world.now_s:6.1f} s  {text}")

    def send(self, change: OperatorChange, request: Any) -> None:
        before = self.world.containers
        change.visited = [] if self.world.why_visitors_fail() else self.world.list_visited()
        change.answer = self.world.ask(request)
        self.accept(change, before)

    def accept(self, change: OperatorChange, before: list[SeenContainer]) -> None:
        """Checkers see what ran `before` the request, because its answer may take a while."""
        is_stack = isinstance(change.answer.get("services"), list) and change.is_release
        change.wanted = read_wanted_stack(change.answer["services"] if is_stack else self.world.list_services())
        self.world.containers = before
        for danger in change.plan.get("dangers", ()):
            self.say(f"  {danger['kind']}: {danger['sentence']}")
        if change.verb == "rollback":
            self.say(f"  to release {change.plan['release']}: {change.plan['changes']}")
        self.tell(change)
        if change.verb not in ("pause", "run"):  # These commands cannot wait.
            self.awaited.append(change)
        if change.is_release:
            self.release = change

    def tell(self, change: OperatorChange) -> None:
        for checker in self.checkers:
            checker.note_change(change)

    def watch(self) -> None:
        world = self.world
        events = [(run.started_s, "starts", run) for run in world.started]
        events += [(run.ended_s, "is stopped", run) for run in world.ended if run.was_stopped]
        events += [(run.ended_s, f"exits with {run.exit_code}", run) for run in world.ended if not run.was_stopped]
        for at_s, event, run in sorted(events, key=lambda event: event[0]):
            self._say(f"{at_s:6.1f} s      {run.service} {run.image} {event}")
        for checker in self.checkers:
            checker.watch()

    def follow_changes(self) -> None:
        """Let a moment pass, and ask for verdicts. Questions cost more than time, so they become rarer."""
        age_s = min([self.world.now_s - change.began_s for change in self.awaited], default=0)
        self.world.wait(1 if age_s < 12 else 4)
        if self.world.system.find_door() is None:
            return
        for change in list(self.awaited):
            verdict = self._ask_for_verdict(change)
            if verdict["is_final"] or self.world.now_s - change.began_s > self._choose_timeout_s(change):
                self.say(f"  {change.verb} {verdict['state']}: {verdict['message']}")
                self.awaited.remove(change)
                change.verdict = verdict
                for checker in self.checkers:
                    checker.note_verdict(change)
                if change.rolls_back_on_failure and verdict["state"] == "failed":
                    self._undo(change)

    def _choose_timeout_s(self, change: OperatorChange) -> float:
        is_sound = all(self.world.builds[image].is_sound for image in change.images.values())
        return SOUND_TIMEOUT_S if change is self.release and change.verb == "deploy" and is_sound else TIMEOUT_S

    def _ask_for_verdict(self, change: OperatorChange) -> dict[str, Any]:
        if change.verb == "down":
            return self.world.ask(r.DescribeRemoval(stack=STACK))
        if change.verb == "remove":
            return self.world.ask(r.DescribeRemoval(service=change.subjects[0]))
        if change.verb == "restore":
            return self._judge_restore(change)
        # A command may be aimed at a leaving service, which the answer about a stack does not count.
        versions = versions_in([change.answer]) or versions_in(change.answer["services"])
        return self.world.ask(r.DescribeRollout(services=versions, max_monitor_s=change.max_monitor_s))

    def _judge_restore(self, change: OperatorChange) -> dict[str, Any]:
        backups = self.world.ask(r.DescribeVolumeBackups(volume=change.listed["volume"]))
        if backups["under_way"]:
            return {"state": "in-progress", "is_final": False, "message": backups["under_way"]}
        problem = backups["restore_problem"]
        return {"state": "failed" if problem else "succeeded", "is_final": True, "message": problem}

    def settle(self) -> None:
        """Wait for all verdicts and for the end of all faults, and then for whatever the checkers still expect."""
        world = self.world
        while self.awaited or world.has_fault:
            self.follow_changes()
        world.wait(2)
        began_s = world.now_s
        while debts := [(checker, debt) for checker in self.checkers if (debt := checker.find_debt())]:
            if world.now_s - began_s > MAX_DEBT_S:
                checker, debt = debts[0]
                raise BrokenPromise(checker.name, debt)
            world.wait(1 if world.now_s - began_s < 10 else 5)
        for checker in self.checkers:
            checker.note_rest()
        running = sorted(f"{container.service} {container.image}" for container in world.containers)
        self.say(f"  running: {', '.join(running)}")
