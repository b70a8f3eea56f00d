"""No mistake in a field of a request crashes a part of an embedded cluster."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec
import pytest

from raftyard import actors
from raftyard.actors import ChangeService, DescribeService, InvalidRequest, LinkPolicy, RaftyardError, Virtual
from raftyard.actors.requests import Request

CLUSTER = actors.cluster_actor("0")
PUBLIC = [getattr(actors, name) for name in actors.__all__]
REQUESTS = [kind for kind in PUBLIC if isinstance(kind, type) and issubclass(kind, Request)]
VALID = {"service": "web", "body": {}, "matrix": {}, "policy": LinkPolicy(), "nodes": (), "target": "node_1"}


def wrong_requests(kind: type[Request[Any]]) -> Iterator[Request[Any]]:
    fields = [field for field in msgspec.structs.fields(kind) if field.name != "by"]
    valid = {field.name: VALID.get(field.name, "node_0") for field in fields if field.required}
    for field in fields:
        for value in (["web"], "5", -1, 1.5, None, True):
            yield kind(**valid | {field.name: value})


@pytest.mark.slow
@pytest.mark.parametrize("kind", REQUESTS)
def test_the_cluster_survives_wrong_values(kind: type[Request[Any]]) -> None:
    with Virtual(seed=1, raise_crashes=True) as system:
        actors.start_orchestrator(system, actors.OrchestratorSettings(nodes=2))
        system.ask(CLUSTER, ChangeService(service="web", body={"replicas": 1}))
        for request in wrong_requests(kind):
            print(request)
            with suppress(RaftyardError):
                system.ask(CLUSTER, request)
            system.run(for_s=0.1)
        assert system.ask(CLUSTER, ChangeService(service="db", body={"replicas": 1}))["replicas"] == 1


def test_the_error_names_the_field() -> None:
    with Virtual() as system:
        actors.start_orchestrator(system, actors.OrchestratorSettings(nodes=1))
        with pytest.raises(InvalidRequest, match="DescribeService.service must be str, not list"):
            system.ask(CLUSTER, DescribeService(service=["web"]))
