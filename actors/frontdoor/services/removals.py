"""Removes services and stacks, and says in the answer what that destroys."""

from ...leader.answers.stacks import DANGERS
from ...requests import RemoveService, RemoveStack
from ...responses import Done
from ...system import Promise
from ..base.part import Part, handles, or_else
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

        def remove(dangers: Dangers) -> Promise[Done]:
            removed = pass_on(self._sender, request)
            return removed.then(lambda done: done | {"dangers": dangers}) if dangers else removed

        return or_else(asked, []).then(remove)
