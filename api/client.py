"""A client of a running server, with the verbs of scenarios and the exceptions of embedded clusters.

    cluster = Client("http://localhost:8000")
    cluster.update({"web": {"image": "nginx", "replicas": 3}}, within="30s")
    cluster.cut("node_0-node_1")

Verbs that change something return the server's answers. With `within`, they wait until the change has taken effect, and
raise RolloutFailed if it fails, or TimedOut if it takes longer. All raise RaftyardError if the server rejects the
request or does not answer.
"""

# Verbs return decoded JSON, whose types the server has checked.
# mypy: warn-return-any=False

from __future__ import annotations

import warnings
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, TypeVar, Unpack, cast
from urllib.parse import quote

from raftyard.actors.errors import (
    Conflict,
    InvalidRequest,
    NotFound,
    NotPermitted,
    RolloutFailed,
    TimedOut,
    UnknownService,
)
from raftyard.actors.polling import poll_until_timeout
from raftyard.actors.rollouts.waiting import Verdict, drain_error, poll_rollout, rollout_error, versions_in

from .calling.arguments import Within as Within, listed, path_of, seconds
from .calling.drains import DrainReader
from .calling.explanations import explaining_errors
from .calling.http_client import Answer
from .calling.output import OutputVerbs
from .calling.rollouts import RolloutReader, read_removal
from .errors import MAX_ELECTION_S

if TYPE_CHECKING:
    from raftyard.actors.messages.stack_bodies import StrPath
    from raftyard.actors.responses import (
        CallView,
        Done,
        NodeDetail,
        NodeFacts,
        NodeView,
        ServiceDetail,
        ServiceSummary,
        SettingsView,
        StackDetail,
        TransferView,
        VolumeUsed,
    )

    from .calling.specs import SettingsChanges, Spec

ALL = "*"
POLL_S = 0.05
Changed = Mapping[str, Any] | Sequence[Mapping[str, Any]]
"""What a verb has returned."""
_Change = TypeVar("_Change", bound=Mapping[str, Any])
_Result = TypeVar("_Result")
_Verb = TypeVar("_Verb", bound=Callable[..., Any])


def _sitting_out_elections(verb: _Verb) -> _Verb:
    """With `within`, let a verb wait for a leader, as commands do with `--wait`."""

    @wraps(verb)
    def call(client: Client, *arguments: Any, **options: Any) -> Any:
        if options.get("within") is None:
            return verb(client, *arguments, **options)
        before_s = client._patient_until_s
        client.sit_out_elections(min(seconds(options["within"]), MAX_ELECTION_S))
        try:
            return verb(client, *arguments, **options)
        finally:
            client._patient_until_s = before_s

    return cast("_Verb", call)


def _taking_mapping(parameter: str, example: str) -> Callable[[_Verb], _Verb]:
    """Show how a verb is called if it gets names and values in another way."""

    def decorate(verb: _Verb) -> _Verb:
        @wraps(verb)
        def call(client: Client, *arguments: Any, **options: Any) -> Any:
            if not hasattr(arguments[0] if len(arguments) == 1 else options.get(parameter), "items"):
                raise TypeError(f"{verb.__name__} takes one dict, as in {verb.__name__}({example})")
            return verb(client, *arguments, **options)

        return cast("_Verb", call)

    return decorate


class Client(OutputVerbs):
    """One cluster of a running server: `Client("http://localhost:8000/clusters/0", token=…)`."""

    # -- lists and details

    def services(self) -> list[ServiceSummary]:
        """All services, with their specs and how many of their replicas run."""
        return list(self.all("services")["results"])

    def service(self, name: str) -> ServiceDetail:
        """One service, and why replicas wait."""
        return self._ask("GET", path_of("services", name))

    def nodes(self) -> list[NodeView]:
        """All nodes: `address`, `accessible` and `stats`."""
        return list(self.all("nodes")["results"])

    def node(self, name: str) -> NodeDetail:
        """The state and settings of a node."""
        return self._ask("GET", path_of("nodes", name))

    # -- services

    def submit(self, body: Mapping[str, Any], *, within: Within = None) -> CallView:
        """Submit a service call."""
        if within is None:
            return self._ask("POST", "service", body)
        wait_s = seconds(within)
        patience_s = wait_s + self.timeout_s
        return self._ask("POST", "service", body, timeout_s=patience_s, wait="executed", timeout=f"{wait_s:g}s")

    @_taking_mapping("replicas", '{"web": 3}')
    @_sitting_out_elections
    def scale(self, replicas: Mapping[str, int], *, within: Within = None) -> list[ServiceDetail]:
        """Set the numbers of replicas of services."""
        changed = [self._ask("PATCH", path_of("services", name), {"replicas": n}) for name, n in replicas.items()]
        return self._until_there("scale", changed, within)

    @_taking_mapping("specs", '{"web": {"image": "nginx"}}')
    @_sitting_out_elections
    def update(self, specs: Mapping[str, Spec], *, within: Within = None) -> list[ServiceDetail]:
        """Change parts of specs, and create services that do not exist. Creating `web` beside a stack's `shop_web`
        causes a warning."""
        return self._until_there("update", [self._patch(name, spec) for name, spec in specs.items()], within)

    @_sitting_out_elections
    def rollback(self, services: str | Iterable[str], *, within: Within = None) -> list[ServiceDetail]:
        """Return services to the spec before their last update."""
        changed = [self._ask("POST", path_of("services", name, "rollback")) for name in listed(services)]
        return self._until_there("rollback", changed, within)

    @_sitting_out_elections
    def restart_service(self, services: str | Iterable[str], *, within: Within = None) -> list[ServiceDetail]:
        """Replace all replicas of services, as in an update."""
        changed = [self._ask("POST", path_of("services", name, "restart")) for name in listed(services)]
        return self._until_there("restart", changed, within)

    @_sitting_out_elections
    def stop_service(self, services: str | Iterable[str], *, within: Within = None) -> list[ServiceDetail]:
        """Stop all replicas of services, and keep their specs and data. With `within`, wait until they have ended."""
        changed = [self._ask("POST", path_of("services", name, "stop")) for name in listed(services)]
        return self._until_there("stop", changed, within)

    @_sitting_out_elections
    def start_service(self, services: str | Iterable[str], *, within: Within = None) -> list[ServiceDetail]:
        """Start stopped services."""
        changed = [self._ask("POST", path_of("services", name, "start")) for name in listed(services)]
        return self._until_there("start", changed, within)

    def pause_update(self, services: str | Iterable[str]) -> list[ServiceDetail]:
        """Pause the updates of services."""
        return [self._ask("POST", path_of("services", name, "pause")) for name in listed(services)]

    def resume_update(self, services: str | Iterable[str]) -> list[ServiceDetail]:
        """Resume the paused updates of services."""
        return [self._ask("POST", path_of("services", name, "resume")) for name in listed(services)]

    def run_now(self, services: str | Iterable[str]) -> list[ServiceDetail]:
        """Run cron services now, whatever their schedules say."""
        return [self._ask("POST", path_of("services", name, "run")) for name in listed(services)]

    @_sitting_out_elections
    def delete(self, services: str | Iterable[str], *, within: Within = None) -> list[Done]:
        """Stop and remove services. With `within`, wait until their replicas have ended."""
        return self._remove("delete", [path_of("services", name) for name in listed(services)], within)

    @_sitting_out_elections
    def deploy(
        self,
        document: Mapping[str, Any] | StrPath | Sequence[StrPath] = ".",
        *,
        name: str | None = None,
        variables: Mapping[str, object] | None = None,
        profiles: str | Iterable[str] = (),
        env_files: StrPath | Sequence[StrPath] = (),
        within: Within = None,
    ) -> StackDetail:
        """Deploy a project's directory, a Compose file, several that are merged, or a decoded document. By default, the
        stack has the name that Compose gives the project, or the `stack` of the document.

        `variables` take precedence over the environment and `.env`. A decoded document only gets these, and without
        them, its dollar signs are ordinary text.
        """
        from raftyard.actors.messages.stack_bodies import (
            format_variables,
            list_paths,
            make_stack_body,
            name_stack,
        )

        env_files, profiles = list_paths(env_files), listed(profiles)
        if isinstance(document, Mapping):
            name, body = name_stack(document, name, env_files), make_stack_body(document, variables, profiles)
        else:
            # The reader of projects is built on this class, so it cannot be imported earlier.
            from raftyard.projects.for_programs import read_for_program

            paths, values = list_paths(document), format_variables(variables)
            name, body = read_for_program(
                self, paths, name=name, variables=values, profiles=profiles, env_files=env_files
            )
        deployed = self._ask("PUT", path_of("stacks", name), body)
        self._report_deployment(deployed)
        self._until_there("deploy", [deployed], within)
        return deployed

    @_sitting_out_elections
    def undeploy(self, stacks: str | Iterable[str], *, within: Within = None) -> list[Done]:
        """Remove stacks with all their services. With `within`, wait until their replicas have ended."""
        return self._remove("undeploy", [path_of("stacks", name) for name in listed(stacks)], within)

    @_sitting_out_elections
    def rollback_stack(self, stacks: str | Iterable[str], *, within: Within = None) -> list[StackDetail]:
        """Return stacks to their previous deployment, or undo their removal."""
        changed = [self._ask("POST", path_of("stacks", name, "rollback")) for name in listed(stacks)]
        for stack in changed:
            self._report_deployment(stack)
        return self._until_there("rollback", changed, within)

    def wait(self, changed: Changed, *, within: str | float) -> None:
        """Wait until a change of services or of a stack has succeeded. `changed` is what its verb has returned."""
        self._until_there("wait", [changed] if isinstance(changed, Mapping) else list(changed), within)

    # -- volumes

    def use_volume(self, volume: str, node: str, *, accept_loss: bool = False) -> VolumeUsed:
        """Continue with the data that a node has of a volume. If that is not the newest, or the node has none, this
        raises Conflict, unless you `accept_loss`."""
        path = f"volumes/{quote(volume, safe='')}"
        if not accept_loss and (dangers := self._ask("GET", path_of(path, "nodes", node))["dangers"]):
            hint = "nothing was changed; to continue with that, pass accept_loss=True"
            raise Conflict(" ".join([danger["sentence"] for danger in dangers]), hint=hint)
        return self._ask("POST", path, {"node": node, "accept_loss": accept_loss})

    # -- links

    def cut(self, links: str | Iterable[str]) -> None:
        """Cut links: `a-b` in both directions, `a->b` in one, `a` to and from all other nodes, or `all`."""
        self._connect(links, 0)

    def restore(self, links: str | Iterable[str] = "all") -> None:
        """Restore links, written as for `cut`."""
        self._connect(links, 1)

    # -- nodes

    @_sitting_out_elections
    def drain(
        self,
        nodes: str | Iterable[str],
        *,
        max_parallel: int = 0,
        deadline: Within = None,
        move_volumes: bool = False,
        within: Within = None,
    ) -> list[NodeFacts]:
        """Move the replicas of nodes elsewhere, and assign no new ones until `activate`. Those with data that no other
        node has stay, unless `move_volumes` moves it, too. With `within`, wait until the replicas run elsewhere and
        visitors have left; each answer then has the `verdict`, which says what a reboot would stop."""
        limits = {"max_parallel": max_parallel, "deadline_s": None if deadline is None else seconds(deadline)}
        # Older servers do not know the last one.
        settings = limits | ({"move_volumes": True} if move_volumes else {})
        has_settings = max_parallel or deadline is not None or move_volumes
        body = {"availability": "drain"} | ({"drain": settings} if has_settings else {})
        reader, within_s = DrainReader(self), None if within is None else seconds(within)
        if within_s is not None:
            reader.prepare()
        answers = [self._ask("PATCH", path_of("nodes", name), body) for name in listed(nodes)]
        if within_s is None or not answers:
            return answers
        drained = [answer["id"] for answer in answers]
        verdict = self._await_verdict("drain", lambda _: reader.read(drained), drain_error, within_s)
        return [answer | {"verdict": verdict} for answer in answers]

    def activate(self, nodes: str | Iterable[str]) -> list[NodeFacts]:
        """Let nodes accept replicas again, after they were drained or paused."""
        return [self._ask("PATCH", path_of("nodes", name), {"availability": "active"}) for name in listed(nodes)]

    @_taking_mapping("labels", '{"node_0": {"zone": "a"}}')
    def label(self, labels: Mapping[str, Mapping[str, str | None]]) -> list[NodeFacts]:
        """Set labels by node. None removes a label; others are unchanged."""
        answers = []
        for name, changes in labels.items():
            # An empty change returns the agreed settings, even if the node is down.
            known = self._ask("PATCH", path_of("nodes", name), {})["labels"]
            wanted = {key: value for key, value in {**known, **changes}.items() if value is not None}
            answers.append(self._ask("PATCH", path_of("nodes", name), {"labels": wanted}))
        return answers

    @_sitting_out_elections
    def add(self, name: str | None = None, *, capacity: int | None = None, within: Within = None) -> str:
        """Add a node, and return its name."""
        given = {"id": name, "capacity": capacity}
        added = str(self._ask("POST", "nodes", {key: value for key, value in given.items() if value is not None})["id"])
        self._wait_for("add", within, lambda: any(node["id"] == added and node["accessible"] for node in self.nodes()))
        return added

    @_sitting_out_elections
    def remove(self, nodes: str | Iterable[str], *, within: Within = None) -> list[Done]:
        """Remove nodes after moving their replicas."""
        names = listed(nodes)
        answers = [self._ask("DELETE", path_of("nodes", name)) for name in names]
        self._wait_until_nodes_leave(names, within)
        return answers

    def transfer(self, node: str | None = None) -> TransferView:
        """Transfer leadership to a node, or to the most up-to-date one."""
        return self._ask("POST", "transfer", None if node is None else {"target": node})

    # -- the cluster

    def settings(self, **changes: Unpack[SettingsChanges]) -> SettingsView:
        """Change cluster-wide settings, for example `preemption=True`, and return all of them."""
        return self._ask("PATCH", "settings", changes) if changes else self._ask("GET", "settings")

    @_sitting_out_elections
    def rebalance(
        self, max_moves: int = 100, *, max_parallel: int = 1, dry_run: bool = False, within: Within = None
    ) -> Answer:
        """Move at most this many replicas to even out the load. Returns the plan or, with `within`, its result."""
        order = {"max_moves": max_moves, "max_parallel": max_parallel, "dry_run": dry_run}
        plan = self._ask("POST", "rebalance", order)
        if dry_run or within is None or plan["state"] == "even":
            return plan
        read = partial(self._ask, "GET", "rebalance")
        return self._wait_for("rebalance", within, read, lambda rebalance: rebalance["state"] != "running") or plan

    # -- internals

    def _report_deployment(self, deployed: StackDetail) -> None:
        """Do nothing, because the caller finds the warnings in the answer. A Yard also logs them."""

    def _patch(self, name: str, spec: Spec) -> ServiceDetail:
        path = path_of("services", name)
        with explaining_errors(self, path):
            with suppress(UnknownService):
                return cast("ServiceDetail", self.ask("PATCH", path, spec))
            self._warn_of_namesakes(name)
            return cast("ServiceDetail", self.ask("PUT", path, spec, version=0))

    def _warn_of_namesakes(self, name: str) -> None:
        from raftyard.actors.messages.stack_bodies import describe_namesakes

        similar = []
        with suppress(NotPermitted):  # A token for single stacks may not list them.
            for stack in self.all("stacks")["results"]:
                with suppress(NotFound, InvalidRequest):
                    similar.append(self.ask("GET", path_of("services", f"{stack['name']}_{name}")))
        if warning := describe_namesakes("update", name, similar):
            warnings.warn(warning, stacklevel=2)

    def _connect(self, links: str | Iterable[str], state: int) -> None:
        matrix: dict[str, dict[str, int]] = {}
        written = listed(links)
        # Names of nodes can contain hyphens, too.
        is_unclear = any("-" in link and "->" not in link for link in written)
        names = [node["id"] for node in self.nodes()] if is_unclear else []
        for link in written:
            for source, target in _directions(link, names):
                matrix.setdefault(source, {})[target] = state
        self._ask("PUT", "connections", matrix)

    def _until_there(self, verb: str, changed: list[_Change], within: Within) -> list[_Change]:
        if within is None or not changed:
            return changed
        reader = RolloutReader(self, versions_in(changed))
        self._await_verdict(verb, reader.read, rollout_error, seconds(within))
        return changed

    def _remove(self, verb: str, paths: list[str], within: Within) -> list[Done]:
        within_s = None if within is None else seconds(within)
        answers = [self._ask("DELETE", path) for path in paths]
        if within_s is not None:
            self._await_verdict(verb, lambda _: read_removal(self, paths), rollout_error, within_s)
        return answers

    def _await_verdict(
        self,
        verb: str,
        read: Callable[[float | None], Verdict],
        error_of: Callable[[Verdict], RolloutFailed],
        within_s: float,
    ) -> Verdict:
        [verdict] = deque(poll_rollout(read, self._now_s, self._sleep, within_s), maxlen=1)
        if verdict["state"] == "failed":
            raise error_of(verdict)
        if verdict["state"] != "succeeded":
            raise TimedOut(f"{verb}: not done within {within_s:g} s: {verdict['message']}", hint="it continues")
        return verdict

    def _wait_until_nodes_leave(self, names: list[str], within: Within) -> None:
        def have_left() -> bool:
            return all(node["id"] not in names and node["address"] not in names for node in self.nodes())

        self._wait_for("remove", within, have_left)

    def _wait_for(
        self, verb: str, within: Within, read: Callable[[], _Result], is_done: Callable[[_Result], bool] = bool
    ) -> _Result | None:
        """Poll `read` until its result is done, and return that result. Without `within`, do not wait."""
        if within is None:
            return None
        within_s = seconds(within)
        results = poll_until_timeout(
            lambda _: read(), within_s, now=self._now_s, sleep=self._sleep, choose_pause_s=lambda _: POLL_S
        )
        for result in results:
            if is_done(result):
                return result
        raise TimedOut(f"{verb}: not done within {within_s:g} s", hint="it continues")


def _directions(link: str, names: list[str]) -> list[tuple[str, str]]:
    """(from, to) in the form that `PUT connections` expects."""
    if link == "all":
        return [(ALL, ALL)]
    is_one_way = "->" in link
    source, target = _ends(link, names, "->" if is_one_way else "-")
    ends = (ALL if source == "all" else source, ALL if target == "all" else target)
    return [ends] if is_one_way else [ends, ends[::-1]]


def _ends(link: str, names: list[str], sign: str) -> tuple[str, str]:
    """A single node is connected to all others."""
    parts = link.split(sign)
    if link in names or len(parts) == 1:
        return link, "all"
    splits = [(sign.join(parts[:at]).strip(), sign.join(parts[at:]).strip()) for at in range(1, len(parts))]
    return next((ends for ends in splits if ends[0] in names and ends[1] in names), splits[0])
