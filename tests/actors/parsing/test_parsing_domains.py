"""Domains as users write them: in specs, in Compose files, and as labels for Traefik."""

from typing import Any

import pytest

from raftyard.actors.parsing.compose.document import StackSpec, read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import merge, read_spec
from raftyard.actors.state.specs.service import Domain, HostPort

HOST, PATH = "Host(`shop.example.com`)", "PathPrefix(`/api`)"


def stack(others: dict[str, Any] | None = None, **service: Any) -> StackSpec:
    return read_stack("shop", {"services": {"web": {"image": "shop:1", **service}, **(others or {})}})


def test_a_domain_without_a_published_port_gets_one_that_only_this_machine_reaches() -> None:
    spec = read_spec({"image": "shop:1", "domains": ["Shop.example.com", "shop.example.com/api/:3000"]})
    assert spec.domains == (
        Domain(name="shop.example.com"),
        Domain(name="shop.example.com", path="/api", target=3000),
    )
    assert spec.ports == tuple(
        [HostPort(published=0, target=port, mode="ingress", host_ip="127.0.0.1") for port in (80, 3000)]
    )
    assert read_spec(merge(spec, {"replicas": 2})).ports == spec.ports


def test_a_domain_leads_to_the_port_that_is_already_published() -> None:
    ports = [{"published": 8080, "target": 3000}]
    assert len(read_spec({"image": "shop:1", "ports": ports, "domains": ["a.test"]}).ports) == 1


@pytest.mark.parametrize(
    "domain", ["https://shop.example.com", "shop.*.com", "shop example", "a.test/ä", "", "a.test|b", "a.test\n"]
)
def test_what_is_not_a_domain_is_refused_with_an_example(domain: str) -> None:
    with pytest.raises(InvalidCall) as refused:
        read_spec({"image": "shop:1", "domains": [domain]})
    assert refused.value.path.startswith("$.domains[0]")
    assert "write for example" in refused.value.hint


def test_a_compose_file_names_domains_in_one_line() -> None:
    ((_, spec),) = stack(**{"x-raftyard": {"domains": ["shop.example.com"]}}).services
    assert spec.domains == (Domain(name="shop.example.com"),)


def test_labels_for_traefik_say_the_same() -> None:
    labels = {
        "traefik.enable": "true",
        "traefik.http.routers.web.rule": f"{HOST} || ({HOST} && {PATH})",
        "traefik.http.routers.web-secure.rule": HOST,
        "traefik.http.services.web.loadbalancer.server.port": "3000",
    }
    read = stack(labels=labels)
    ((_, spec),) = read.services
    assert [(one.path, one.target) for one in spec.domains] == [("", 3000), ("/api", 3000)]
    assert not read.ignored
    assert not stack(labels=labels | {"traefik.enable": "false"}).services[0][1].domains
    odd = labels | {"traefik.http.services.web.loadbalancer.server.port": "²"}
    assert stack(labels=odd).services[0][1].domains[0].target == 0


def test_labels_belong_to_traefik_if_it_is_part_of_the_stack() -> None:
    labels = {"traefik.http.routers.web.rule": HOST}
    assert stack(labels=labels).services[0][1].domains
    assert not stack({"traefik": {"image": "traefik:3"}}, labels=labels).services[0][1].domains
    elsewhere = stack(labels=labels, **{"x-raftyard": {"domains": []}}).services[0][1]
    assert not (elsewhere.domains or elsewhere.ports)


def test_a_job_with_labels_for_traefik_can_still_be_deployed() -> None:
    """It may share them with a server, by an anchor."""
    labels = {"traefik.http.routers.web.rule": HOST}
    after = {"migration": {"condition": "service_completed_successfully"}}
    read = stack({"migration": {"image": "shop:1", "labels": labels}}, labels=labels, depends_on=after)
    assert {name: len(spec.domains) for name, spec in read.services} == {"shop_web": 1, "shop_migration": 0}


@pytest.mark.parametrize("labels", [["a"], {"traefik.enable": 1}])
def test_wrong_labels_below_our_own_key_get_their_usual_error(labels: object) -> None:
    with pytest.raises(InvalidCall) as refused:
        stack(**{"x-raftyard": {"labels": labels}})
    assert "labels" in refused.value.path


@pytest.mark.parametrize(
    "rule", [f"{HOST} && Headers(`X-Beta`, `1`)", "Host(`my_app.localhost`)", f"{HOST} && PathPrefix(`/@me`)"]
)
def test_a_rule_of_traefik_that_cannot_be_kept_is_reported(rule: str) -> None:
    read = stack(labels={"traefik.http.routers.web.rule": rule})
    assert not read.services[0][1].domains
    assert "x-raftyard" in read.ignored[0][1]
