"""Decides which anonymous volumes can be removed because their slots no longer exist.

A slot without a replica may only be waiting for its restart, or for a node, and then needs its data. Only the log says
whether that is the case, so the engine asks a node, which reads it linearizably.
"""

from collections.abc import Iterable, Iterator, Mapping

from ...leader.answers.services import SLOTS
from ...messages import DescribeState, NodeAnswer, node_actor
from ...runtimes.interface import SlotData


class UnusedVolumes:
    """Tracks the volumes without a replica while a node is asked whether their slots still exist."""

    def __init__(self) -> None:
        self._asked: dict[int, tuple[SlotData, ...]] = {}
        self._last_ref = 0

    def ask(
        self, volumes: Iterable[SlotData], here: Mapping[str, tuple[str, ...]], reply_to: str
    ) -> Iterator[tuple[str, DescribeState]]:
        """Return an actor to ask, and a question, for each service. `here` has the nodes of each cluster that can
        answer. If there are none, the volumes stay."""
        by_service: dict[tuple[str, str], list[SlotData]] = {}
        for volume in volumes:
            by_service.setdefault((volume.cluster, volume.service), []).append(volume)
        self._asked = {}
        for (cluster, service), found in by_service.items():
            if here.get(cluster):
                self._last_ref += 1
                self._asked[self._last_ref] = tuple(found)
                question = SLOTS(service).message
                node = node_actor(cluster.partition(":")[0], here[cluster][0])
                yield node, DescribeState(ref=self._last_ref, reply_to=reply_to, question=question)

    def answered(self, answer: NodeAnswer) -> tuple[str, ...]:
        """Return the names of the volumes that an answer allows to remove."""
        volumes = self._asked.pop(answer.ref, ())
        if answer.error is not None or answer.is_too_new:
            return ()
        service = answer.value
        return tuple(
            [
                volume.name
                for volume in volumes
                if service is None
                or service["number"] != volume.number
                or (service["slots"] is not None and volume.slot not in service["slots"])
            ]
        )
