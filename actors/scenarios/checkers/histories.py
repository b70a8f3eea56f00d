"""Clients see a single service that processes requests one after the other, however many nodes there are:
linearizability."""

from .base import Checker
from .linearizability import NotLinearizable, check


class Linearizable(Checker):
    """The reads and writes of the scenario have an order, each between its request and its answer, that explains all
    results."""

    name = "linearizable"
    promise = "a single order of all reads and writes explains every response"
    for_live_too = True
    from_outside_too = True

    def ended(self) -> None:
        try:
            check(self.history.list_comparable())
        except NotLinearizable as error:
            raise self.broken(str(error)) from None

    def why_unexercised(self) -> str | None:
        if any(operation.kind == "get" for operation in self.history.list_comparable()):
            return None
        has_reads = any(operation.kind == "get" for operation in self.history.operations)
        return "each read followed a change that was no write" if has_reads else "no read was answered"
