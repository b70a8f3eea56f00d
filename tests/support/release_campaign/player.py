"""Plays a history: sends the messages that the interfaces send, waits as they do, and tells the checkers."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict, InvalidRequest, NotFound
from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.rollouts.waiting import versions_in

from .changes import OperatorChange
from .history import OperatorHistory, Step
from .promises.planned_effects import EffectsArePlanned
from .promises.previous_release import PreviousReleaseServes
from .promises.promise import BrokenPromise, PromiseChecker
from .promises.removals_and_restores import RemovalsEndAndRestoresWork
from .promises.safe_volumes import VolumesAreSafe
from .promises.true_success import SuccessIsTrue
from .shop_file import JOBS, LOGIN, NAMES, STACK, OperatorFile
from .world import ShopWorld

CHECKERS = (PreviousReleaseServes, EffectsArePlanned, VolumesAreSafe, SuccessIsTrue, RemovalsEndAndRestoresWork)
OUTCOMES = ("worked", "rolled back", "paused", "job failed", "timed out", "in progress")
"""What has become of the last release when a fault happens."""
TIMEOUT_S = 50
"""How long the operator waits for a verdict."""
MAX_DEBT_S = 90
"""How long checkers wait for what they still expect after that."""
UP_MONITOR_S = 0.5
REFUSALS = (Conflict, InvalidRequest, NotFound)
_OUTCOME_BY_CAUSE = {"rolled-back": "rolled back", "update-failed": "paused", "job-failed": "job failed"}


class OperatorPlayer:
    """`sometimes` gets the situations that the history has reached, and `say` a line for all that happens."""

    def __init__(
        self,
        history: OperatorHistory,
        checkers: tuple[type[PromiseChecker], ...] = CHECKERS,
        say: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.history, self._say = history, say
        self.file = OperatorFile(history.options)
        hosts = 3 if "three hosts" in history.options else 1
        self.world = ShopWorld(history.seed, hosts, self.file.builds, self._watch)
        self.checkers = [checker(self.world) for checker in checkers]
        self.sometimes: set[str] = set()
        self.played = 0
        self._awaited: list[OperatorChange] = []
        self._release: OperatorChange | None = None

    def play(self) -> None:
        """Raises BrokenPromise."""
        try:
            if "second cluster" in self.history.options:
                self._create_cluster()
            for step in self.history.steps:
                self.played += 1
                self._play_step(step)
            if self.history.steps and self.history.steps[-1].next_after_s is not None:
                self._settle()
        finally:
            self.world.system.close()

    def _play_step(self, step: Step) -> None:
        self.say(str(step))
        for edit in step.edits:
            self.file.edit(*edit)
        try:
            getattr(self, step.verb)(*step.arguments)
        except REFUSALS as refusal:
            self.say(f"  refused: {refusal}")
        if step.next_after_s is None:
            self._settle()
            return
        end_s = self.world.now_s + step.next_after_s
        while self.world.now_s < end_s:
            self._follow_changes()

    def say(self, text: str) -> None:
        self._say(f"{self.world.now_s:6.1f} s  {text}")

    # -- releases

    def deploy(self, interface: str, only: str = "") -> None:
        """`up` sends a finished document, and the dashboard a text. With `only`, it is `up SERVICE`."""
        file = self.file
        is_text = interface in ("dashboard", "REST")
        document = file.write(has_variables=is_text)
        if "like compose" in file.options:
            document["x-raftyard"] = {"like_compose": True}
        if only in file.programs:
            self._deactivate_others(document, file.names[only])
        sent: dict[str, Any] = {"document": document}
        if is_text:
            sent = {"document": json.dumps(document), "variables": {"LOGIN": LOGIN}}
        plan = self.world.ask(r.DescribePlan(body={"stack": {"name": STACK, **sent}}))
        images = {f"{STACK}_{name}": service["image"] for name, service in document["services"].items()}
        change = OperatorChange("deploy", self.world.now_s, images=images, plan=plan)
        change.subjects = tuple(images) if only in file.programs else ()
        change.db_port = file.db_port if file.service("db") in images else ""
        change.max_monitor_s = UP_MONITOR_S if interface == "up" else None
        change.rolls_back_on_failure = interface == "up" and "rollback on failure" in file.options
        version = plan["version"] if interface == "dashboard" else None
        self._send(change, r.ChangeStack(stack=STACK, body=sent if is_text else document, version=version))

    def _deactivate_others(self, document: dict[str, Any], name: str) -> None:
        """Keep a service with all that it depends on."""
        services, chosen = document["services"], [name]
        for service in chosen:
            chosen += [other for other in services[service].get("depends_on", ()) if other not in chosen]
        document["services"] = {service: services[service] for service in chosen}
        document["x-raftyard-inactive"] = [other for names in NAMES.values() for other in names if other not in chosen]

    def update(self, role: str, flaw: str) -> None:
        """Change an image without the file, as `service update` does."""
        service, program = self._find_service(role), self.file.make_program(role, flaw)
        behaviour = dict.fromkeys(["start_s", "run_s", "exit_code", "fails_to_start"]) | program.behaviour
        patch = {"image": program.image, "simulate": behaviour}
        self._patch("update", service, patch, {service: program.image})

    def _patch(self, verb: str, service: str, patch: dict[str, Any], images: dict[str, str]) -> None:
        plan = self.world.ask(r.DescribePlan(body={"service": {"name": service, "patch": patch}}))
        change = OperatorChange(verb, self.world.now_s, (service,), images, plan)
        self._send(change, r.ChangeService(service=service, body=patch, is_patch=True))

    def roll_back(self, target: str | int, attitude: str) -> None:
        """Go back with the stack, with the service of a role, or by a number of listed releases."""
        change = OperatorChange("rollback", self.world.now_s)
        subject: dict[str, Any] = {"stack": STACK}
        if isinstance(target, int):
            releases = self.world.ask(r.DescribeReleases(stack=STACK))["results"]
            change.listed = releases[min(target, len(releases) - 1)]
            subject["to_release"] = change.listed["number"]
        elif target != "stack":
            change.subjects = (self._find_service(target),)
            subject = {"service": change.subjects[0]}
        self._request_rollback(change, subject, attitude)

    def _undo_deployment(self, failed: OperatorChange) -> None:
        """Do what `up --rollback-on-failure` does in a script."""
        subject = {"stack": STACK, "undo": failed.answer["log_index"]}
        try:
            self._request_rollback(OperatorChange("rollback", self.world.now_s), subject, "unattended")
        except REFUSALS as refusal:
            self.say(f"  not rolled back: {refusal}")
        else:
            self.sometimes.add("a deployment is rolled back on failure")

    def _request_rollback(self, change: OperatorChange, subject: dict[str, Any], attitude: str) -> None:
        describe, request = r.DescribeStackRollback, r.RollBackStack
        if "service" in subject:
            describe, request = r.DescribeServiceRollback, r.RollBackService
        change.plan = self.world.ask(describe(**subject))
        change.images = {name: version["image"] for name, version in change.plan["returns_to"].items()}
        change.is_confirmed = attitude == "confirms" and bool(change.plan.get("risks"))
        self._send(change, request(**subject, confirm=change.is_confirmed))

    # -- other changes

    def scale(self, role: str, replicas: int, interface: str) -> None:
        service = self._find_service(role)
        if interface == "patch":
            self._patch("scale", service, {"replicas": replicas}, {})
            return
        self.world.ask(r.DescribeService(service=service))  # A call would create a missing one.
        call = {"container": {"name": service, "replicas": replicas}}
        plan = self.world.ask(r.DescribePlan(body={"call": call}))
        change = OperatorChange("scale", self.world.now_s, (service,), plan=plan)
        self.world.ask(r.SubmitServiceCall(body=call, wait_s=10))
        self._send(change, r.DescribeService(service=service))

    def stop(self, role: str) -> None:
        self._command("stop", role, r.StopService)

    def start(self, role: str) -> None:
        self._command("start", role, r.StartService)

    def restart(self, role: str) -> None:
        self._command("restart", role, r.RestartService)

    def cycle_site(self, method: str) -> None:
        """Turn a site that serves off for a while, and on again."""
        world, service = self.world, self._find_service("site")
        if world.why_visitors_fail() or {site.service for site in world.list_visited()} != {service}:
            return
        off, on = r.StopService(service=service), r.StartService(service=service)
        if method == "scale":
            replicas = world.ask(r.DescribeService(service=service))["replicas"]
            off = r.ChangeService(service=service, body={"replicas": 0}, is_patch=True)
            on = r.ChangeService(service=service, body={"replicas": replicas}, is_patch=True)
        change = OperatorChange("cycle", world.now_s, (service,))
        self._tell(change)
        world.ask(off)
        world.wait(8)
        change.answer = world.ask(on)
        self._awaited.append(change)

    def remove(self, role: str) -> None:
        self._command("remove", role, r.RemoveService)

    def _command(self, verb: str, role: str, request: Any) -> None:
        service = self._find_service(role)
        self._send(OperatorChange(verb, self.world.now_s, (service,)), request(service=service))

    def run(self, command: str) -> None:
        """Start a client beside the database, or forget the command, so that the image's own one starts."""
        world = self.world
        name = world.ask(r.CreateTemporaryService(service=self._find_service("db")))["name"]
        try:
            world.wait(2)
            for task in world.ask(r.DescribeTasks(service=name))["results"]:
                if task["state"] == "RUNNING":
                    world.ask(r.OpenChannel(task=task["id"], command=tuple(command.split()), entrypoint=True))
                    world.tick()
        finally:
            world.ask(r.RemoveService(service=name))

    def down(self) -> None:
        self._send(OperatorChange("down", self.world.now_s), r.RemoveStack(stack=STACK))

    def remove_cluster(self, method: str) -> None:
        """Continue with an empty cluster of the same name."""
        self._settle()
        self._tell(OperatorChange("down", self.world.now_s, ends_cluster=True))
        if method == "DELETE":
            self.world.ask(r.RemoveClusterRequest(cluster=self.world.cluster), ORCHESTRATOR)
            self.world.wait(3)
        self._create_cluster(replace=method == "PUT")
        self._release = None
        self.sometimes.add("a cluster is removed")

    def _create_cluster(self, *, replace: bool = False) -> None:
        nodes = tuple([r.AddNodeRequest() for _ in self.world.hosts])
        self.world.ask(r.CreateClusterRequest(cluster="1", nodes=nodes, replace=replace), ORCHESTRATOR)
        self.world.cluster = "1"
        self.world.wait(5)

    def back_up(self) -> None:
        self.world.ask(r.BackUpVolume(volume=self._name_volume()))
        self.world.wait(2)

    def restore(self, position: int) -> None:
        """Restore one of the listed backups, counted from the newest."""
        volume = self._name_volume()
        for _ in range(position + 1 - len(self.world.ask(r.DescribeVolumeBackups(volume=volume))["results"])):
            self.back_up()
        if backups := self.world.ask(r.DescribeVolumeBackups(volume=volume))["results"]:
            id = backups[min(position, len(backups) - 1)]["id"]
            change = OperatorChange("restore", self.world.now_s, (self._find_service("db"),))
            change.listed = {"id": id, "volume": volume, "content": self.world.read_backup(id)}
            self._send(change, r.RestoreVolume(volume=volume, snapshot=id))
            self.sometimes.add("a backup is restored")

    def _name_volume(self) -> str:
        return f"{STACK}_data{self.file.volume}"

    def _find_service(self, role: str) -> str:
        """Prefer the name in the file, but a rollback may have brought back the other one."""
        existing = [service["name"] for service in self.world.ask(r.DescribeServices())["results"]]
        names = [self.file.service(role), *[f"{STACK}_{name}" for name in NAMES[role]]]
        return next((name for name in names if name in existing), names[0])

    # -- faults

    def suffer(self, fault: str, role: str) -> None:
        """Let a container of a role crash, or its host fail. Hosts fail one at a time."""
        world = self.world
        while world.has_fault:
            self._follow_changes()
        running = [container for container in world.list_running() if container.role not in JOBS]
        victim = next((container for container in running if container.role == role), next(iter(running), None))
        if fault != "crash":
            world.break_host(fault, victim)
        elif victim is not None:
            world.crash(victim)
        else:
            return
        world.look()
        if outcome := self._name_outcome():
            self.sometimes.add(f"{outcome}, then {fault}")

    def _name_outcome(self) -> str:
        if self._release is None:
            return ""
        verdict = self._release.verdict
        if verdict is None:
            return "in progress"
        if verdict["state"] != "failed":
            return "worked" if verdict["state"] == "succeeded" else "timed out"
        causes = [service.get("cause") for service in verdict["services"]]
        return next((outcome for cause, outcome in _OUTCOME_BY_CAUSE.items() if cause in causes), "")

    # -- waiting

    def _send(self, change: OperatorChange, request: Any) -> None:
        """Checkers see what ran before the request, because its answer may take a while."""
        before = self.world.containers
        change.answer = self.world.ask(request)
        self.world.containers = before
        for danger in change.plan.get("dangers", ()):
            self.say(f"  {danger['kind']}: {danger['sentence']}")
        if change.verb == "rollback":
            self.say(f"  to release {change.plan['release']}: {change.plan['changes']}")
        self._tell(change)
        self._awaited.append(change)
        if change.is_release:
            self._release = change

    def _tell(self, change: OperatorChange) -> None:
        for checker in self.checkers:
            checker.note_change(change)

    def _watch(self) -> None:
        for checker in self.checkers:
            checker.watch()

    def _follow_changes(self) -> None:
        """Let a moment pass, and ask for verdicts. Questions cost more than time, so they become rarer."""
        age_s = min([self.world.now_s - change.began_s for change in self._awaited], default=0)
        self.world.wait(1 if age_s < 12 else 4)
        if self.world.system.find_door() is None:
            return
        for change in list(self._awaited):
            verdict = self._ask_for_verdict(change)
            if verdict["is_final"] or self.world.now_s - change.began_s > TIMEOUT_S:
                self.say(f"  {change.verb} {verdict['state']}: {verdict['message']}")
                self._awaited.remove(change)
                change.verdict = verdict
                for checker in self.checkers:
                    checker.note_verdict(change)
                if change.rolls_back_on_failure and verdict["state"] == "failed":
                    self._undo_deployment(change)

    def _ask_for_verdict(self, change: OperatorChange) -> dict[str, Any]:
        if change.verb == "down":
            return self.world.ask(r.DescribeRemoval(stack=STACK))
        if change.verb == "remove":
            return self.world.ask(r.DescribeRemoval(service=change.subjects[0]))
        if change.verb == "restore":
            return self._judge_restore(change)
        return self.world.ask(
            r.DescribeRollout(services=versions_in([change.answer]), max_monitor_s=change.max_monitor_s)
        )

    def _judge_restore(self, change: OperatorChange) -> dict[str, Any]:
        backups = self.world.ask(r.DescribeVolumeBackups(volume=change.listed["volume"]))
        if backups["under_way"]:
            return {"state": "in-progress", "is_final": False, "message": backups["under_way"]}
        problem = backups["restore_problem"]
        return {"state": "failed" if problem else "succeeded", "is_final": True, "message": problem}

    def _settle(self) -> None:
        """Wait for all verdicts and for the end of all faults, and then for whatever the checkers still expect."""
        world = self.world
        while self._awaited or world.has_fault:
            self._follow_changes()
        world.wait(2)
        began_s = world.now_s
        while debts := [(checker, debt) for checker in self.checkers if (debt := checker.find_debt())]:
            if world.now_s - began_s > MAX_DEBT_S:
                checker, debt = debts[0]
                raise BrokenPromise(checker.name, debt)
            world.wait(1 if world.now_s - began_s < 10 else 5)
        for checker in self.checkers:
            checker.note_rest()
        running = sorted(f"{container.service} {container.program.image}" for container in world.list_running())
        self.say(f"  running: {', '.join(running)}")
