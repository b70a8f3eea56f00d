"""What `status`, `service inspect` and `ps` say about a database with standbys."""

from __future__ import annotations

import pytest
from database_hosts import SERVICE
from served_database import served_database

pytestmark = pytest.mark.slow


def test_the_primary_and_a_missing_standby_are_shown():
    with served_database() as served:
        hosts = served.hosts
        assert hosts.protect() == "a"
        hosts.run(0.5)
        assert served.run("status").startswith("All is well: all 3 replicas are running.")
        shown = served.run("service inspect shop_db")
        assert "primary on node_0 (replica 1): serving\nstandby on node_1 (replica 2): streaming, " in shown
        assert "it survives the failure of any one host" in shown

        hosts.replace_after(3)
        hosts.power_off("a")
        hosts.run(8)
        primary = hosts.node_of(hosts.primary())
        status = served.run("status --exit-code", 1)
        assert "shop_db has one of two standbys: node_0 is down. Another failure would stop it." in status
        assert "volume" not in status
        standbys = served.client.service(SERVICE)["standbys"]
        assert (standbys["primary"], standbys["survives_failure"]) == (primary, False)
        assert standbys["members"][0] | {"task": 0} == {
            "slot": 1, "node": "node_0", "task": 0, "role": "standby", "state": "unreachable", "lag_bytes": None,
        }  # fmt: skip
        assert [line.split()[2] for line in served.run("ps").splitlines() if "primary" in line] == [primary]
