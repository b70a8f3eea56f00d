"""Nodes and hosts do not leave with the newest data of a volume, or with the last standby, unless a user agrees."""

from collections.abc import Collection, Mapping

from ...errors import Conflict
from ...leader.answers.volumes import LAST_STANDBYS, LOSSES
from ...messages import AskLosses, NodeAnswer, cluster_actor
from ...system import Promise
from ..base.part import Part, handles
from ..base.questions import ANSWER_S, Answers

OTHERS_S = ANSWER_S + 1.0
"""How long to wait for other clusters, whose leaders may have to be found first."""
_STANDBY_HINT = (
    "add a host if none is free, and wait until another standby is streaming (see `raftyard service inspect`); "
    "or deploy it without `standbys`; or add --accept-loss to stop it"
)


class RemovalChecks(Part):
    """Checks whether a removal would lose data, by asking the leader, which knows all copies. The checks fail with
    Conflict if it would."""

    def check(self, nodes: Collection[str]) -> Promise[None]:
        """Whether these nodes may leave."""
        data_checked = self._lost_with(nodes).then(lambda lost: _refuse(lost, " and ".join(nodes)))
        return data_checked.then(lambda _: self._check_standbys(nodes))

    def check_host(self, nodes: Mapping[str, Collection[str]]) -> Promise[None]:
        """Check whether a host may leave. `nodes` are its nodes, by cluster."""
        me = self._door.context.name
        own, others = nodes.get(self._door.id, ()), [cluster for cluster in nodes if cluster != self._door.id]

        def question(ref: int, cluster: str) -> AskLosses:
            return AskLosses(ref=ref, reply_to=me, nodes=tuple(nodes[cluster]))

        def answered(answers: Answers) -> None:
            silent = [cluster for cluster in others if cluster not in answers or answers[cluster].error is not None]
            if silent:
                why = f"cluster {silent[0]} has no leader that knows which data it has there"
                raise Conflict(why, hint="wait until it has one, or add --accept-loss")
            lost = [f"{volume} in cluster {cluster}" for cluster in others for volume in answers[cluster].value or ()]
            _refuse(lost, "that host")

        def go_on(lost: list[str] | None) -> Promise[None] | None:
            _refuse(lost, " and ".join(own))
            if lost is None or not others:
                return None
            actors = {cluster: cluster_actor(cluster) for cluster in others}
            return self._questions.ask_actors(actors, question, OTHERS_S).then(answered)

        return self._lost_with(own).then(go_on).then(lambda _: self._check_standbys(own))

    def _check_standbys(self, nodes: Collection[str]) -> Promise[None]:
        def refuse(stopped: list[str] | None) -> None:
            if stopped:
                why = f"{stopped[0]} cannot accept writes without {' and '.join(nodes)}"
                raise Conflict(why, hint=_STANDBY_HINT)

        return self._lost_with(nodes, LAST_STANDBYS).then(refuse)

    @handles(AskLosses)
    def answer(self, message: AskLosses) -> None:
        """Tell cluster 0, which is about to remove a host, which volumes would be lost with these nodes."""

        def listed(settled: Promise) -> None:
            error = None if settled.error is None else str(settled.error)
            answer = NodeAnswer(ref=message.ref, node=self._door.id, value=settled.value, error=error)
            self._door.context.send(message.reply_to, answer)

        self._lost_with(message.nodes).on_settled(listed)

    def _lost_with(self, nodes: Collection[str], name: str | None = None) -> Promise[list[str] | None]:
        """The volumes whose newest data could leave with these nodes, or with the name `LAST_STANDBYS` the databases
        that would stop. None if no replica is real."""
        return self._questions.ask_leader(LOSSES(name=name, names=tuple(nodes)))


def _refuse(lost: list[str] | None, where: str) -> None:
    if lost:
        others = f" and {len(lost) - 1} other volumes" if lost[1:] else ""
        hint = "save it first, or add --accept-loss to leave it behind"
        raise Conflict(f"the newest data of {lost[0]}{others} is only on {where}", hint=hint)
