"""A stack with copies on the dashboard."""

import re

import pytest
from copied_shop import copied_shop
from expectations import expect
from served_simulation import serve_simulation

pytestmark = pytest.mark.browser


def test_each_copy_is_shown_with_its_age_and_why_it_is_behind(visit, pictures):
    with copied_shop(copies=3) as shop, serve_simulation(shop.sim) as served:
        shop.engine(shop.targets[0]).pools.refusal = "the disk is full"
        served.sleep(35)
        page = visit(url=f"{served.url}/#0/data", reduced_motion="reduce")
        expect(page.get_by_text(re.compile(r"copy on host_\d: \d+\ss old"))).to_have_count(4)
        expect(page.get_by_text(re.compile("A copy is behind: .* the disk is full"))).to_have_count(2)
        pictures(page, "copies")
        page.goto("about:blank")
