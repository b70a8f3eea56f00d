"""The dashboard under a prefix of another web application: examples/mounted.py, with real processes."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from expectations import expect

pytestmark = [pytest.mark.browser, pytest.mark.release("long-tests")]


@pytest.fixture
def dashboard(browser) -> Iterator[str]:
    example = Path(__file__).parents[2] / "examples/mounted.py"
    with subprocess.Popen([sys.executable, example, "0"], stdout=subprocess.PIPE, text=True) as shop:
        yield shop.stdout.readline().removeprefix("dashboard: ").strip()
        shop.terminate()
    assert shop.returncode == 0


def test_a_visitor_reads_logs_and_scales_a_service(dashboard, visit, pictures):
    shop = dashboard.partition("/yard/")[0]
    page = visit(url=dashboard.replace("/yard/", "/yard"))
    page.get_by_role("link", name="worker").first.click()
    expect(page.get_by_text("waiting for orders", exact=True)).to_have_count(2)
    replicas = page.get_by_role("spinbutton", name="replicas")
    replicas.fill("3")
    replicas.press("Enter")
    expect(page.get_by_text("curl -X PATCH").first).to_contain_text("/yard/clusters/0/services/shop_worker")
    expect(page.get_by_text("waiting for orders", exact=True)).to_have_count(3, timeout=30_000)
    pictures(page, "mounted")

    requested = page.evaluate("performance.getEntriesByType('resource').map((entry) => entry.name)")
    assert [url for url in requested if not url.startswith(f"{shop}/yard/")] == []
    assert page.request.get(shop).text().startswith("The shop has ")
    assert page.request.get(f"{shop}/yard/openapi.json").json()["servers"] == [{"url": "/yard"}]
    page.goto("about:blank")
