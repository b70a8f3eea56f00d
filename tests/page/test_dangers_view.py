"""The dashboard shows what a deployment destroys before it can be confirmed."""

import pytest
from served_simulation import served_simulation

pytestmark = [pytest.mark.slow, pytest.mark.browser]
FILE = "services:\n  db:\n    image: postgres\n    volumes: [NAME:/data]\nvolumes:\n  NAME:\n"


def test_a_renamed_volume_is_shown_before_the_deployment(visit, pictures):
    with served_simulation() as served:
        served.client.ask("PUT", "stacks/shop", {"document": FILE.replace("NAME", "data")})
        page = visit(url=f"{served.url}/#0/deploy/shop")
        page.get_by_role("button", name="Deploy shop", exact=True).wait_for()

        page.get_by_role("textbox", name="Compose file").fill(FILE.replace("NAME", "pgdata"))

        page.get_by_role("button", name="Deploy shop anyway").wait_for()
        assert "shop_db starts empty at /data" in page.get_by_label("plan").get_by_role("alert").inner_text()
        pictures(page, "dangers")
        page.close()
