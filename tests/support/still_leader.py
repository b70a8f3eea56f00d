"""Helpers for tests of the leader's controllers."""

from types import SimpleNamespace

from raftyard.actors.leader.controller import Controller
from raftyard.actors.leader.term import Term


def term_of(state, now_ns=lambda: 0, number=1, founder=""):
    """Create the term of a leader without actors. Its messages and events go nowhere."""
    context = SimpleNamespace(now_ns=now_ns, emit=lambda *_, **__: None)
    leader = SimpleNamespace(cluster="0", node="n0", state=state, context=context, founder=founder)
    leader.raft, leader.look_again = SimpleNamespace(last_index=0), lambda: None
    return Term(leader, number)


class _TickCounter(Controller):
    ticks = 0

    def tick(self):
        self.ticks += 1


def count_ticks(leader, run, for_s):
    """Count how often a leading node wakes up while `run` lets this time pass."""
    counter = leader.loop.controllers.add(_TickCounter(leader.loop.term))
    run(for_s)
    return counter.ticks


def decisions(system):
    """List what the leaders in this system have decided, as `action: reason`."""
    events = [event.data for event in system.events.since(0) if event.kind == "decision"]
    return [f"{data['action']}: {data['reason']}" for data in events]
