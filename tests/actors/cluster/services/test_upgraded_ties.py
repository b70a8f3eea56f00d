"""Ties and direct ports are kept before, during and after the upgrade from a version without their fields."""

import pytest
from cluster_hosts import ClusterHosts

from raftyard.actors.requests import ChangeService, ChangeStack, DescribePlan, DescribeService, DescribeTasks
from raftyard.actors.state.values.commands import RULES

pytestmark = pytest.mark.slow

WEB = {"image": "nginx", "ports": ["80:80"]}


def test_under_older_rules_they_are_labels_which_outlast_the_upgrade():
    with ClusterHosts(3, rules=15, has_engines=True) as hosts:

        def deploy(**fields):
            document = {"services": {"web": WEB | {"x-raftyard": fields}}}
            plan = hosts.ask("b", DescribePlan(body={"stack": {"name": "shop", "document": document}}))
            deployed = hosts.ask("b", ChangeStack(stack="shop", body=document))
            assert (plan.get("dangers"), plan["notes"]) == (deployed.get("dangers"), deployed["notes"])
            return deployed["services"][0]["spec"], [danger["kind"] for danger in deployed.get("dangers", ())]

        hosts.until(lambda: len(hosts.voters("a")) == 3)
        spec, _ = deploy(placement={"tied_to": ["node_2"]}, direct_ports=True)
        assert spec["labels"] == {"raftyard.tied-to": "node_2", "direct-ports": "true"}
        assert (spec["placement"], spec["ports"][0]["mode"]) == ({"constraints": ["node.name in (node_2)"]}, "host")
        assert "direct_ports" not in spec and deploy() == (spec, [])
        plain = {key: spec[key] for key in spec if key not in ("labels", "placement")}
        plain["ports"] = [{"published": 80, "target": 80}]
        assert hosts.ask("c", ChangeService(service="shop_web", body=plain))["spec"] == spec
        hosts.until(lambda: hosts.ask("a", DescribeService(service="shop_web"))["running"])
        [task] = hosts.ask("a", DescribeTasks())["results"]

        for name in "abc":
            hosts.kill(name)
            hosts.change(name, version="8.0", rules=RULES)
            hosts.start(name)
            hosts.until(lambda name=name: len(hosts.voters(name)) == 3)
        hosts.until(lambda: hosts.hosts["b"].table.hosts.rules == RULES)

        assert deploy() == deploy(placement={"tied_to": ["node_2"]}) == (spec, [])
        assert [one["id"] for one in hosts.ask("a", DescribeTasks())["results"]] == [task["id"]]
        assert deploy(placement={"tied_to": []})[1] == ["tie-removed"]
