"""A plugin of pytest that skips the quick tests which need Linux. Slow tests are only maintained for Linux."""

import os
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
IS_LINUX = hasattr(os, "splice")
"""Also false under tests/portable/imitate.py."""
LISTED = {line for line in (TESTS / "portable/linux_only.txt").read_text("utf-8").splitlines() if line[:1].isalpha()}


def pytest_ignore_collect(collection_path):
    return True if not IS_LINUX and collection_path in {TESTS / name for name in LISTED} else None


def pytest_collection_modifyitems(items):
    for item in () if IS_LINUX else items:
        if item.nodeid.removeprefix("tests/").partition("[")[0] in LISTED:
            item.add_marker(pytest.mark.skip(reason="needs Linux"))
