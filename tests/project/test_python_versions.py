"""Raftyard requires one version of Python, and tells the user of an older one what to do."""

import ast
import configparser
import re
import runpy
import sys

import pytest
from listed_packages import ROOT

REQUIRED = (ROOT / ".python-version").read_text("utf-8").strip()


def test_setup_cfg_and_the_images_name_the_required_python() -> None:
    setup = configparser.ConfigParser()
    setup.read(ROOT / "setup.cfg", encoding="utf-8")
    assert setup["options"]["python_requires"] == f">={REQUIRED}"
    for file in ("Dockerfile", ".github/workflows/ci.yml", "docs/ci.md"):
        assert re.findall(r"python:([\d.]+)", (ROOT / file).read_text("utf-8")) == [REQUIRED], file


@pytest.mark.parametrize("file", ["run.py", "setup.py", "raftyard/__init__.py"])
def test_an_older_python_is_told_what_to_do(file: str, monkeypatch: pytest.MonkeyPatch) -> None:
    major, minor = map(int, REQUIRED.split("."))
    ast.parse((ROOT / file).read_text("utf-8"), feature_version=(3, 6))
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(sys, "version_info", (major, minor - 1, 4, "final", 0))
    monkeypatch.delitem(sys.modules, "raftyard", raising=False)
    monkeypatch.delitem(sys.modules, "raftyard.cli", raising=False)
    advice = f"needs Python {REQUIRED} or later, not {major}.{minor - 1}; .*--python {REQUIRED}"
    with pytest.raises(SystemExit, match=advice):
        runpy.run_path(str(ROOT / file))
