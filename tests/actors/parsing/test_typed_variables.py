"""Variables give numbers and booleans, and settings that refer to others find them."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.state.specs.redaction import spec_view


def read(keys: str, top: str = "", **variables: str):
    text = f"services: {{web: {{image: a, {keys}}}, db: {{image: b, container_name: main}}}}\n{top}"
    return read_stack("shop", text, variables).services[0][1]


def test_text_gets_the_type_of_its_field():
    spec = read(
        "x-raftyard: {healthcheck: {tcp: $N, timeout_s: $F, interval_s: $N}, env: {A: $N, B: $B}, "
        "domains: [a.test, {name: b.test, sticky: $B}], ulimits: {core: {soft: $N, hard: '-1'}}}",
        N="80",
        F="1.5",
        B="True",
    )
    assert (spec.healthcheck.tcp, spec.healthcheck.timeout_s, spec.healthcheck.interval_s) == (80, 1.5, 80)
    assert (spec.env, spec.domains[1].sticky, spec.ulimits["core"].hard) == ({"A": "80", "B": "True"}, True, -1)


@pytest.mark.parametrize("value", ["", "1.5", "nan", "010", "true", pytest.param("9" * 5000, id="long")])
def test_other_text_is_refused_with_its_place(value):
    with pytest.raises(InvalidCall) as caught:
        read("x-raftyard: {priority: $N}", N=value)
    assert caught.value.path == "$.services.web.x-raftyard.priority"


def test_false_from_a_variable_is_false():
    keys = "healthcheck: {test: x, disable: $B}, volumes: [{type: volume, source: db, target: /v, read_only: $B}]"
    top = "volumes: {db: {external: $B}}\nnetworks: {default: {internal: $B, external: $B}}"
    assert read(keys, top, B="false") == read("healthcheck: {test: x}, volumes: ['db:/v']", "volumes: {db: {}}")


def test_a_health_check_uses_the_port_of_the_domain():
    assert read("x-raftyard: {domains: ['a.test:3000'], healthcheck: {http: /healthz}}").ports[0].target == 3000


def test_a_service_follows_the_one_whose_namespaces_it_shares():
    spec = read("ipc: 'service:db', pid: 'container:main'")
    assert spec.engine_options.ipc_of == spec.engine_options.pid_of == "service:shop_db"
    assert (*spec.depends_on, *spec.restarts_with, spec.placement.affinities[0].service) == ("shop_db",) * 3


def test_passwords_in_hooks_are_hidden():
    hooks = "[{command: sync, environment: {PASSWORD: hunter2}}]"
    spec = read(f"post_start: {hooks}, pre_stop: {hooks}")
    assert spec.engine_options.pre_stop[0].env == {"PASSWORD": "hunter2"}
    assert "hunter2" not in str(spec_view(spec))
