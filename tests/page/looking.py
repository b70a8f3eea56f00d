"""How the tests find things on the dashboard: by the words that people and screen readers get."""

import re
from pathlib import Path
from typing import Any

import pytest
from expectations import expect

LEADS = r"node_\d+: leader"


def headline(page: Any) -> Any:
    """The sentence that says whether all is well."""
    return page.locator("header strong")


def node(page: Any, name: str) -> Any:
    """The box of a node; its label says what it is and how full."""
    return page.get_by_role("button", name=re.compile(f"^{name}: "))


def service(page: Any, name: str) -> Any:
    """The line of a service."""
    return page.locator("#services").get_by_role("button", name=re.compile(f"^{name}"))


def leader(page: Any) -> str:
    """The name of the node that leads."""
    shown = page.get_by_role("button", name=re.compile(f"^{LEADS}"))
    expect(shown).to_have_count(1)
    return str(shown.get_attribute("aria-label").split(":")[0])


def isolate_leader(page: Any) -> tuple[str, str]:
    """Isolate the leader until two nodes claimed to lead at the same time, which a busy machine may prevent. Returns
    the names of the old and the new leader. The page offers to show that moment for 20 s."""
    for _ in range(8):
        old = leader(page)
        node(page, old).click()
        page.keyboard.press("i")
        expect(page.get_by_role("button", name=re.compile(f"^(?!{old}:){LEADS}"))).to_have_count(1)
        try:
            expect(page.get_by_role("button", name="Show")).to_be_visible(timeout=8_000)
        except AssertionError:
            page.keyboard.press("r")
            expect(headline(page)).to_have_text(re.compile("All is well"))
        else:
            return old, leader(page)
    raise AssertionError("two nodes never claimed to lead at the same time")


def save_session(page: Any, folder: Path) -> Path:
    """Press "Save steps as scenario", and return the file."""
    with page.expect_download() as download:
        page.get_by_role("button", name=re.compile("Save .* as scenario")).click()
    file = folder / download.value.suggested_filename
    download.value.save_as(file)
    return file


def serious(page: Any) -> list[str]:
    """What axe finds, which knows the rules for screen readers, keyboards and contrast."""
    axe = pytest.importorskip("axe_playwright_python.sync_playwright", reason="needs: pip install -e '.[test-all]'")
    violations = axe.Axe().run(page).response["violations"]
    return [
        f"{rule['id']}: {node['html'][:200]} {node['failureSummary']}"
        for rule in violations
        if rule["impact"] in ("serious", "critical")
        for node in rule["nodes"][:3]
    ]
