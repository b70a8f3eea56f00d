"""A cluster that has a database with standbys comes back on one new machine."""

from pathlib import Path

import pytest
from database_hosts import DatabaseHosts, back_up
from restored_cluster import Restored

pytestmark = pytest.mark.slow


def test_the_database_serves_without_its_standbys(tmp_path: Path) -> None:
    with DatabaseHosts() as hosts:
        hosts.protect(backup={}, more={"web": {"image": "web", "depends_on": ["db"]}})
        back_up(hosts)
        new = Restored(hosts.request, hosts.repositories, tmp_path)
    with new:
        new.until(lambda: new.running() == {"shop_db", "shop_web"}, 60)
        new.until(lambda: "shop_db has no standby: there is no other host." in new.problems(), 60)
