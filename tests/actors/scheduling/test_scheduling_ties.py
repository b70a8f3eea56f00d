"""Ties to hosts and direct ports survive deployments and rollbacks that do not mention them."""

from base64 import b64decode
from pathlib import Path

import pytest
from control_loop import ControlLoop

from raftyard.actors.leader.answers.stacks import list_planned_dangers
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import merge, read_spec
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scheduling.preview.plan_requests import StackPlanRequest
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.specs.direct_ports import has_direct_ports
from raftyard.actors.state.specs.ties import tie_of
from raftyard.actors.state.values import commands as c

PLAIN = {"image": "nginx:1", "restart": "always", "volumes": ["/srv/site:/site:ro"], "ports": ["80:80", "443:443"]}
FIELDS = {"x-raftyard": {"placement": {"tied_to": ["n1"]}, "direct_ports": True}}
LABELS = {
    "ports": [{"published": port, "target": port, "mode": "host"} for port in (80, 443)],
    "deploy": {
        "labels": {"raftyard.tied-to": "n1", "direct-ports": "true"},
        "placement": {"constraints": ["node.name in (n1)"]},
    },
}
"""As version 0.3 writes it."""
KEPT, LOST = (("n1",), True, {"host"}), ((), False, {"ingress"})
in_both_notations = pytest.mark.parametrize("first", [FIELDS, LABELS], ids=["fields", "labels"])


class Shop(ControlLoop):
    """A stack with the service `web`."""

    def __init__(self, first):
        super().__init__(2)
        self.deploy(first)

    def deploy(self, keys=None, stacks=None):
        """Return the kinds of dangers."""
        read = read_stack("shop", {"services": {"web": PLAIN | (keys or {})}})
        fields = {"name": "shop", "services": read.services, "keeps_replicas": read.without_replicas}
        dangers = list_planned_dangers(self.state, StackPlanRequest(**fields))
        outcome = self.do(c.Authored(author="", command=c.PutStack(**fields), stacks=stacks))
        assert outcome.ok, outcome.reason
        return [danger["kind"] for danger in dangers]

    def patch(self, **patch):
        self.put("shop_web", **merge(self.spec, patch))

    @property
    def spec(self):
        return self.state.service("shop_web").spec

    @property
    def settings(self):
        return tie_of(self.spec), has_direct_ports(self.spec), {port.mode for port in self.spec.ports}


@in_both_notations
@pytest.mark.parametrize("second", [{}, FIELDS, LABELS], ids=["plain", "fields", "labels"])
def test_the_same_file_changes_nothing_whichever_version_sends_it(first, second):
    shop = Shop(first)
    before = shop.state.service("shop_web")
    assert shop.deploy(second) == []
    assert shop.state.service("shop_web") == before and shop.settings == KEPT


@in_both_notations
def test_a_release_keeps_them_also_with_a_deploy_token_or_as_a_single_service(first):
    shop = Shop(first)
    assert shop.deploy({"image": "nginx:2"}, stacks=("shop",)) == []
    assert shop.settings == KEPT
    mount = {"type": "bind", "source": "/srv/site", "target": "/site"}
    shop.put("shop_web", image="nginx:3", volumes=[mount], ports=[{"published": 80}])
    shop.patch(placement={"constraints": ["node.labels.zone != b"]})
    shop.settle()
    assert shop.settings == KEPT and shop.state.held_by_node("shop_web").tolist() == [0, 1]


def test_a_replica_moves_to_the_host_of_its_new_tie():
    shop = Shop(FIELDS)
    shop.settle()
    assert shop.deploy({"x-raftyard": {"placement": {"tied_to": ["n0"]}}}) == ["tie-removed"]
    shop.settle()
    assert shop.state.held_by_node("shop_web").tolist() == [1, 0]


@in_both_notations
@pytest.mark.parametrize(
    ("keys", "dangers", "settings"),
    [
        ({"volumes": ["/etc/localtime:/etc/localtime:ro"]}, ["tie-removed"], ((), True, {"host"})),
        ({"volumes": [], "cap_add": ["SYS_ADMIN"]}, [], KEPT),
        ({"scale": 2}, ["direct-ports-removed"], (("n1",), False, {"ingress"})),
        ({"x-raftyard": {"domains": ["a.test"]}}, ["direct-ports-removed"], (("n1",), False, {"ingress"})),
        (
            {"x-raftyard": {"placement": {"tied_to": []}, "direct_ports": False}},
            ["tie-removed", "direct-ports-removed"],
            LOST,
        ),
    ],
)
def test_what_ends_them_is_reported_and_a_rollback_brings_them_back(first, keys, dangers, settings):
    shop = Shop(first)
    before = shop.spec
    assert (shop.deploy(keys), shop.settings) == (dangers, settings)
    shop.do(c.RollBackStack(name="shop"))
    assert shop.spec == before


def test_a_replica_that_waits_for_its_host_names_the_tie():
    shop = Shop(FIELDS)
    shop.status("n1", "down")
    shop.settle()
    assert "excluded by its tie to n1 on 1 node" in shop.state.why_waiting("shop_web")


def test_a_tie_without_a_known_purpose_stays():
    shop = Shop(FIELDS | {"volumes": []})
    assert (shop.deploy({"volumes": []}), shop.settings) == ([], KEPT)


@in_both_notations
def test_a_patch_can_remove_them(first):
    shop = Shop(first)
    shop.patch(placement={"tied_to": None}, direct_ports=None)
    assert shop.settings == LOST and shop.spec == Shop({}).spec


@pytest.mark.parametrize(
    "rollback",
    [c.RollBackStack(name="shop"), *[c.RollBackService(name="shop_web", to_version=version) for version in (None, 1)]],
)
def test_a_rollback_keeps_them_unless_direct_ports_are_all_that_it_undoes(rollback):
    shop = Shop({"x-raftyard": {"placement": {"tied_to": ["n0"]}}})
    shop.deploy(FIELDS | {"image": "nginx:2"})
    shop.do(rollback)
    assert (shop.spec.image, shop.settings) == ("nginx:1", KEPT)

    shop = Shop({})
    shop.deploy(FIELDS)
    shop.do(rollback)
    assert shop.settings == (("n1",), False, {"ingress"})


@pytest.mark.slow
@in_both_notations
def test_the_file_that_the_dashboard_edits_has_them(first):
    specs = {"shop_web": Shop(first).spec}
    assert dict(read_stack("shop", compose_file("shop", specs)).services) == specs


@pytest.mark.parametrize("names", [[""], ["a,b"], ["a)"], [" a"], ["a" * 3000]])
def test_a_tie_lists_names_of_nodes(names):
    with pytest.raises(InvalidCall, match="not names of nodes"):
        read_spec({"placement": {"tied_to": names}})


def test_a_snapshot_of_rules_16_keeps_them():
    """Never record it again after a release."""
    shop = Shop({})
    shop.state = ClusterState()
    shop.state.restore(b64decode(Path(__file__).with_name("recorded_ties.base64").read_text()))
    shop.upgrade()
    assert (shop.spec.placement.tied_to, shop.spec.direct_ports) == (("n1",), True)
    assert (shop.deploy({"image": "nginx:2"}), shop.settings) == ([], KEPT)


@pytest.mark.slow
@pytest.mark.parametrize("host", [1, 2, 3])
def test_a_new_volume_is_made_where_the_tied_service_that_shares_it_can_run(host):
    placement = {"tied_to": [f"node_{host - 1}"]}
    app = {"image": "app:1", "volumes": ["public:/public"]}
    web = {"image": "nginx:1", "volumes": ["public:/public:ro"], "x-raftyard": {"placement": placement}}
    with Simulation(hosts=3, always=()) as simulation:
        simulation.deploy({"services": {"app": app, "web": web}, "volumes": {"public": {}}}, name="shop", within="1m")
        simulation.expect(replicas={"shop_app": 1, "shop_web": 1})
