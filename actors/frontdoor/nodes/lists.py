"""All members of a cluster: the voters with their logs, and the status and load of thousands of nodes."""

from functools import partial
from typing import Any

from ...leader.answers.kinds import Page, Value
from ...leader.answers.nodes import NODES
from ...messages import DescribeNode
from ...requests import DescribeLoads, DescribeVoters
from ...responses import VoterList
from ...system import Promise
from ..base.part import Part, handles
from ..base.questions import Answers

WITHOUT_A_VOTE = ("WORKER", "LEARNER")


class NodeLists(Part):
    """Answers about all nodes of a cluster at once."""

    @handles(DescribeVoters)
    def voters(self, request: DescribeVoters) -> Promise[VoterList]:
        """All voters that respond, in the order of the nodes. They are asked at the same time, so that their logs can
        be compared."""
        known = self._voters()
        asked = tuple([name for name in self._directory.nodes if not known or name in known])

        def answered(answers: Answers) -> VoterList:
            views = [answers[name].value for name in asked if name in answers]
            voters = [value for value in views if value["state"] not in WITHOUT_A_VOTE]
            return {"metadata": {"count": len(voters)}, "results": voters}

        return self._questions.ask(asked, partial(DescribeNode, log=request.log, last=request.last)).then(answered)

    @handles(DescribeLoads)
    def loads(self, request: DescribeLoads) -> Promise:
        """Return a page of the nodes according to the replicated state, from a single answer of the leader."""

        def with_votes(listed: Page[Value]) -> dict[str, Any]:
            voters = self._voters()
            return {**listed, "results": [node | {"votes": node["id"] in voters} for node in listed["results"]]}

        question = NODES(offset=request.offset, limit=request.limit)
        return self._questions.ask_leader(question).then(with_votes)
