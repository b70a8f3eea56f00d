"""A client of the cluster as an actor, which reads the number of replicas linearizably through a node of its choice."""

from typing import Any

from ..leader.answers.services import SERVICE
from ..messages import DescribeState, Message, NodeAnswer, node_actor
from ..system import Actor, Promise

CLIENT = "scenario/client"


class ReadService(Message, frozen=True, kw_only=True, gc=False):
    """Read a service's number of replicas through a node. The answer is None if the service does not exist."""

    cluster: str
    node: str
    service: str


class Client(Actor):
    """Forwards questions. A question that no node answers is never answered."""

    def __init__(self) -> None:
        super().__init__()
        self._open: dict[int, Promise] = {}
        self._ref = 0

    def on_receive(self, message: Any) -> Promise | None:
        """Forward a question to a node, or pass a node's answer back to the asker."""
        match message:
            case ReadService():
                self._ref += 1
                self._open[self._ref] = promise = self.context.promise()
                question = DescribeState(
                    ref=self._ref, reply_to=self.context.name, question=SERVICE(message.service).message
                )
                self.context.send(node_actor(message.cluster, message.node), question)
                return promise
            case NodeAnswer():
                asked = self._open.pop(message.ref, None)
                # A node that cannot answer is treated like one that did not. The sender may ask again.
                if asked is not None and message.error is None:
                    asked.keep(None if message.value is None else int(message.value["replicas"]))
        return None
