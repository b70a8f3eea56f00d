"""A plugin of pytest that skips the quick tests which need Linux. Slow tests are only maintained for Linux."""

import os
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
IS_LINUX = hasattr(os, "splice")
"""Also false under tests/portable/imitate.py."""
LINES = () if IS_LINUX else (TESTS / "portable/linux_only.txt").read_text("utf-8").splitlines()
SKIPPED = {line for line in LINES if line[:1].isalpha()}


def pytest_ignore_collect(collection_path):
    return True if collection_path in {TESTS / name for name in SKIPPED} else None


def pytest_collection_modifyitems(items):
    for item in items:
        if item.nodeid.removeprefix("tests/").partition("[")[0] in SKIPPED:
            item.add_marker(pytest.mark.skip(reason="needs Linux"))
