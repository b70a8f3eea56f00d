"""No mistake in a field of a request crashes a part of an embedded cluster."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec
import pytest
from falcon.testing import simulate_put

from raftyard import Yard, actors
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


@pytest.mark.parametrize("method", ["PUT", "PATCH"])
def test_sending_back_the_description_of_a_service_points_to_its_spec(method: str) -> None:
    with Yard(1, clock="virtual") as yard:
        yard.update({"web": {"replicas": 0}})
        described = yard.service("web")
        with pytest.raises(InvalidRequest) as refusal:
            yard.ask(method, "services/web", described)
        yard.ask(method, "services/web", described["spec"])

    assert 'send only the object in "spec"' in refusal.value.hint


@pytest.mark.parametrize("first_line", ["", "# The shop."])
def test_a_file_whose_line_ends_curl_has_dropped_names_the_right_option(first_line: str) -> None:
    with Yard(1, clock="virtual") as yard:
        body = f"{first_line}services:  web:    image: nginx"
        headers = {"Content-Type": "application/yaml"}
        answer = simulate_put(yard.wsgi_app, "/clusters/0/stacks/shop", body=body, headers=headers, host="localhost")

    assert answer.status_code == 422 and "--data-binary" in answer.text
