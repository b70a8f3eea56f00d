"""A healthy database lets the leader rest, and each election says why it was held."""

import pytest
from database_hosts import DatabaseHosts
from still_leader import count_ticks, decisions


@pytest.mark.slow
def test_a_resting_leader_replaces_a_lost_primary_and_says_why() -> None:
    with DatabaseHosts() as hosts:
        primary = hosts.protect()
        hosts.run(4)
        leading = hosts.leading_host()
        assert count_ticks(hosts.node(leading, hosts.node_of(leading)), hosts.run, 3) <= 8
        hosts.engine(primary).restart(hosts.system(primary).now_ns, 0, loses_replicas=True, exit_code=1)
        hosts.soon(lambda: hosts.database().group.epoch == 2 and hosts.primary(), 5)
        decided = decisions(hosts.system(leading))
        assert "elect a primary of shop_db: its primary has stopped or restarted" in decided
        slot = hosts.database().group.primary + 1
        assert f"make shop_db.{slot} the primary: no other candidate has newer data" in decided
