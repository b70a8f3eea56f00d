"""A leader without actors, for tests that call a single controller."""

import logging
from types import SimpleNamespace

from raftyard.actors.leader.term import Term


def term_of(state, now_ns=lambda: 0, number=1, founder=""):
    """Create the term of a leader with this state and this clock. Its messages and events go nowhere."""
    context = SimpleNamespace(now_ns=now_ns, log=logging.getLogger("raftyard"), emit=lambda *_, **__: None)
    leader = SimpleNamespace(cluster="0", node="n0", state=state, context=context, founder=founder)
    leader.raft, leader.look_again = SimpleNamespace(last_index=0), lambda: None
    return Term(leader, number)
