"""A client falls back for a route or a question that an older server lacks, and never for a missing object."""

import io
import json
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.errors import Conflict, NotFound, RaftyardError
from raftyard.actors.frontdoor.base.refusals import check_has_verdicts
from raftyard.api import Client
from raftyard.api.calling import older_servers
from raftyard.api.calling.drains import DrainReader
from raftyard.api.calling.http_client import Rejected, TooOld
from raftyard.api.calling.rollouts import RolloutReader, read_removal
from raftyard.api.errors import problem_of
from raftyard.api.formats.problems import problem_body

ROOT = Path(__file__).parents[2]
NO_ROUTE = {"status": 404, "type": "/problems/unknown-path", "detail": "no route /clusters/0/drains"}
NO_METHOD = {"status": 405, "type": "/problems/method-not-allowed", "detail": "/clusters/0/x does not support GET"}
OLDER_LEADER = {
    "status": 409,
    "type": "/problems/conflict",
    "error": "Conflict",
    "detail": "node_0 leads, and its host has an older version of Raftyard, which cannot answer this",
    "hint": "upgrade all hosts",
}
"""The releases answer like this."""
OTHER_ERRORS = {
    "cluster": {"status": 404, "type": "/problems/not-found", "detail": "there is no cluster 0"},
    "stack": {"status": 404, "type": "/problems/not-found", "error": "UnknownStack", "detail": "no stack 'shop'"},
    "node": {"status": 404, "type": "/problems/not-found", "error": "UnknownNode", "detail": "no node 'node_9'"},
    "conflict": {"status": 409, "type": "/problems/conflict", "error": "Conflict", "detail": "it is being restored"},
    "another program": {"status": 404},
}


class Refusing(Client):
    """Its server answers every request with one error."""

    def __init__(self, problem):
        super().__init__()
        self.problem, self.requests = problem, 0

    def _sent(self, request, timeout_s):
        self.requests += 1
        response = Response(json.dumps(self.problem).encode())
        response.status = self.problem["status"]
        return response


class Response(io.BytesIO):
    status = 200


@pytest.mark.parametrize(("problem", "kind"), [(NO_ROUTE, NotFound), (NO_METHOD, Rejected), (OLDER_LEADER, Conflict)])
def test_a_server_that_is_too_old_is_recognized_and_programs_still_catch_its_error(problem, kind):
    with pytest.raises(kind) as raised:
        Refusing(problem).ask("GET", "drains")
    assert isinstance(raised.value, TooOld)
    assert read_removal(Refusing(problem), ["stacks/shop"])["state"] == "succeeded"


def test_the_current_server_says_in_the_same_way_that_a_host_is_too_old():
    with pytest.raises(Conflict) as refused:
        check_has_verdicts(SimpleNamespace(rules=15), None)
    with pytest.raises(TooOld):
        Refusing(json.loads(problem_body(problem_of(refused.value), "/"))).ask("GET", "drains")


@pytest.mark.parametrize("problem", OTHER_ERRORS.values(), ids=OTHER_ERRORS)
@pytest.mark.parametrize(
    "read",
    [
        lambda client: read_removal(client, ["stacks/shop"]),
        lambda client: RolloutReader(client, [{"name": "web", "version": 1}]).read(),
        lambda client: DrainReader(client).read(["node_9"]),
    ],
    ids=["removal", "rollout", "drain"],
)
def test_any_other_error_is_raised_without_a_fallback(read, problem):
    client = Refusing(problem)
    with pytest.raises(RaftyardError) as raised:
        read(client)
    assert not isinstance(raised.value, TooOld)
    assert client.requests == 1


def test_each_fallback_names_the_last_release_that_needs_it():
    files = [file for file in Path(older_servers.__file__).parent.glob("*.py") if file.stem != "__init__"]
    first_lines = {file.name: file.read_text(encoding="utf-8").partition("\n")[0] for file in files}
    assert [name for name, line in first_lines.items() if "Needed up to release 0." not in line] == []


@pytest.mark.slow
def test_every_other_place_that_serves_older_servers_is_listed():
    files = [file for top in ("api", "cli", "raftyard") for file in (ROOT / top).rglob("*.py")]
    texts = {file.relative_to(ROOT).as_posix(): file.read_text(encoding="utf-8") for file in files}
    too_old = re.compile("|".join(["TooOld", *[f"except {kind.__name__}" for kind in TooOld.__subclasses__()]]))
    catching = {path for path, text in texts.items() if too_old.search(text) and "older_servers" not in path}
    listed = set(re.findall(r"^    (\S+\.py) +\d\.\d+\.\d ", older_servers.__doc__, re.M))

    assert listed <= catching
    assert [path for path in sorted(catching - listed) if "older_servers" not in texts[path]] == []
