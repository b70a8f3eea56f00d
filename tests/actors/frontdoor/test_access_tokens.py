"""Tokens with names: agreed on in cluster 0, valid at once, and never stored."""

from collections.abc import Iterator
from typing import Any

import pytest
from state_rules import new_state

from raftyard.actors import errors
from raftyard.actors.frontdoor.access.tokens import TokenTable, digest_of
from raftyard.actors.messages import cluster_actor
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.requests import CreateToken, DescribeHealth, DescribeTokens, RemoveToken, ReplaceToken
from raftyard.actors.state import ClusterState
from raftyard.actors.state.values import commands
from raftyard.actors.system import Virtual

FIRST, SECOND = "raftyard_first-and-long-enough", "raftyard_second-and-long-enough"


class TokenCluster:
    def __init__(self, system: Virtual) -> None:
        self.system = system
        self.table = TokenTable(lambda: system.wall_ns // 1_000_000)
        start_orchestrator(system, OrchestratorSettings(nodes=3, tokens=self.table))
        system.run(2.0)

    def ask(self, request: Any) -> Any:
        return self.system.ask(cluster_actor("0"), request)

    def create(self, name: str = "viewer", secret: str = FIRST, **more: Any) -> Any:
        return self.ask(CreateToken(body={"name": name, "rights": ["read"], **more}, secret=secret))

    def is_valid(self, secret: str) -> bool:
        return self.table.find(secret) is not None


@pytest.fixture
def yard() -> Iterator[TokenCluster]:
    with Virtual(seed=1) as system:
        yield TokenCluster(system)


def test_a_token_is_valid_until_it_is_replaced_or_removed(yard: TokenCluster) -> None:
    made = yard.create()
    assert (made["token"], made["rights"], made["expires_at"]) == (FIRST, ["read"], None)
    found = yard.table.find(FIRST)
    assert found is not None and (found.name, found.rights) == ("viewer", ("read",))

    assert yard.ask(ReplaceToken(token="viewer", secret=SECOND))["rights"] == ["read"]
    assert (yard.is_valid(FIRST), yard.is_valid(SECOND)) == (False, True)

    yard.ask(RemoveToken(token="viewer"))
    assert not yard.is_valid(SECOND)
    assert yard.ask(DescribeTokens())["results"] == []


@pytest.mark.slow
def test_a_token_expires_and_so_does_the_one_that_replaces_it(yard: TokenCluster) -> None:
    yard.create(expires="60s")
    yard.system.run(59)
    assert yard.is_valid(FIRST)
    yard.system.run(2)
    assert not yard.is_valid(FIRST)
    assert yard.ask(DescribeTokens())["results"][0]["has_expired"]
    assert [one["command"] for one in yard.ask(DescribeHealth())["problems"]] == ["raftyard token replace viewer"]

    yard.ask(ReplaceToken(token="viewer", secret=SECOND))
    assert not yard.ask(DescribeHealth())["problems"]
    assert yard.is_valid(SECOND)
    yard.system.run(61)
    assert not yard.is_valid(SECOND)


def test_a_token_is_only_shown_once_and_its_hash_never(yard: TokenCluster) -> None:
    yard.create()
    listed = repr(yard.ask(DescribeTokens()))
    assert "viewer" in listed and FIRST not in listed and digest_of(FIRST) not in listed


def test_a_snapshot_contains_the_tokens() -> None:
    state, other = new_state(), ClusterState()
    state.apply(1, 1, commands.CreateToken(name="ci", digest="ab", rights=("read",), valid_ms=5, at_ms=7))
    other.restore(state.snapshot())
    assert other.access.tokens() == state.access.tokens()
    assert (other.access.tokens()[0].created_ms, other.access.tokens()[0].expires_ms) == (7, 12)


@pytest.mark.parametrize(
    ("body", "path"),
    [
        ({"name": "a b", "rights": ["read"]}, "$.name"),
        ({"name": "admin", "rights": ["read"]}, "$.name"),
        ({"name": "x", "rights": []}, "$.rights"),
        ({"name": "x", "rights": ["write"]}, "$.rights[0]"),
        ({"name": "x", "rights": ["read"], "expires": "soon"}, "$.expires"),
        ({"name": "x", "rights": ["read"], "expires": "1ms"}, "$.expires"),
        ({"rights": ["read"]}, "$"),
    ],
)
def test_an_invalid_request_says_where(yard: TokenCluster, body: dict[str, Any], path: str) -> None:
    with pytest.raises(errors.InvalidRequest) as caught:
        yard.ask(CreateToken(body=body, secret=FIRST))
    assert caught.value.path == path


def test_a_name_is_taken_once_and_unknown_ones_are_not_found(yard: TokenCluster) -> None:
    yard.create()
    with pytest.raises(errors.Conflict, match="there is already a token viewer"):
        yard.create(secret=SECOND)
    with pytest.raises(errors.NotFound, match="there is no token ci"):
        yard.ask(RemoveToken(token="ci"))
    with pytest.raises(errors.InvalidRequest, match="at least 20 characters"):
        yard.create("ci", secret="short")


def test_no_token_is_known_before_a_leader_has_reported_them() -> None:
    with pytest.raises(errors.Unavailable, match="no leader yet"):
        TokenTable().find(FIRST)


def test_a_token_that_is_created_before_there_is_a_leader_is_valid_for_as_long() -> None:
    with Virtual(seed=1) as system:
        table = TokenTable(lambda: system.wall_ns // 1_000_000)
        start_orchestrator(system, OrchestratorSettings(nodes=3, tokens=table))
        body = {"name": "ci", "rights": ["read"], "expires": "1h"}
        system.ask(cluster_actor("0"), CreateToken(body=body, secret=FIRST))
        assert table.find(FIRST) is not None
