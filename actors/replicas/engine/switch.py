"""EngineSwitch: represents all container engines of this process, if some of its nodes have their own.

It has the name by which agents, front doors and other hosts know the one engine of a process, so they need not know
which node uses which engine. Engines answer agents directly.

    Agent ── RunReplicas ──> EngineSwitch ──> Engine of that node ── ReplicaStates ──> Agent
    Cluster ── ReadOutput ──> EngineSwitch ──> all Engines
            <── NodeAnswer ─              <── NodeAnswer ─
"""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from ...messages import (
    AskMetrics,
    DescribeReplicas,
    FindImage,
    MeasureMemory,
    Message,
    NodeAnswer,
    ReadOutput,
    ReceiveVolume,
    RemoveEngineVolume,
)
from ...messages.host import FindGuards
from ...messages.replicas import empty_output_page
from ...messages.uploads import OpenUpload, SurveyImage, UploadPart
from ...system import Actor
from ..desired_replicas import place_of
from ..engine_messages import CheckAccess, CheckLogin, MeasureReplicas, NodesHere, OrderReplicas, RunReplicas

PATIENCE_S = 4.0
"""How long to wait for an engine's output before it is omitted. The front door waits slightly longer."""


class _Late(Message, frozen=True, kw_only=True, gc=False):
    """A timer: answer this question without the missing engines."""

    ref: int


_Asked = ReadOutput | DescribeReplicas | AskMetrics | FindImage


class _Question:
    def __init__(self, question: _Asked, engines: tuple[str, ...]) -> None:
        self.question = question
        self.missing = dict.fromkeys(engines)
        self.values: dict[str, Any] = {}


class EngineSwitch(Actor):
    """Routes messages to the engine of each node.

    `own` are the engines of single nodes, by `place_of`. All other nodes use the engine `shared`."""

    def __init__(self, shared: str, own: Mapping[str, str]) -> None:
        super().__init__()
        self._shared = shared
        self._own = own
        self._engines = tuple(dict.fromkeys([shared, *own.values()]))
        self._ref = 0
        self._open: dict[int, _Question] = {}

    def on_receive(self, message: Any) -> None:
        """Forward a message, or collect the answers to a question."""
        match message:
            case (
                RunReplicas()
                | MeasureReplicas()
                | MeasureMemory()
                | OrderReplicas()
                | RemoveEngineVolume()
                | ReceiveVolume()
            ):
                self.context.send(self._engine_of(message.cluster, message.node), message)
            case CheckAccess() | CheckLogin() | FindGuards() | SurveyImage() | OpenUpload() | UploadPart():
                self.context.send(self._shared, message)
            case NodesHere():
                for engine in self._engines:
                    nodes = [node for node in message.nodes if self._engine_of(message.cluster, node) == engine]
                    self.context.send(engine, msgspec.structs.replace(message, nodes=tuple(nodes)))
            case ReadOutput() | DescribeReplicas() | AskMetrics() | FindImage():
                self._ask(message)
            case NodeAnswer() if message.ref in self._open:
                asked = self._open[message.ref]
                if message.node in asked.missing:
                    del asked.missing[message.node]
                    asked.values[message.node] = message.value
                if not asked.missing:
                    self._answer(message.ref)
            case _Late() if message.ref in self._open:
                self._answer(message.ref)
            case NodeAnswer() | _Late():
                pass  # The question was already answered without it.
            case _:
                for engine in self._engines:
                    self.context.send(engine, message)

    def _engine_of(self, cluster: str, node: str) -> str:
        return self._own.get(place_of(cluster, node), self._shared)

    def _ask(self, question: _Asked) -> None:
        self._ref += 1
        engines = self._engines
        if isinstance(question, ReadOutput) and question.engine in engines:
            engines = (question.engine,)
        self._open[self._ref] = _Question(question, engines)
        for engine in engines:
            mine = msgspec.structs.replace(question, ref=self._ref, reply_to=self.context.name)
            self.context.send(engine, mine)
        self.context.after(PATIENCE_S, _Late(ref=self._ref))

    def _answer(self, ref: int) -> None:
        asked = self._open.pop(ref)
        if isinstance(asked.question, ReadOutput) and asked.question.reading:
            late = {engine: empty_output_page("an engine has not answered in time") for engine in asked.missing}
            value = {"pages": asked.values | late}
        else:
            value = _JOINED[type(asked.question)](list(asked.values.values()))
        answer = NodeAnswer(ref=asked.question.ref, node=self.context.name, value=value)
        self.context.send(asked.question.reply_to, answer)


def _joined_output(values: list[dict[str, Any]]) -> dict[str, Any]:
    """Combine the answers of several engines to a `ReadOutput` without pages. The front door sorts the lines."""
    return {
        **empty_output_page(*[omission for value in values for omission in value["omitted"]]),
        "after": [position for value in values for position in value["after"]],
        "has_earlier": any(value["has_earlier"] for value in values),
        "replicas": sum(value["replicas"] for value in values),
        "removed": sum(value["removed"] for value in values),
        "ended": [replica for value in values for replica in value["ended"]],
        "lines": [line for value in values for line in value["lines"]],
    }


def _joined_views(values: list[dict[str, Any]]) -> dict[str, Any]:
    """Combine the answers of several engines to `DescribeReplicas`."""
    joined: dict[str, Any] = {
        "replicas": {task: view for value in values for task, view in value["replicas"].items()},
        "pull": next((value["pull"] for value in values if value["pull"]), None),
        "ports": [port for value in values for port in value["ports"]],
        "service_ports": [port for value in values for port in value.get("service_ports", ())],
        "problem": "; ".join([value["problem"] for value in values if value["problem"]]),
        "volumes": [volumes for value in values for volumes in value.get("volumes", ())],
        "neighbours": [found for value in values for found in value.get("neighbours", ())],
        "health": [health for value in values for health in value.get("health", ())],
        "machine": next((value["machine"] for value in values if value.get("machine")), None),
        "listening": [found for value in values for found in value.get("listening", ())],
    }
    if refusals := [value["pull_problem"] for value in values if "pull_problem" in value]:
        joined["pull_problem"] = refusals[0]
    return joined


_JOINED: dict[type, Callable[[list[Any]], Any]] = {
    ReadOutput: _joined_output,
    DescribeReplicas: _joined_views,
    AskMetrics: lambda values: [replica for value in values for replica in value],
    FindImage: lambda values: [image for value in values for image in value],
}
