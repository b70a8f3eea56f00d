"""Rollbacks work while hosts with rules 17 are upgraded one by one."""

import pytest
from cluster_hosts import ClusterHosts
from upgraded_cluster import upgrade

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict

pytestmark = pytest.mark.slow


class QuickHosts(ClusterHosts):
    step_s = 0.01

    def containers(self):
        replicas = [one for host in self.hosts.values() for one in host.engine._replicas.values()]
        return {one.wanted.key: one.wanted.spec.image for one in replicas if one.state == "running"}

    def change_to(self, image, host, request=None):
        services = {"web": {"image": image, "deploy": {"replicas": 2}}}
        self.ask(host, request or r.ChangeStack(stack="shop", body={"services": services}))
        self.run(15)
        assert [*self.containers().values()] == [image] * 2


def test_old_and_new_hosts_roll_back_and_the_last_upgrade_keeps_the_target():
    rollback = r.RollBackStack(stack="shop")
    with QuickHosts(rules=17, has_engines=True) as hosts:
        hosts.change_to("web:1", "a")
        upgrade(hosts, "b")
        hosts.change_to("web:2", "b")
        hosts.change_to("web:1", "b", rollback)
        hosts.change_to("web:2", "c", rollback)
        with pytest.raises(Conflict, match="older version"):
            hosts.ask("b", r.DescribeReleases(stack="shop"))
        before = hosts.containers()
        for name in "ac":
            upgrade(hosts, name)
            hosts.run(5)
        assert hosts.containers() == before
        assert hosts.ask("b", r.DescribeReleases(stack="shop"))["rollback_to"] == 1
        hosts.change_to("web:1", "c", rollback)


def test_older_rules_also_ask_before_a_database_gets_an_older_image():
    with QuickHosts(1, rules=17, has_engines=True) as hosts:
        for image in ("postgres:15", "postgres:16"):
            services = {"db": {"image": image, "volumes": ["/var/lib/postgresql/data"]}}
            hosts.ask("a", r.ChangeStack(stack="shop", body={"services": services}))
            hosts.run(8)
        for request in (r.RollBackStack(stack="shop"), r.RollBackService(service="shop_db")):
            with pytest.raises(Conflict, match="older image"):
                hosts.ask("a", request)
        assert hosts.ask("a", r.RollBackService(service="shop_db", confirm=True))["spec"]["image"] == "postgres:15"
