"""Removes services and stacks, and says in the answer what that destroys."""

from ...leader.answers.stacks import DANGERS
from ...requests import RemoveService, RemoveStack
from ...responses import Done
from ...system import Promise
from ..base.part import Part, handles
from ..base.passed_on import pass_on
from .stacks import ELECTION_S, Dangers


class Removals(Part):
    """The removals of one cluster, for clients."""

    @handles(RemoveService)
    def remove_service(self, request: RemoveService) -> Promise[Done]:
        return self._remove(request, self._questions.ask_any_leader(DANGERS(names=(request.service,)), ELECTION_S))

    @handles(RemoveStack)
    def remove_stack(self, request: RemoveStack) -> Promise[Done]:
        return self._remove(request, self._questions.ask_any_leader(DANGERS(request.stack), ELECTION_S))

    def _remove(self, request: RemoveService | RemoveStack, asked: Promise[Dangers]) -> Promise[Done]:
        """Send the removal command once the query for its dangers has been answered, or has failed."""
        listed: Promise[Dangers] = self._door.context.promise()
        asked.on_settled(lambda _: listed.keep(asked.value or []))

        def add_dangers(done: Done) -> Done:
            return done | {"dangers": listed.result()} if listed.result() else done

        return listed.then(lambda _: pass_on(self._sender, request)).then(add_dangers)
