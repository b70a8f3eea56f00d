"""The parts of a front door mark their own handlers, so no table shows what is missing or handled twice."""

from collections import Counter

from yard import Yard

from raftyard.actors import requests
from raftyard.actors.cluster import MISDIRECTED
from raftyard.actors.leader.answers.questions import KINDS
from raftyard.actors.transport import worker_limits

BASES = (requests.Request, requests.PageRequest, requests.CommandRequest, requests.ServiceCommandRequest)


def test_every_request_has_exactly_one_handler():
    declared = [kind for kind in vars(requests).values() if isinstance(kind, type) and kind not in BASES]
    wanted = [kind for kind in declared if issubclass(kind, requests.Request)]
    passed_on = [kind for kind in wanted if issubclass(kind, requests.CommandRequest)]

    with Yard() as yard:
        marked = [kind for part in yard.front()._parts.all for kind in part.handlers()]

    handlers = Counter([*marked, *passed_on, *MISDIRECTED])
    assert {kind.__name__: handlers[kind] for kind in (*wanted, *marked) if handlers[kind] != 1} == {}


def test_workers_cannot_ask_the_questions_whose_answers_contain_secrets():
    refused = KINDS.keys() ^ worker_limits._QUESTIONS
    not_needed = {"dangers", "releases", "stack-rollback"}
    with_secrets = {"certificates", "cluster-backups", "copy", "dns-zone", "logins", "notifying", "secrets", "tokens"}
    assert refused == with_secrets | not_needed
