"""Parses a scenario file, and reports all errors with their line, column and a suggestion."""

import re
from collections.abc import Sequence
from pathlib import Path as FilePath
from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import msgspec

from ..errors import InvalidRequest, nearest_word
from ..leader import check_schedule, check_schedules
from ..messages.stack_bodies import make_stack_body
from ..parsing.calls import service_requests
from ..parsing.compose.document import read_stack
from ..parsing.compose.extensions import describe_wrong_extensions
from ..parsing.compose.sent_files import read_body
from ..parsing.errors import InvalidCall
from ..parsing.nodes import check_words
from ..parsing.specs import check_types, merge, read_spec
from ..parsing.wrong_types import describe_error, either
from ..parsing.yaml_document import Document, InvalidYaml, Mistake, Path
from ..state.specs.service import ServiceSpec
from ..storage.text_files import read_text
from .checkers.registry import CHECKERS
from .document import WrongScenario, nearest
from .expressions import Expression, WrongExpression
from .format import (
    CHECKS,
    EFFECTS,
    FOR_ALL,
    GROUPS,
    HOSTS_NEED_VIRTUAL_CLOCK,
    MAX_HOSTS,
    MAX_NODES,
    MODIFIERS,
    RANDOM_FAULTS,
    VERBS,
    Breakage,
    Chaos,
    ClusterShape,
    NewNode,
    Project,
    RaftShape,
    Repeat,
    Scenario,
    Step,
    find_breakage_mistake,
)
from .projects import LoadedProject, load_project
from .quantities import ns_of
from .wording import YAML_WORDS, choice_of, shown, suggest_verb, words_for

SECTIONS = ("scenario", "version", "about", "seed", "clock", "cluster", "always", "steps", "chaos")
VERSION = 1
_WRONG = sentinel("_WRONG")


def read_scenario_file(file: FilePath | str, nodes: Sequence[str] | None = None, hosts: Sequence[str] = ()) -> Scenario:
    """Read and parse a scenario file. Raises WrongScenario, even if the file just cannot be read."""
    path = FilePath(file)
    try:
        text = read_text(path)
    except (OSError, UnicodeDecodeError) as error:
        why = error.strerror if isinstance(error, OSError) else "it is not text; save it as UTF-8"
        mistake = Mistake(file=str(file), line=1, column=1, message=f"cannot be read: {why}")
        raise WrongScenario([mistake]) from None
    return read_scenario(text, str(file), nodes, hosts)


def read_scenario(
    text: str, file: str = "scenario", nodes: Sequence[str] | None = None, hosts: Sequence[str] = ()
) -> Scenario:
    """Parse a scenario. If it will run on an existing cluster, `nodes` and `hosts` are the names in that cluster.
    Otherwise, the names follow from its `cluster` section. Raises WrongScenario with all errors."""
    try:
        document = Document(text, file)
    except InvalidYaml as error:
        raise WrongScenario(error.mistakes) from None
    return _Reader(document, nodes, hosts).read()


class _Reader:
    """Parses one document. `nodes` are the names that are known so far."""

    def __init__(self, document: Document, running: Sequence[str] | None, running_hosts: Sequence[str]) -> None:
        self.document = document
        self._wrong = document.wrong
        self.running = running
        self.running_hosts = running_hosts
        self.nodes: list[str] = []
        self.simulated: list[str] = []
        self.hosts: list[str] = []
        """The names of separate hosts, which steps can use in place of their nodes."""
        self._stacks: list[str] = []
        self._warnings: list[str] = []
        self._projects: dict[Path, LoadedProject] = {}
        self.knows_nodes = True
        self.clusters = ["0"]
        """Cluster 0, and the nested clusters that previous steps create."""
        self._specs: dict[str, list[ServiceSpec]] = {}
        """The specs of services after the previous steps, because a later step may only contain changes."""
        self.asked: list[tuple[str, Path]] = []
        """Nodes in conditions, with their positions, because a later step may add them."""

    def read(self) -> Scenario:
        value = self.document.value
        if not isinstance(value, dict):
            self.document.wrong((), "a scenario is a mapping that begins with `scenario: TITLE`")
            raise WrongScenario(self.document.mistakes)
        for key in value:
            if key not in SECTIONS:
                self._wrong((key,), f"unknown section {key!r}{nearest(key, SECTIONS)}", key=True)
        cluster = self._field(value, "cluster", ClusterShape, ClusterShape())
        self._timeouts(cluster.raft)
        # Even if the cluster contains errors, so that they cause no others.
        said = value.get("cluster")
        said = said if isinstance(said, dict) else {}
        many = said.get("nodes")
        if not isinstance(many, int) or isinstance(many, bool) or not 1 <= many <= MAX_NODES:
            many = cluster.nodes
        clock = self._field(value, "clock", Literal["virtual", "live"], "virtual")
        self.simulated = [part for part in ("disks", "engine") if said.get(part) is not None]
        self._hosts(said, is_live=clock == "live")
        self.nodes = [f"node_{number}" for number in range(len(self.hosts) or many)]
        if self.running is not None:
            self.nodes, self.hosts = list(self.running), list(self.running_hosts)
        conditions: list[Expression] = []
        scenario = Scenario(
            title=self._title(value),
            about=str(self._field(value, "about", str, "")).strip(),
            seed=self._field(value, "seed", int | None, None),
            clock=clock,
            cluster=cluster,
            always=self._always(value, conditions),
            conditions=tuple(conditions),
            steps=self._steps(value),
            chaos=self._chaos(value),
            file=self.document.file,
            warnings=tuple(dict.fromkeys(self._warnings)),
        )
        for name, path in self.asked:
            if name not in self.nodes:
                self._wrong(path, f"no node {name!r}{nearest(name, self.nodes)}")
        if not self.document.mistakes and self.running is None:
            self._check_start_times(cluster)
        if self.document.mistakes:
            raise WrongScenario(self.document.mistakes)
        return scenario

    def _check_start_times(self, cluster: ClusterShape) -> None:
        for service in cluster.start_times:
            if service not in self._specs:
                hint = nearest(service, self._specs) if self._specs else ""
                self._wrong(("cluster", "start_times", service), f"no step deploys {service!r}{hint}", key=True)

    # -- sections

    def _title(self, value: dict[str, Any]) -> str:
        if "scenario" not in value:
            self._wrong((), "the title is missing; begin with `scenario: TITLE`")
        if "version" not in value:
            self._wrong((), "the version is missing; add `version: 1`")
        elif value["version"] != VERSION or isinstance(value["version"], bool):
            self._wrong(("version",), f"this version of Raftyard supports version {VERSION}")
        return str(self._field(value, "scenario", str, ""))

    def _field(self, value: dict[str, Any], name: str, kind: Any, default: Any) -> Any:
        """Convert a section, or return the default if it is missing or wrong."""
        converted = self._convert(value[name], kind, (name,)) if name in value else default
        return default if converted is _WRONG else converted

    def _hosts(self, cluster: dict[str, Any], *, is_live: bool) -> None:
        """Note the separate hosts, and check that the other settings suit them."""
        listed = cluster.get("hosts")
        if listed is None:
            if cluster.get("start_times"):
                self._wrong(("cluster", "start_times"), "start_times needs separate hosts; add `hosts: 3`", key=True)
            return
        self.simulated = ["disks", "engine", "hosts"]
        if isinstance(listed, list):
            self.hosts = [str(host.get("name") if isinstance(host, dict) else host) for host in listed]
        elif isinstance(listed, int) and listed <= MAX_HOSTS:
            self.hosts = [f"host_{number}" for number in range(listed)]
        for at, name in enumerate(self.hosts):
            if name in self.hosts[:at]:
                self._wrong(("cluster", "hosts", at), f"two hosts are called {name}; rename one")
        if isinstance(listed, list) and len(listed) > MAX_HOSTS:
            self._wrong(("cluster", "hosts"), f"there can be at most {MAX_HOSTS} hosts")
        if cluster.get("nodes", len(self.hosts)) != len(self.hosts):
            self._wrong(("cluster", "nodes"), "each host has one node; omit nodes", key=True)
        if cluster.get("one_machine"):
            self._wrong(("cluster", "one_machine"), "hosts are separate machines; omit one_machine", key=True)
        if is_live:
            self._wrong(("clock",), HOSTS_NEED_VIRTUAL_CLOCK)

    def _timeouts(self, raft: RaftShape) -> None:
        """Check these values against the rules of RaftConfig."""
        times = (raft.heartbeat, raft.election_min, raft.election_max)
        heartbeat_ms, min_ms, max_ms = (ns_of(time) // 1_000_000 for time in times)
        if not 0 < heartbeat_ms < min_ms <= max_ms:
            right = "whole milliseconds with 0ms < heartbeat < election_min <= election_max"
            self._wrong(("cluster", "raft"), f"the times must be {right}, not {', '.join(times)}")
        if raft.lease_reads and not raft.check_quorum:
            self._wrong(("cluster", "raft", "lease_reads"), "lease_reads needs check_quorum: true")

    def _always(self, value: dict[str, Any], conditions: list[Expression]) -> tuple[str, ...]:
        listed = value.get("always", [])
        if not isinstance(listed, list):
            self._wrong(("always",), f"expected {words_for(list[str])}, got {shown(listed)}")
            return ()
        names: list[str] = []
        for at, text in enumerate(listed):
            if self._convert(text, str, ("always", at)) is _WRONG:
                continue
            if text in CHECKERS:
                names.append(text)
            elif re.fullmatch(r"[\w-]+", text):
                self._wrong(("always", at), f"unknown property {text!r}{nearest(text, CHECKERS)}")
            else:
                compiled = self._condition(text, ("always", at))
                if isinstance(compiled, Expression):
                    conditions.append(compiled)
        return tuple(dict.fromkeys(names))

    def _chaos(self, value: dict[str, Any]) -> Chaos | None:
        chaos = self._field(value, "chaos", Chaos, None)
        said = value.get("chaos")
        if not isinstance(said, dict):
            return None
        # Valid parts are checked even if others contain errors.
        faults = said.get("faults")
        if not isinstance(faults, dict):
            faults = {}
        for verb in faults:
            if verb not in RANDOM_FAULTS:
                self._wrong(
                    ("chaos", "faults", verb),
                    f"no random fault {verb!r}{nearest(verb, RANDOM_FAULTS)}",
                    key=True,
                )
            self._needs(verb, ("chaos", "faults", verb), key=True)
            if verb == "remove" and "hosts" in self.simulated:
                self._wrong(("chaos", "faults", verb), "random removals need `nodes` in place of `hosts`", key=True)
        if _is_no_time(said.get("for")):
            self._wrong(("chaos", "for"), "the duration is 0, so nothing happens; use more than 0s, or omit chaos")
        if _is_no_time(said.get("every")):
            self._wrong(("chaos", "every"), "the time between faults is 0; use more than 0s")
        if not isinstance(chaos, Chaos):
            return None
        if not any(chaos.faults.values()) and not chaos.clients:
            self._wrong(("chaos", "faults"), "all weights are 0; set at least one")
        return chaos

    # -- steps

    def _steps(self, value: dict[str, Any]) -> tuple[Step, ...]:
        listed = value.get("steps", [])
        if listed == [] and "chaos" not in value:
            path = ("steps",) if "steps" in value else ()
            self._wrong(path, "nothing happens; add " + ("a step" if path else "`steps:`") + " or `chaos:`")
        if not isinstance(listed, list):
            self._wrong(("steps",), "the steps are a list: each begins with `- `")
            return ()
        steps = (self._step(step, ("steps", at), at + 1) for at, step in enumerate(listed))
        return tuple(step for step in steps if step is not None)

    def _step(self, value: Any, path: Path, number: int) -> Step | None:
        if not isinstance(value, dict):
            self._wrong(path, "a step is a mapping: one verb and its modifiers, such as `- isolate: leader`")
            return None
        for key in value:
            if key not in VERBS and key not in MODIFIERS:
                self._wrong((*path, key), f"unknown word {key!r}; {suggest_verb(str(key))}", key=True)
        verbs = [key for key in value if key in VERBS]
        if len(verbs) != 1:
            if verbs or all(key in MODIFIERS for key in value):
                found = f"found {', '.join(verbs)}" if verbs else "found none"
                self._wrong(path, f"a step has exactly one verb, {found}")
            for word in value:
                kind = VERBS[word].argument if word in VERBS else MODIFIERS.get(word)
                if kind is not None:
                    self._convert(value[word], kind, (*path, word))
            return None
        verb = verbs[0]
        words = self._modifiers(value, verb, path)
        # The nodes of a nested cluster are only known when it exists.
        here = words.get("in_", "0")
        self.knows_nodes = here == "0"
        if here not in self.clusters:
            hint = nearest(here, self.clusters)
            if not nearest_word(here, self.clusters):
                hint += "; an earlier step makes one by a service with `cluster: {}`"
            self._wrong((*path, "in"), f"no cluster {here!r}{hint}")
        elif here != "0" and "hosts" in self.simulated:
            self._wrong((*path, "in"), "steps cannot apply to nested clusters on separate hosts; omit `hosts`")
        if verb == "restore" and "within" in value and not isinstance(value[verb], dict):
            self._wrong((*path, "within"), "links are restored at once; for data, write `restore: {volume: NAME}`")
        argument = self._convert(value[verb], VERBS[verb].argument, (*path, verb))
        line, column = self.document.place((*path, verb), key=True)
        if argument is _WRONG:
            self._parts(verb, value[verb], (*path, verb))
            return None
        self._note_clusters(verb, argument, here)
        condition = self._meaning(verb, argument, (*path, verb))
        if condition is _WRONG:
            return None
        repeat = words.get("repeat", 1)
        if verb == "add" and isinstance(argument, NewNode) and argument.name is None:
            for _ in range(1, repeat.times if isinstance(repeat, Repeat) else repeat):
                self.nodes.append(_next_name(self.nodes))
        return Step(
            verb=verb,
            argument=argument,
            number=number,
            line=line,
            column=column,
            condition=condition,
            project=self._projects.get((*path, verb)),
            **words,
        )

    def _note_clusters(self, verb: str, argument: Any, here: str) -> None:
        """Record the nested clusters that a step creates. A service with `cluster` creates a cluster with the service's
        name."""
        match verb:
            case "submit":
                made = [request.name for request in service_requests(argument) if request.cluster is not None]
            case "update":
                made = [name for name, spec in argument.items() if spec.get("cluster") is not None]
            case _:
                return
        self.clusters += [f"{here}.{name}" for name in made]

    def _modifiers(self, value: dict[str, Any], verb: str, path: Path) -> dict[str, Any]:
        allowed = (*FOR_ALL, *VERBS[verb].modifiers)
        words: dict[str, Any] = {}
        for word, kind in MODIFIERS.items():
            if word not in value:
                continue
            if word not in allowed:
                hint = "; use `eventually`, which waits" if verb == "expect" and word == "within" else ""
                takes = ", ".join(allowed)
                self._wrong(
                    (*path, word), f"{verb} does not support {word!r}{hint or f'; it supports {takes}'}", key=True
                )
                continue
            converted = self._convert(value[word], kind, (*path, word))
            if converted is not _WRONG:
                words[{"for": "for_", "in": "in_"}.get(word, word)] = converted
        return words

    def _meaning(self, verb: str, argument: Any, path: Path) -> Any:
        """Check what an argument's type cannot express. Returns the compiled condition, if there is one."""
        self._needs(verb, path)
        fields = EFFECTS.get(type(argument).__name__, ())
        if fields and all(getattr(argument, field) is None for field in fields):
            self._wrong(path, f"this has no effect; add {either(fields)}")
        match verb:
            case "add":
                name = argument.name if isinstance(argument, NewNode) else argument
                is_host = bool(self.hosts) and self.running is None
                self.hosts += [name or f"host_{len(self.hosts)}"] if is_host else []
                self.nodes.append(name if name and not is_host else _next_name(self.nodes))
            case "break" if isinstance(argument, Breakage):
                if why := find_breakage_mistake(argument.part, argument.fault, has_other_end=argument.to is not None):
                    self._wrong(path, why)
            case "partition" if isinstance(argument, list):
                self._partition(argument, path)
            case "label":
                self._labels(argument, path)
            case _ if verb in CHECKS:
                if isinstance(argument, str):
                    return self._condition(argument, path)
                self._expected_nodes(argument.roles, argument.leader, path)
        return None

    def _parts(self, verb: str, said: Any, path: Path) -> None:
        """Check the valid parts of an argument that contains errors elsewhere."""
        self._needs(verb, path)
        if not isinstance(said, dict):
            return
        if verb == "label":
            for target in said:
                self._target(target, (*path, target), key=True)
        if verb in CHECKS:
            self._expected_nodes(said.get("roles"), said.get("leader"), path)

    def _needs(self, verb: str, path: Path, *, key: bool = False) -> None:
        """Report an error if the cluster lacks the part that this verb's faults apply to."""
        part = {"disk": "disks", "engine": "engine"}.get(verb)
        if part is not None and part not in self.simulated:
            self._wrong(path, f"{verb} faults need `cluster: {{{part}: {{}}}}`", key=key)
        if verb in ("lose", "reboot", "break") and "hosts" not in self.simulated and self.running is None:
            self._wrong(path, f"{verb} needs separate hosts; write `cluster: {{hosts: 3}}`", key=key)

    def _labels(self, labels: dict[str, dict[str, str | None]], path: Path) -> None:
        for target, changes in labels.items():
            self._target(target, (*path, target), key=True)
            try:
                check_words({}, dict.fromkeys(changes, ""))
            except InvalidCall as error:
                self._wrong((*path, target), f"{error.message}; {error.hint}")
        if not any(labels.values()):
            self._wrong(path, "nothing changes; write {NODE: {LABEL: VALUE}}, and null for a label that goes")

    def _condition(self, text: str, path: Path) -> Any:
        try:
            made = Expression(text)
            for function in [name for name in made.uses if name in ("served", "lost")]:
                if self.running is not None:
                    self._wrong(path, f"{function}() is not supported on an existing cluster; use `status`")
                elif "hosts" not in self.simulated:
                    self._wrong(path, f"{function}() needs separate hosts; write `cluster: {{hosts: 3}}`")
            if self.knows_nodes:
                self.asked += [(name, path) for name in made.nodes]
            return made
        except WrongExpression as error:
            self._wrong(
                path,
                f"{error} (at {text[error.column : error.column + 20]!r})" if error.column else str(error),
            )
            return _WRONG

    def _expected_nodes(self, roles: object, leader: object, path: Path) -> None:
        if isinstance(roles, dict):
            for node in roles:
                self._node(node, (*path, "roles", node), key=True)
        if isinstance(leader, str):
            self._node(leader, (*path, "leader"))

    # -- names

    def _node(self, name: str, path: Path, *, key: bool = False) -> None:
        if self.knows_nodes and name not in self.nodes:
            self._wrong(path, f"no node {name!r}{nearest(name, self.nodes)}", key=key)

    def _target(self, name: str, path: Path, *, key: bool = False) -> None:
        if self.knows_nodes and name not in (known := (*GROUPS, *self.nodes, *self.hosts)):
            is_volume = "restore" in path[2:4] and "on" not in path and name.partition("_")[0] in self._stacks
            hint = f"; for a volume, write `restore: {{volume: {name}}}`" if is_volume else nearest(name, known)
            self._wrong(path, f"no node {name!r}{hint}", key=key)

    def _links(self, text: str, path: Path) -> None:
        # In the same way as in a run: first as a whole name, because names can contain dashes.
        sign = "->" if "->" in text else "-"
        ends = [text] if text in self.nodes or text in self.hosts else [name.strip() for name in text.split(sign)]
        for name in ends:
            self._target(name, path)
        if len(ends) > 2:
            right = "write a-b for both directions, a->b for one; where names have dashes write a->b"
            self._wrong(path, f"{text!r} is not a link; {right}")
        elif len(ends) == 2 and ends[0] == ends[1] and (ends[0] in ("leader", *self.nodes) or not self.knows_nodes):
            self._wrong(path, f"a link joins two nodes, and {text!r} names one; for all links of it write {ends[0]}")

    def _partition(self, groups: list[list[str]], path: Path) -> None:
        """Check that no node is in two groups, and that the partition cuts something. Group words such as `leader` can
        only be resolved when the step runs."""
        first: dict[str, int] = {}
        for at, group in enumerate(groups):
            for inner, name in enumerate(group):
                if first.setdefault(name, at) != at:
                    self._wrong((*path, at, inner), f"{name} is in two groups; list each node once")
                elif name == "all":
                    self._wrong((*path, at, inner), "all leaves no nodes for another group; list the nodes of each")
        if not first:
            self._wrong(path, "all groups are empty; list the nodes of at least one")
        elif self.knows_nodes and len(set(first.values())) == 1 and first.keys() >= set(self.nodes):
            self._wrong(path, "all nodes are in one group, so nothing is cut; omit one, or use two groups")

    # -- types

    def _convert(self, value: Any, kind: Any, path: Path) -> Any:
        """Like `msgspec.convert`, but recording all errors. Returns _WRONG if there was one."""
        noted = len(self.document.mistakes)
        found = self._converted(value, kind, path)
        return _WRONG if len(self.document.mistakes) > noted else found

    def _converted(self, value: Any, kind: Any, path: Path) -> Any:
        if get_origin(kind) is Annotated:
            return self._annotated(value, kind, path)
        if get_origin(kind) in (Union, UnionType):
            meant = choice_of(value, get_args(kind))
            if meant is None:
                self._wrong(path, f"expected {words_for(kind)}, got {shown(value)}")
                return _WRONG
            return self._converted(value, meant, path)
        if isinstance(kind, type) and issubclass(kind, msgspec.Struct):
            return self._struct(value, kind, path)
        if get_origin(kind) is list and isinstance(value, list):
            inner = get_args(kind)[0]
            return [self._converted(item, inner, (*path, at)) for at, item in enumerate(value)]
        if get_origin(kind) is dict and isinstance(value, dict):
            key_kind, inner = get_args(kind)
            if get_origin(key_kind) is Annotated:
                for key in value:
                    self._key(key, key_kind, (*path, key))
            return {key: self._converted(item, inner, (*path, key)) for key, item in value.items()}
        if get_origin(kind) is Literal and value not in get_args(kind):
            is_text = isinstance(value, str)
            said = f"{value!r} is not known here{nearest(value, get_args(kind))}" if is_text else None
            self._wrong(path, said or f"expected {words_for(kind)}, got {shown(value)}")
            return _WRONG
        if kind is int:
            value = _whole(value)
        try:
            return msgspec.convert(value, kind)
        except msgspec.ValidationError as error:
            self._wrong(path, describe_error(error, YAML_WORDS, shown(value)))
            return _WRONG

    def _annotated(self, value: Any, kind: Any, path: Path) -> Any:
        extra: dict[str, Any] = next((meta.extra for meta in kind.__metadata__ if meta.extra), {})
        if "means" in extra:
            try:
                return msgspec.convert(value, kind)
            except msgspec.ValidationError:
                self._wrong(path, f"{shown(value)} is not {extra['means']}")
                return _WRONG
        plain = get_args(kind)[0]
        if get_origin(plain) in (Union, UnionType) and isinstance(value, list):
            if not value:
                self._wrong(path, f"the list is empty; add {extra['expects']}")
                return _WRONG
            item_kind = Annotated[str, *kind.__metadata__]
            return [self._annotated(item, item_kind, (*path, at)) for at, item in enumerate(value)]
        if get_origin(plain) in (list, dict) and isinstance(value, get_origin(plain)):
            return self._collection(value, kind, extra, path)
        if plain is int:
            value = _whole(value)
        try:
            converted = msgspec.convert(value, kind)
        except msgspec.ValidationError as error:
            expects = extra.get("expects")
            got = shown(value)
            self._wrong(path, f"expected {expects}, got {got}" if expects else describe_error(error, YAML_WORDS, got))
            return _WRONG
        match extra.get("is"):
            case "target":
                self._target(value, path)
                if value in extra.get("but_not", ()):
                    self._wrong(path, extra["why"])
            case "links":
                self._links(value, path)
        return converted

    def _collection(self, value: Any, kind: Any, extra: dict[str, Any], path: Path) -> Any:
        """Convert the items of a list or mapping, then check the whole."""
        if not value and "empty" in extra:
            self._wrong(path, extra["empty"])
            return _WRONG
        converted = self._convert(value, get_args(kind)[0], path)
        match extra.get("is"):
            case "submission":
                self._submission(value, path)
            case "deployment":
                self._deployment(value, path)
            case "specs":
                named = get_args(get_args(kind)[0])[0]
                for service, spec in value.items():
                    if _is(service, named):  # Otherwise, the error was already reported.
                        self._spec(service, spec, (*path, service))
        return converted

    def _key(self, key: str, kind: Any, path: Path) -> None:
        if not _is(key, kind):
            means = next(meta.extra["means"] for meta in kind.__metadata__ if meta.extra)
            self._wrong(path, f"{shown(key)} is not {means}", key=True)

    def _spec(self, service: str, spec: Any, path: Path) -> None:
        known = self._specs.setdefault(service, [])
        wrong: list[InvalidCall] = []
        for before in (*reversed(known), ServiceSpec()):
            try:
                after = read_spec(merge(before, spec), name=service)
                check_schedule(after)
            except InvalidCall as error:
                wrong.append(error)
            else:
                known.append(after)
                return
        if self.running is not None and not known:
            # The service may already exist, and its mode determines which fields are compatible.
            try:
                check_types(merge(ServiceSpec(), spec))
                return
            except InvalidCall as error:
                wrong = [error]
        self._invalid(wrong[0], path)

    def _submission(self, value: Any, path: Path) -> None:
        try:
            service_requests(value)
        except InvalidCall as error:
            self._invalid(error, path)

    def _invalid(self, error: InvalidCall, path: Path) -> None:
        inner = [int(part) if part.isdigit() else part for part in re.findall(r"[\w-]+", error.path)]
        self._wrong((*path, *inner), f"{error.message}; {error.hint}", key=error.key is not None)

    def _deployment(self, value: Any, path: Path) -> None:
        if "path" in value:
            self._project(value, path)
            return
        stack = value.get("stack")
        if not isinstance(stack, str):
            self._wrong(path, "'stack' is missing: the name of the stack; for a Compose project, write its `path`")
            stack = "stack"
        try:
            self._note_stack(value | {"stack": stack})
        except InvalidCall as error:
            self._invalid(error, path)

    def _project(self, value: Any, path: Path) -> None:
        project = self._convert(value, Project, path)
        if project is _WRONG:
            return
        try:
            loaded = self._projects[path] = load_project(project, FilePath(self.document.file).parent)
            self._note_stack(loaded.document)
        except InvalidCall as error:
            self._wrong((*path, "path"), f"{error.path}: {error.message}; {error.hint}")
        except InvalidRequest as error:
            self._wrong((*path, "path"), f"{error}; {error.hint}" if error.hint else str(error))

    def _note_stack(self, document: dict[str, Any]) -> None:
        """Validate a stack's document, and record its services. Raises InvalidCall."""
        stack = document["stack"]
        self._stacks.append(stack)
        read = read_stack(stack, *read_body(make_stack_body(document)))
        check_schedules(stack, read.services)
        self._warnings += [f"stack {stack}: {line}" for line in describe_wrong_extensions(read.ignored)]
        for service, spec in read.services:
            self._specs.setdefault(service, []).append(spec)

    def _struct(self, value: Any, kind: type[msgspec.Struct], path: Path) -> Any:
        if not isinstance(value, dict):
            self._wrong(path, f"expected {words_for(kind)}, got {shown(value)}")
            return _WRONG
        fields = {field.encode_name: field for field in msgspec.structs.fields(kind)}
        for key in value:
            if key not in fields:
                self._wrong((*path, key), f"unknown word {key!r}{nearest(key, fields)}", key=True)
        found = {
            field.name: self._converted(value[name], field.type, (*path, name))
            for name, field in fields.items()
            if name in value
        }
        missing = [name for name, field in fields.items() if field.required and name not in value]
        for name in missing:
            self._wrong(path, f"{name!r} is missing")
        if missing or any(item is _WRONG for item in found.values()):
            return _WRONG
        return kind(**found)


def _is(value: Any, kind: Any) -> bool:
    try:
        msgspec.convert(value, kind)
    except msgspec.ValidationError:
        return False
    return True


def _is_no_time(value: Any) -> bool:
    try:
        return isinstance(value, str) and not ns_of(value)
    except ValueError:
        return False  # already reported


def _whole(value: Any) -> Any:
    """Convert a whole float such as 5.0 to an integer, because JSON Schema counts it as one."""
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _next_name(nodes: list[str]) -> str:
    number = 0
    while f"node_{number}" in nodes:
        number += 1
    return f"node_{number}"
