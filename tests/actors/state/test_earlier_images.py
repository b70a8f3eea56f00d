"""Which image a rollback gets, also from stored data and by older rules, and where builds are looked for."""

from base64 import b64decode
from pathlib import Path

import pytest
from control_loop import choose_command
from recorded_states import restore_upgraded

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


def apply(state, command):
    outcome = state.apply(state.applied_index + 1, 1, choose_command(state, command))
    state.check()
    assert not outcome.code, outcome


def deploy(*specs, rules=c.RULES):
    """Each version gets a build with its number."""
    state = ClusterState()
    apply(state, c.AddNode(name="n0", host="localhost", port=None, capacity=10, rules=rules))
    for version, spec in enumerate(specs, start=1):
        apply(state, c.PutService(name="web", spec=read_spec({"image": "web"} | spec, name="web")))
        pin = c.Pin(service="web", number=0, version=version, image=f"sha256:{version}")
        apply(state, c.Observe(node="n0", pins=(pin,)))
    return state


def image_after_rollback(state, to_version=None):
    apply(state, c.RollBackService(name="web", to_version=to_version))
    return state.template_to_start("web").image


@pytest.mark.parametrize(("rules", "image"), [(15, ""), (16, "sha256:1")])
def test_earlier_images_are_only_recorded_once_all_hosts_know_of_them(rules, image):
    state = deploy(*[{"force_update": number} for number in (1, 2, 3)], rules=rules)
    assert image_after_rollback(state, 1) == image


def test_the_stored_images_of_earlier_versions_stay_readable():
    state = restore_upgraded("recorded_earlier_images.base64")
    assert set(state.list_rollback_builds(())) == {"sha256:1", "sha256:2"}
    assert image_after_rollback(state, 1) == "sha256:1"


@pytest.mark.parametrize("force_update", [0, 2])
def test_a_rollback_that_keeps_a_new_guard_still_gets_the_previous_image(force_update):
    domain, port = {"name": "shop.example", "target": 80}, {"target": 80, "published": 8080}
    guarded = {"domains": [domain | {"allow": ["10.0.0.0/8"]}], "ports": [port | {"host_ip": "127.0.0.1"}]}
    state = deploy({"domains": [domain], "ports": [port]}, guarded | {"force_update": force_update})
    assert image_after_rollback(state) == "sha256:1"
    assert state.service("web").spec.ports[0].host_ip == "127.0.0.1"


@pytest.mark.parametrize(
    ("force_update", "pulls", "policy"), [(7, False, "never"), (0, False, "missing"), (7, True, "always")]
)
def test_deploying_a_build_again_asks_no_registry_unless_the_user_says_so(force_update, pulls, policy):
    state = deploy({"force_update": force_update})
    apply(state, c.Observe(node="n0", runtimes=("container",)))
    apply(state, c.PutService(name="web", spec=state.service("web").spec, looks_up=True, pulls=pulls))
    [lookup] = state.assignments("n0").lookups
    assert lookup.template.spec.pull_policy == policy


def edit_after_rollback(rules):
    state = deploy({"force_update": 1}, {"force_update": 2}, rules=rules)
    apply(state, c.Observe(node="n0", runtimes=("container",)))
    image_after_rollback(state, 1)
    spec = read_spec({"image": "web", "force_update": 1, "env": {"A": "1"}}, name="web")
    apply(state, c.PutService(name="web", spec=spec, looks_up=True, at_ms=1_000))
    return state


@pytest.mark.parametrize(("rules", "image"), [(17, ""), (18, "sha256:1")])
def test_an_edit_only_keeps_its_image_once_all_hosts_know_how(rules, image):
    assert edit_after_rollback(rules).template_to_start("web").kept_image == image


def test_stored_kept_and_rejected_images_stay_readable():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_kept_images.base64").read_text()))
    [lookup] = state.assignments("n0").lookups
    assert (lookup.template.image, lookup.rejected) == ("sha256:1", ("sha256:2",))


def test_the_stored_time_of_a_lookup_and_the_images_of_a_removed_service_stay_readable():
    state = restore_upgraded("recorded_removed_images.base64")
    spec = read_spec({"image": "web", "force_update": 1}, name="web")
    apply(state, c.PutService(name="web", spec=spec, looks_up=True))
    lookups = {lookup.template.service: lookup for lookup in state.assignments("n0").lookups}
    assert (lookups["web"].rejected, lookups["db"].since_ms) == (("sha256:2",), 1_000)
