"""Removes leftovers: replicas whose cluster no longer exists, for example because an earlier version left them."""

from ...errors import TimedOut, command_line
from ...messages.replicas import MAX_END_WAIT_S, EndReplicas
from ...requests import RemoveLeftovers
from ...responses import Leftover, RemovedLeftovers
from ...system import Promise
from ..base.part import Part, PartContext, handles, kept
from ..base.questions import Answers
from ..replicas.details import ReplicaDetails


class Leftovers(Part):
    """Handles requests to remove leftovers. It is part of the front door of cluster 0, which knows all clusters."""

    def __init__(self, shared: PartContext, replicas: ReplicaDetails) -> None:
        super().__init__(shared)
        self._replicas = replicas

    @handles(RemoveLeftovers)
    def remove_leftovers(self, _: RemoveLeftovers) -> Promise[RemovedLeftovers]:
        """Stop and remove the leftovers on all hosts that answer, and list them. Their volumes stay."""
        self._directory.hosts.check_controls(self._door.id)
        if self._door.leader is None or self._door.view is None:
            raise self._claims.no_leader()
        return self._replicas.find_leftovers().then(self._end_leftovers)

    def _end_leftovers(self, by_engine: dict[str, list[Leftover]]) -> Promise[RemovedLeftovers]:
        def message(ref: int, engine: str) -> EndReplicas:
            clusters = tuple(dict.fromkeys([leftover["cluster"] for leftover in by_engine[engine]]))
            me = self._door.context.name
            return EndReplicas(ref=ref, reply_to=me, name=engine, clusters=clusters, only_leftovers=True)

        def list_removed(answers: Answers) -> RemovedLeftovers:
            if len(answers) < len(by_engine):
                hint = "they are killed at the end of their grace period"
                raise TimedOut("some of the replicas are still stopping", hint=hint, command=command_line("status"))
            return {"removed": [_as_shown(leftover) for found in by_engine.values() for leftover in found]}

        if not by_engine:
            return kept({"removed": []})
        engines = {engine: engine for engine in by_engine}
        return self._questions.ask_actors(engines, message, MAX_END_WAIT_S).then(list_removed)


def _as_shown(leftover: Leftover) -> Leftover:
    """Replace the name that replicas have for their cluster with its ID."""
    return {**leftover, "cluster": leftover["cluster"].partition(":")[0]}
