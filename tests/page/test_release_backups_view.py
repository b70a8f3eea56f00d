"""The dashboard shows the backup before a release, and names it before a rollback."""

import pytest
from served_simulation import served_simulation

pytestmark = [pytest.mark.slow, pytest.mark.browser]


def test_a_release_has_its_backup_and_a_rollback_says_how_to_restore_it(visit, pictures):
    with served_simulation() as served:
        volumes = {"data": {"x-raftyard": {"backup": {"to": "sftp:nas:/srv", "password": "secret"}}}}
        for image in "db:1", "db:2":
            services = {"db": {"image": image, "volumes": ["data:/data"]}}
            served.client.deploy({"services": services, "volumes": volumes}, name="shop", within=60)
        page = visit(url=f"{served.url}/#0/releases/shop")

        page.get_by_text("shop_data was backed up first, as 00000001").wait_for()
        pictures(page, "release-backups")
        page.get_by_role("button", name="Roll back to release 1").click()

        page.get_by_role("dialog").get_by_text("raftyard volume restore shop_data 00000001").wait_for()
        pictures(page, "release-backups-rollback")
        page.close()
