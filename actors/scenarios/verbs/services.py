"""Verbs for services: service calls, changes, stacks, placement, and the reads and writes whose history must be
linearizable."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from ...errors import InvalidRequest, RaftyardError, TimedOut, Unavailable
from ...messages import cluster_actor
from ...messages.stack_bodies import (
    StrPath,
    describe_namesakes,
    format_variables,
    list_paths,
    make_stack_body,
    name_stack,
)
from ...requests import (
    ChangeService,
    ChangeSettings,
    ChangeStack,
    DescribeCall,
    DescribeRebalance,
    DescribeReleases,
    DescribeRemoval,
    DescribeRollout,
    DescribeService,
    DescribeStack,
    PauseUpdate,
    RebalanceRequest,
    RemoveService,
    RemoveStack,
    RestartService,
    ResumeUpdate,
    RollBackService,
    RollBackStack,
    RunService,
    StartService,
    StopService,
    SubmitServiceCall,
)
from ...responses import ReleaseView, ServiceDetail
from ...rollouts.changes import IDEMPOTENT, ONCE
from ...rollouts.waiting import rollout_error, versions_in
from ...system import ActorError, Promise
from ..checkers.open_changes import describe_starting
from ..client import CLIENT, Client, ReadService
from ..format import Project
from ..histories import Operation
from ..projects import LoadedProject, load_project
from ..quantities import ns_of
from ..stage import ANSWER_S, Stage, StepFailed, failing_step
from ..views import ServiceView
from .changes import StepChange, late_step
from .conditions import summary

WRITE_S = 5.0
READ_S = 2.0
ASK_AGAIN_S = 1.0
_OF_STACKS = ("deploy", "rollback_stack")


class _ServiceChange(StepChange):
    """A change that gives services new versions."""

    def follow_rollout(self, changed: list[dict[str, Any]]) -> None:
        """Wait for the verdict on these answers, now or at the end of the run. Raises StepFailed."""
        if not changed:
            return
        stage, services = self._stage, versions_in(changed)
        for answer in changed:
            _warn_of_second_writers(stage, self.verb, answer)
        end_ns = stage.now_ns + ns_of(self.left_s)

        def is_visible() -> bool:
            """Check that the next step will see the change, and that the current runs of cron services have ended."""
            views = [(stage.view.service(service["name"]), service["version"]) for service in services]
            has_run = self.verb not in _OF_STACKS and any(_is_cron_run(view) for view, _ in views)
            return not has_run and all(view.version >= version for view, version in views)

        self.follow_verdicts(lambda max_s: [DescribeRollout(services=services, max_monitor_s=max_s)], rollout_error)
        if self.within_s is not None and not stage.pass_until(end_ns, is_visible):
            raise late_step(self.timeout_error(""))

    def timeout_error(self, progress: str) -> TimedOut:
        """Return the error for a timeout. It shows the state of the whole cluster, which is more informative than
        `progress`."""
        return TimedOut(f"{super().timeout_error('')}; {summary(self._stage.view)}")


class ServiceVerbs(Stage):
    """Calls, reads and writes. In the history, a key is a service, and its value the requested number of replicas."""

    def service(self, name: str) -> ServiceDetail:
        """Describe a service as a `Client` does, and why its replicas wait. Raises StepFailed if it does not exist."""
        detail: ServiceDetail = self.ask(DescribeService(service=name), f"service {name}")
        return detail

    def submit(self, body: dict[str, Any], *, within: str | float | None = None) -> str:
        """Submit a service call, and return its ID. With `within`, wait until it is executed, or raise StepFailed."""
        self._warn_of_namesakes("submit", _list_submitted(body))
        change = StepChange(self, "submit", within)
        for name in _list_submitted(body):
            self.history.note_change(name, self.now)
        answer = self.answer(
            self._post(body, None if within is None else ns_of(within) / 1e9),
            "submit",
            10.0 if within is None else ns_of(within) / 1e9 + 1.0,
        )
        _warn_of_second_writers(self, "submit", answer)
        call = str(answer["service_id"])
        if within is not None and answer["status"] != "executed":
            raise StepFailed(f"submit: the call was not executed within {ns_of(within) / 1e9:g} s: {answer['status']}")
        if within is None:
            change.leave_open(partial(self._read_call_progress, call))
        return call

    def _read_call_progress(self, call_id: str) -> str | None:
        call = self._request(DescribeCall(call=call_id))
        if call["status"] not in ("executed", "failed"):
            return f"the call is {call['status']}"
        _warn_of_second_writers(self, "submit", call)
        return describe_starting(map(self.view.service, call["services"]))

    def scale(self, replicas: dict[str, int], *, within: str | float | None = None) -> None:
        """Set the numbers of replicas. With `within`, wait until they run, or a job has finished. Raises StepFailed
        if this does not happen in time, or immediately if the number is outside the bounds of an autoscaled service."""
        _need("scale", replicas)
        change, changed = _ServiceChange(self, "scale", within), []
        for name, many in replicas.items():
            patch = ChangeService(service=name, body={"replicas": many}, is_patch=True)
            changed.append(change.ask(patch, name, IDEMPOTENT))
            _check_autoscale(name, many, changed[-1])
        change.follow_rollout(changed)

    def update(self, specs: dict[str, dict[str, Any]], *, within: str | float | None = None) -> None:
        """Change parts of specs, and create services that do not exist. With `within`, wait until all replicas are
        replaced, or a job has completed. Raises StepFailed if this does not happen in time, or the update fails."""
        _need("update", specs)
        change = _ServiceChange(self, "update", within)
        change.follow_rollout([self._patch(change, name, spec) for name, spec in specs.items()])

    def rollback(
        self,
        services: str | list[str],
        *,
        to_release: int | None = None,
        confirm: bool = False,
        within: str | float | None = None,
    ) -> None:
        """Return services to the last version that worked. With `within`, wait until their replicas are
        replaced, and jobs have finished, or raise StepFailed. `to_release` and `confirm` are as for a `Client`."""

        def request(name: str) -> RollBackService:
            return RollBackService(service=name, to_release=to_release, confirm=confirm)

        self._roll_out("rollback", services, request, within)

    def restart_service(self, services: str | list[str], *, within: str | float | None = None) -> None:
        """Restart all replicas of services, as in an update. With `within`, wait until that is complete, or raise
        StepFailed."""
        self._roll_out("restart_service", services, lambda name: RestartService(service=name), within)

    def stop_service(self, services: str | list[str], *, within: str | float | None = None) -> None:
        """Stop all replicas of services, and keep their specs and data. With `within`, wait until they have ended, or
        raise StepFailed."""
        self._roll_out("stop_service", services, lambda name: StopService(service=name), within)

    def start_service(self, services: str | list[str], *, within: str | float | None = None) -> None:
        """Start stopped services. With `within`, wait until they run, or raise StepFailed."""
        self._roll_out("start_service", services, lambda name: StartService(service=name), within)

    def _roll_out(
        self, verb: str, names: str | list[str], make_request: Callable[[str], object], within: str | float | None
    ) -> None:
        change = _ServiceChange(self, verb, within)
        change.follow_rollout([change.ask(make_request(name), name, ONCE) for name in _listed(names)])

    def pause_update(self, services: str | list[str]) -> None:
        """Pause the updates of services. Raises StepFailed if there is none."""
        for name in _listed(services):
            self.ask(PauseUpdate(service=name), f"pause_update {name}")

    def resume_update(self, services: str | list[str]) -> None:
        """Resume the paused updates of services. Raises StepFailed if there is none."""
        self._roll_out("resume_update", services, lambda name: ResumeUpdate(service=name), None)

    def run_now(self, services: str | list[str]) -> None:
        """Start a run of cron services, regardless of their schedules. Raises StepFailed if that is impossible now."""
        names, change = _listed(services), StepChange(self, "run_now", None)
        for name in names:
            change.ask(RunService(service=name), name, ONCE)
        change.leave_open(partial(self._read_run_progress, names))

    def _read_run_progress(self, names: list[str]) -> str | None:
        return next((f"{name} still runs" for name in names if _is_cron_run(self.view.service(name))), None)

    def delete(self, services: str | list[str], *, within: str | float | None = None) -> None:
        """Stop and remove services. With `within`, wait until their replicas have ended, or raise StepFailed."""
        names, change = _listed(services), StepChange(self, "delete", within)
        for name in names:
            change.ask(RemoveService(service=name), name, ONCE)
        change.follow_verdicts(lambda _: [DescribeRemoval(service=name) for name in names], rollout_error)

    def _patch(self, change: StepChange, name: str, body: dict[str, Any]) -> Any:
        def create() -> Any:
            self._warn_of_namesakes("update", [name])
            return self._request(ChangeService(service=name, body=body))

        patch = partial(self._request, ChangeService(service=name, body=body, is_patch=True))
        with failing_step(f"update {name}"):
            return change.patch_or_create(patch, create)

    def _warn_of_namesakes(self, verb: str, names: Iterable[str]) -> None:
        """Warn of new services whose names are the short names of services in a stack."""
        self.need_cluster()
        known = dict.fromkeys([service.name for service in self.view.services])
        for name in [name for name in names if name not in known]:
            similar = [self._describe_service(other) for other in known if other.endswith(f"_{name}")]
            if warning := describe_namesakes(verb, name, filter(None, similar)):
                self.warn(warning)

    def _describe_service(self, name: str) -> dict[str, Any] | None:
        return self.look_up(DescribeService(service=name), self.now_ns + ns_of(READ_S))

    # -- stacks

    def deploy(
        self,
        document: Mapping[str, Any] | StrPath | Sequence[StrPath] = ".",
        *,
        name: str | None = None,
        variables: Mapping[str, object] | None = None,
        profiles: str | list[str] | tuple[str, ...] = (),
        env_files: StrPath | Sequence[StrPath] = (),
        within: str | float | None = None,
    ) -> dict[str, Any]:
        """Deploy a directory, files or a decoded document as `Client` does, or a `Project` as a dict, and return the
        stack as in REST. With `within`, wait until all replicas run, or raise StepFailed."""
        profiles = [profiles] if isinstance(profiles, str) else list(profiles)
        env_files = list_paths(env_files)
        if not isinstance(document, Mapping) or "path" in document:
            given = document if isinstance(document, Mapping) else {"path": list_paths(document)}
            values = format_variables(variables)
            more = {"name": name, "variables": values, "profiles": profiles, "env_files": env_files}
            project = msgspec.convert({**given, **{key: value for key, value in more.items() if value}}, Project)
            return self.deploy_project(load_project(project, Path()), within=within)
        try:
            name = name_stack(document, name, env_files)
        except InvalidRequest as error:
            raise ValueError(f"deploy: {error}") from None
        body = make_stack_body(document, variables, profiles)
        change = _ServiceChange(self, "deploy", within)
        shown: dict[str, Any] = change.ask(ChangeStack(stack=name, body=body), "", IDEMPOTENT)
        change.follow_rollout([shown])
        if within is None:
            return shown
        return shown | (self.look_up(DescribeStack(stack=name), self.now_ns + ns_of(READ_S)) or {})

    def deploy_project(self, project: LoadedProject, *, within: str | float | None = None) -> dict[str, Any]:
        """Deploy a project that has been read already, like `deploy`."""
        for note in project.notes:
            self.emit("scenario-log", text=note)
        return self.deploy(project.document, within=within)

    def releases(self, stack: str) -> list[ReleaseView]:
        """List the last ten releases of a stack, newest first."""
        releases: list[ReleaseView] = self.ask(DescribeReleases(stack=stack), f"releases {stack}")["results"]
        return releases

    def rollback_stack(
        self,
        stacks: str | list[str],
        *,
        to_release: int | None = None,
        undo: int | None = None,
        confirm: bool = False,
        within: str | float | None = None,
    ) -> None:
        """Return stacks to the last release that worked, or undo their removal. With `within`, wait until all
        replicas run, or raise StepFailed. `to_release`, `undo` and `confirm` are as for a `Client`."""

        def request(name: str) -> RollBackStack:
            return RollBackStack(stack=name, to_release=to_release, undo=undo, confirm=confirm)

        self._roll_out("rollback_stack", stacks, request, within)

    def undeploy(self, stacks: str | list[str], *, within: str | float | None = None) -> None:
        """Stop and remove stacks. With `within`, wait until their replicas have ended, or raise StepFailed."""
        names, change = _listed(stacks), StepChange(self, "undeploy", within)
        for name in names:
            change.ask(RemoveStack(stack=name), name, ONCE)
        change.follow_verdicts(lambda _: [DescribeRemoval(stack=name) for name in names], rollout_error)

    # -- placement

    def rebalance(
        self,
        max_moves: int = 100,
        *,
        max_parallel: int = 1,
        dry_run: bool = False,
        within: str | float | None = None,
    ) -> dict[str, Any]:
        """Start to move at most this many replicas, and return the plan: moves, cost before and after. With `within`,
        wait until all have moved, and return the result of each, or raise StepFailed."""
        order = RebalanceRequest(max_moves=max_moves, max_parallel=max_parallel, dry_run=dry_run)
        change = StepChange(self, "rebalance", within)
        plan: dict[str, Any] = change.ask(order, "", ONCE)
        if dry_run:
            return plan
        read = partial(change.read, DescribeRebalance())
        with change.waiting(lambda: "replicas still move" if read()["state"] == "running" else None):
            return change.await_rebalance(plan, read)

    def settings(self, *, preemption: bool | None = None, replace_after_s: float | None = None) -> dict[str, Any]:
        """Change the given settings of the cluster, and return all of them. They remain after the scenario, also on an
        existing cluster. Raises StepFailed if this cannot be agreed on."""
        given = {"preemption": preemption, "replace_after_s": replace_after_s}
        body = {name: value for name, value in given.items() if value is not None}
        shown: dict[str, Any] = self.ask(ChangeSettings(body=body), "settings")
        return shown

    # -- reads and writes

    def write(self, values: dict[str, int], *, within: str | float | None = None) -> bool:
        """Set numbers of replicas, record the answer in the history, and return whether the write was confirmed.
        Without `within`, an unknown outcome is not a failure: the write may still take effect, and the history allows
        for that. Raises StepFailed if the write is rejected."""
        _need("write", values)
        self._warn_of_namesakes("write", values)
        limit_s = WRITE_S if within is None else ns_of(within) / 1e9
        refused: list[str] = []
        done = self.begin_write(values, "script", limit_s, refused.append)
        self.pass_until(self.now_ns + round(limit_s * 1e9), lambda: bool(refused) or done())
        if refused:
            raise StepFailed(f"write: {refused[0]}")
        confirmed = done()
        if not confirmed and within is not None:
            raise StepFailed(f"write: not confirmed within {limit_s:g} s")
        return confirmed

    def _request(self, message: Any, within: str | float = ANSWER_S) -> Any:
        """Send a request, and tell the history if it may change a number of replicas."""
        match message:
            case ChangeService() | RemoveService() | RollBackService() | StartService() | StopService():
                self.history.note_change(message.service, self.now)
            case ChangeStack() | RemoveStack() | RollBackStack():
                self.history.note_change(message.stack, self.now)
        return super()._request(message, within)

    def begin_write(
        self, values: dict[str, int], client: str, limit_s: float, refused: Callable[[str], object] = lambda _: None
    ) -> Callable[[], bool]:
        """Start a write without waiting, and return a function that says whether it has been confirmed. The write is
        recorded in the history in any case. `refused` is called with the reason if the write will certainly not take
        effect."""
        body = {"containers": [{"name": key, "replicas": value} for key, value in values.items()]}
        # The current cluster, even if verbs apply to another one when the answer arrives.
        history = self.history
        start = history.moment(self.now)
        noted = [
            history.note(Operation(client=client, key=key, kind="put", argument=str(value), start=start))
            for key, value in values.items()
        ]
        try:
            promise = self._post(body, limit_s)
        except StepFailed:
            return lambda: False

        def heard(settled: Promise) -> None:
            if settled.error is None and settled.value["status"] == "executed":
                end = history.moment(self.now)
                for at in noted:
                    history.settle(at, end)
            elif settled.error is None and settled.value["status"] == "failed":
                refused(f"the call failed: {settled.value.get('reason', '')}")
            elif isinstance(settled.error, RaftyardError) and not isinstance(settled.error, Unavailable):
                refused(f"{settled.error}" + (f" ({settled.error.hint})" if settled.error.hint else ""))

        promise.on_settled(heard)
        return lambda: promise.kept and promise.error is None and promise.value["status"] == "executed"

    def read(self, key: str, *, via: str | list[str] = "leader", within: str | float | None = None) -> int | None:
        """Read a service's number of replicas linearizably, through a node. None if the service does not exist or
        there was no answer. With `within`, the request is repeated every second, and a missing answer is a failure
        (StepFailed)."""
        until_ns = self.now_ns + (round(READ_S * 1e9) if within is None else ns_of(within))
        chosen = None if via == "leader" else self.node_of(via, "read: it is asked of")
        asked: list[Promise] = []

        def is_answered() -> bool:
            return any(promise.kept for promise in asked)

        while True:
            node = chosen or self.view.leader
            promise = None if node is None else self.begin_read(key, node, "script")
            asked += [] if promise is None else [promise]
            once_ns = until_ns if within is None else min(until_ns, self.now_ns + round(ASK_AGAIN_S * 1e9))
            if self.pass_until(once_ns, is_answered):
                value: int | None = next(promise for promise in asked if promise.kept).result()
                return value
            if self.now_ns >= until_ns:
                break
        if within is not None:
            raise StepFailed(f"read: {node or 'nobody'} did not respond within {ns_of(within) / 1e9:g} s")
        return None

    def begin_read(self, key: str, node: str, client: str) -> Promise | None:
        """Read without waiting. Recorded in the history when the answer arrives."""
        if not self.system.is_alive(CLIENT):
            self.system.spawn(Client, CLIENT)
        history = self.history
        start = history.moment(self.now)
        try:
            promise = self.system.ask_later(CLIENT, ReadService(cluster=self.cluster, node=node, service=key))
        except ActorError:
            return None

        def heard(settled: Promise) -> None:
            if settled.error is None:
                result = None if settled.value is None else str(settled.value)
                history.note(
                    Operation(
                        client=client,
                        key=key,
                        kind="get",
                        result=result,
                        start=start,
                        end=history.moment(self.now),
                    )
                )

        promise.on_settled(heard)
        return promise

    def _post(self, body: dict[str, Any], wait_s: float | None) -> Promise:
        self.need_cluster()
        # The next step may be a fault that is meant to hit the call on its way to the log. REST cannot do that.
        request = SubmitServiceCall(body=body, wait_s=wait_s, waits_for_log=self.door is not None)
        try:
            promise = self.system.ask_later(cluster_actor(self.cluster), request)
        except ActorError as error:
            raise StepFailed(f"submit: {error}") from None
        history = self.history
        history.call_made()

        def answered(settled: Promise) -> None:
            # A call without an answer may still be executed, so it stays open.
            if settled.error is None:
                answer = settled.value
                history.call_answered(str(answer["service_id"]), body, executed=answer["status"] == "executed")

        promise.on_settled(answered)
        return promise


def _list_submitted(body: object) -> list[str]:
    """List the names of the services in a call. The cluster refuses whatever has another shape."""
    match body:
        case {"container": {"name": str(name)}}:
            return [name]
        case {"containers": [*containers]}:
            return [name for container in containers for name in _list_submitted({"container": container})]
    return []


def _is_cron_run(service: ServiceView) -> bool:
    return service.mode == "cron" and (service.placed > 0 or service.completed + service.given_up < service.replicas)


def _check_autoscale(name: str, many: int, service: dict[str, Any]) -> None:
    """Raises StepFailed if the number is outside the bounds of an autoscaled service."""
    bounds = service.get("autoscale")
    if bounds is None or bounds["min"] <= many <= bounds["max"]:
        return
    raise StepFailed(
        f"scale {name}: it is autoscaled from {bounds['min']} to {bounds['max']} replicas, so it cannot have {many}; "
        f"write a number between, or change its bounds: `update: {{{name}: {{autoscale: {{...}}}}}}`"
    )


def _need(verb: str, services: dict[str, Any]) -> None:
    if not services:
        raise ValueError(f"{verb}: nothing changes; specify a service")


def _listed(services: str | list[str]) -> list[str]:
    return [services] if isinstance(services, str) else services


def _warn_of_second_writers(stage: Stage, verb: str, answer: Mapping[str, Any]) -> None:
    """Warn if the answer reports a second writer. Other dangers cause no warning, because trying them is the purpose of
    a scenario."""
    for danger in answer.get("dangers", ()):
        if danger["kind"] == "second-writer":
            stage.warn(f"{verb}: {danger['sentence']}")
