"""Leadership transfers on request: sent to the leader, and complete when another node claims to lead."""

from dataclasses import dataclass
from functools import partial

from ...errors import Conflict, NoLeader, RaftyardError, TimedOut, command_line
from ...messages import LeaderClaim
from ...requests import TransferRequest
from ...responses import TransferView
from ...system import Promise
from ..base.addresses import resolve
from ..base.part import Part, PartContext, handles

PATIENCE_S = 5.0
"""How long to wait for a transfer. A leader gives up after its election timeout and reports that, so a leader that has
not answered by then is lost."""


@dataclass(eq=False)
class _Transfer:
    leader: str
    target: str | None
    promise: Promise


class LeadershipTransfers(Part):
    """The transfers in progress of one cluster."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._open: list[_Transfer] = []

    @handles(TransferRequest)
    def request(self, request: TransferRequest) -> Promise[TransferView]:
        """Start a leadership transfer. The promise resolves to the new leader, immediately if the target already
        leads."""
        self._directory.hosts.check_controls(self._door.id)
        promise = self._door.context.promise()
        leader = self._claims.leader
        target = None if request.target is None else resolve(self._directory, request.target)
        if leader is None:
            raise self._claims.no_leader()
        if leader == target:
            self._keep(promise, leader)
        else:
            self._ask(_Transfer(leader, target, promise))
        return promise

    def claimed(self, claim: LeaderClaim) -> None:
        """Answer the clients that have waited for a new leader."""
        for transfer in [waiting for waiting in self._open if claim.node != waiting.leader]:
            self._open.remove(transfer)
            if transfer.target in (None, claim.node):
                self._keep(transfer.promise, claim.node)
            else:
                target, elected = self._directory.address_of(transfer.target), self._directory.address_of(claim.node)
                why = f"{target} was the target, but {elected} was elected"
                transfer.promise.fail(Conflict(why, hint="ask again"))

    def _ask(self, transfer: _Transfer) -> None:
        self._open.append(transfer)

        def done(answers: Promise) -> None:
            if transfer in self._open:
                self._open.remove(transfer)
                answer = answers.value.get(transfer.leader)
                transfer.promise.fail(self._failure(transfer, None if answer is None else answer.error))

        question = partial(TransferRequest, target=transfer.target)
        self._questions.ask((transfer.leader,), question, PATIENCE_S).on_settled(done)

    def _failure(self, transfer: _Transfer, reason: str | None) -> RaftyardError:
        """Explain why a transfer failed. `reason` comes from the Raft core."""
        target = None if transfer.target is None else self._directory.address_of(transfer.target)
        match reason:
            case "not a voter":
                hint = "only voters can lead; GET /clusters/{id}/nodes shows the state of each"
                command = command_line("node", "list", cluster=self._door.id)
                return Conflict(f"{target} has no vote", hint=hint, command=command)
            case "no other voter":
                return Conflict("there is no other voter", hint="add a node first")
            case "transferring":
                return Conflict("another transfer is in progress", hint="try again when it is complete")
            case "not leader" | "no leader":
                return NoLeader(f"{self._directory.address_of(transfer.leader)} no longer leads", retry_after_s=1)
            case _:
                why = f"{target or 'a new leader'} was not elected in time"
                hint = "it may be down or isolated, see GET /clusters/{id}/connections; the leader has not changed"
                return TimedOut(why, hint=hint, command=command_line("link", "list", cluster=self._door.id))

    def _keep(self, promise: Promise, leader: str) -> None:
        promise.keep({"status": "ok", "leader": self._directory.address_of(leader)})
