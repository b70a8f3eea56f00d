"""Plays a history: sends the messages that the interfaces send, and causes its faults."""

import json
from collections.abc import Callable
from typing import Any

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict, InvalidRequest, NotFound
from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.projects.service_choice import ServiceChoice

from .changes import OperatorChange
from .command_line import ShopCommandLine, choose_services, select_awaited
from .follower import ChangeFollower
from .history import OperatorHistory, Step
from .promises.listed_outcomes import OutcomesAreTrue
from .promises.ordered_versions import VersionsWaitForTheirNeeds
from .promises.planned_effects import EffectsArePlanned
from .promises.possible_repairs import FAULT_ECHO_S, RepairsArePossible
from .promises.previous_release import PreviousReleaseServes
from .promises.promise import BrokenPromise, PromiseChecker
from .promises.removals_and_restores import RemovalsEndAndRestoresWork
from .promises.safe_volumes import VolumesAreSafe
from .promises.schema import CodeHasItsSchema
from .promises.true_success import SuccessIsTrue
from .promises.undisturbed_jobs import JobsAreUndisturbed
from .roles import CRON, NAMES, STACK, STEP_SUFFIX
from .shop_file import LOGIN, OperatorFile
from .world import ShopWorld

CHECKERS = (
    CodeHasItsSchema,
    VersionsWaitForTheirNeeds,
    JobsAreUndisturbed,
    RepairsArePossible,
    PreviousReleaseServes,
    EffectsArePlanned,
    VolumesAreSafe,
    SuccessIsTrue,
    OutcomesAreTrue,
    RemovalsEndAndRestoresWork,
)
OUTCOMES = ("worked", "rolled back", "paused", "job failed", "timed out", "in progress")
"""What has become of the last release when a fault happens."""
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
        self.history = history
        self.file = OperatorFile(history.options, history.graph)
        hosts = 3 if "three hosts" in history.options else 1
        self.world = ShopWorld(history.seed, hosts, self.file.builds, lambda: self._follower.watch())
        watching = [checker(self.world) for checker in checkers]
        self._follower = ChangeFollower(self.world, watching, say, self._undo_deployment)
        self.sometimes: set[str] = set()
        self.played = 0

    def play(self) -> None:
        """Raises BrokenPromise."""
        try:
            if "second cluster" in self.history.options:
                self._create_cluster()
            for step in self.history.steps:
                self.played += 1
                self._play_step(step)
            if self.history.steps and self.history.steps[-1].next_after_s is not None:
                self._follower.settle()
        finally:
            self.world.system.close()

    def _play_step(self, step: Step) -> None:
        self._follower.say(str(step))
        for edit in step.edits:
            self.file.edit(*edit)
        try:
            getattr(self, step.verb)(*step.arguments)
        except REFUSALS as refusal:
            self._follower.say(f"  refused: {refusal}")
        if step.next_after_s is None:
            self._follower.settle()
            return
        end_s = self.world.now_s + step.next_after_s
        while self.world.now_s < end_s:
            self._follower.follow_changes()

    # -- releases

    def deploy(self, interface: str, only: str = "", option: str = "") -> None:
        """`up` sends a finished document, and the dashboard a text. With `only`, it is `up SERVICE`."""
        file, world = self.file, self.world
        is_text = interface in ("dashboard", "REST")
        document = file.write(has_variables=is_text)
        if "like compose" in file.options:
            document["x-raftyard"] = {"like_compose": True}
        names = (file.names[only],) if only in file.programs else ()
        choice = ServiceChoice(names, with_dependencies=option != "--no-deps")
        before = {"services": self.world.list_services() if names or option else []}
        if names:
            document = choose_services(document, choice, before["services"])
        sent: dict[str, Any] = {"document": document}
        if is_text:
            sent = {"document": json.dumps(document), "variables": {"LOGIN": LOGIN}}
        plan = world.ask(r.DescribePlan(body={"stack": {"name": STACK, **sent}}))
        change = self._describe_deployment(document, plan, is_partial=bool(names))
        change.option = option if names or option == "--force-recreate" else ""
        change.max_monitor_s = UP_MONITOR_S if interface == "up" else None
        change.rolls_back_on_failure = interface == "up" and "rollback on failure" in file.options
        version = plan["version"] if interface == "dashboard" else None
        self._follower.send(change, r.ChangeStack(stack=STACK, body=sent if is_text else document, version=version))
        if option == "--force-recreate":
            change.answer = ShopCommandLine(world).recreate(choice, document, before, change.answer)
        if names:
            change.answer = select_awaited(change.answer, document)

    def _describe_deployment(
        self, document: dict[str, Any], plan: dict[str, Any], *, is_partial: bool
    ) -> OperatorChange:
        file, change = self.file, OperatorChange("deploy", self.world.now_s, plan=plan)
        for role, program in file.programs.items():
            if file.names[role] not in active_services(document):
                continue
            change.images[file.service(role)] = program.image
            change.schemas[program.image] = file.read_schema(role)
            if role == file.prepared_role:
                change.images[file.service(role) + STEP_SUFFIX] = program.image
        change.subjects = tuple(change.images) if is_partial else ()
        change.db_port = file.db_port if file.service("db") in change.images else ""
        return change

    def repair(self, interface: str) -> None:
        """Deploy the file without any flaw. No fault and no command follows, so this has to succeed."""
        while self.world.has_fault or self.world.now_s - self.world.disturbed_s <= FAULT_ECHO_S:
            self._follower.follow_changes()
        for change in self._follower.awaited:
            change.rolls_back_on_failure = False
        self.file.fix()
        try:
            self.deploy(interface)
        except REFUSALS as refusal:
            raise BrokenPromise(RepairsArePossible.name, f"a sound deployment is refused: {refusal}") from None

    def update(self, role: str, flaw: str) -> None:
        """Change an image without the file, as `service update` does."""
        service, program = self._find_service(role), self.file.make_program(role, flaw)
        behaviour = dict.fromkeys(["start_s", "run_s", "exit_code", "fails_to_start"]) | program.behaviour
        patch = {"image": program.image, "simulate": behaviour}
        self._patch("update", service, patch, {service: program.image})

    def _patch(self, verb: str, service: str, patch: dict[str, Any], images: dict[str, str]) -> None:
        plan = self.world.ask(r.DescribePlan(body={"service": {"name": service, "patch": patch}}))
        change = OperatorChange(verb, self.world.now_s, (service,), images, plan)
        self._follower.send(change, r.ChangeService(service=service, body=patch, is_patch=True))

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
            self._follower.say(f"  not rolled back: {refusal}")
        else:
            self.sometimes.add("a deployment is rolled back on failure")

    def _request_rollback(self, change: OperatorChange, subject: dict[str, Any], attitude: str) -> None:
        describe, request = r.DescribeStackRollback, r.RollBackStack
        if "service" in subject:
            describe, request = r.DescribeServiceRollback, r.RollBackService
        change.plan = self.world.ask(describe(**subject))
        change.images = {name: version["image"] for name, version in change.plan["returns_to"].items()}
        change.is_confirmed = attitude == "confirms" and bool(change.plan.get("risks"))
        self._follower.send(change, request(**subject, confirm=change.is_confirmed))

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
        self._follower.send(change, r.DescribeService(service=service))

    def stop(self, target: str) -> None:
        """Stop the service of a role, or the stack."""
        everything = [service["name"] for service in self.world.list_services()]
        services = everything if target == "stack" else [self._find_service(target)]
        for service in services:
            self._follower.send(OperatorChange("stop", self.world.now_s, (service,)), r.StopService(service=service))

    def start(self, target: str) -> None:
        self._run_command("start", target)

    def restart(self, target: str) -> None:
        self._run_command("restart", target)

    def _run_command(self, verb: str, target: str) -> None:
        name = STACK if target == "stack" else self._find_service(target)
        change, before = OperatorChange(verb, self.world.now_s), self.world.containers
        change.option = "stack" if target == "stack" else ""
        if changed := ShopCommandLine(self.world).run_command(verb, name):
            change.subjects = tuple([service["name"] for service in changed])
            change.answer = {"services": changed, "log_index": changed[-1].get("log_index", 0)}
            self._follower.accept(change, before)

    def pause(self, role: str) -> None:
        self._command("pause", role, r.PauseUpdate)

    def resume(self, role: str) -> None:
        self._command("resume", role, r.ResumeUpdate)

    def run_cron(self) -> None:
        self._command("run", CRON, r.RunService)

    def remove(self, role: str) -> None:
        self._command("remove", role, r.RemoveService)

    def _command(self, verb: str, role: str, request: Any) -> None:
        service = self._find_service(role)
        self._follower.send(OperatorChange(verb, self.world.now_s, (service,)), request(service=service))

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
        self._follower.send(OperatorChange("down", self.world.now_s), r.RemoveStack(stack=STACK))

    def remove_cluster(self, method: str) -> None:
        """Continue with an empty cluster of the same name."""
        self._follower.settle()
        self._follower.tell(OperatorChange("down", self.world.now_s, ends_cluster=True))
        if method == "DELETE":
            self.world.ask(r.RemoveClusterRequest(cluster=self.world.cluster), ORCHESTRATOR)
            self.world.wait(3)
        self._create_cluster(replace=method == "PUT")
        self._follower.release = None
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
            self._follower.send(change, r.RestoreVolume(volume=volume, snapshot=id))
            self.sometimes.add("a backup is restored")

    def _name_volume(self) -> str:
        return f"{STACK}_data{self.file.volume}"

    def _find_service(self, role: str) -> str:
        """Prefer the name in the file, but a rollback may have brought back the other one."""
        if role == "step":
            return self._find_service(self.file.prepared_role or "site") + STEP_SUFFIX
        existing = [service["name"] for service in self.world.list_services()]
        names = [self.file.service(role), *[f"{STACK}_{name}" for name in NAMES[role]]]
        return next((name for name in names if name in existing), names[0])

    # -- faults

    def suffer(self, fault: str, role: str) -> None:
        """Let a container of a role crash, or its host fail. Hosts fail one at a time."""
        world = self.world
        while world.has_fault:
            self._follower.follow_changes()
        running = world.containers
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
        if self._follower.release is None:
            return ""
        verdict = self._follower.release.verdict
        if verdict is None:
            return "in progress"
        if verdict["state"] != "failed":
            return "worked" if verdict["state"] == "succeeded" else "timed out"
        causes = [service.get("cause") for service in verdict["services"]]
        return next((outcome for cause, outcome in _OUTCOME_BY_CAUSE.items() if cause in causes), "")
