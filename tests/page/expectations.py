"""Playwright's assertions. Without Playwright, importing this module skips the file that imports it."""

import pytest

expect = pytest.importorskip("playwright.sync_api", reason="needs Playwright: pip install -e '.[test-all]'").expect
