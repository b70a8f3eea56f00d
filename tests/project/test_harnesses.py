"""Tests can be found where their sources are, and each shared harness has one home and a distinct name."""

import re
from collections import Counter

import pytest
from project_paths import ROOT

TESTS = ROOT / "tests"
FILES = [file for file in sorted(TESTS.rglob("*.py")) if TESTS / "engines/month" not in file.parents]
HARNESSES = [file for file in FILES if not file.name.startswith(("test_", "conftest"))]


def repeated(names: list[str]) -> list[str]:
    return [name for name, count in Counter(names).items() if count > 1]


def test_the_folders_of_the_tests_of_actors_mirror_the_sources() -> None:
    """Tests of whole clusters are below `cluster/` and `orchestrator/`, by subject."""
    folders = {file.parent.relative_to(TESTS) for file in FILES if file.name.startswith("test_")}
    for folder in sorted(folder for folder in folders if folder.parts[0] == "actors"):
        assert len(folder.parts) > 1, "put the test into the folder of its layer"
        assert (ROOT / folder).is_dir() or (ROOT / "actors" / f"{folder.parts[1]}.py").exists(), folder


@pytest.mark.slow
def test_harnesses_are_only_imported_from_their_own_folder_or_from_support() -> None:
    homes = {file.stem: file.parent for file in HARNESSES}
    for file in FILES:
        text = file.read_text("utf-8")
        assert not re.search(r"sys\.path(\.\w+\(|\[| \+?=)", text), f"{file} edits the search path"
        for module in re.findall(r"^ *(?:from|import) (\w+)", text, re.MULTILINE):
            assert not re.fullmatch(r"test_\w+|tests|conftest", module), f"{file}: move what it needs to a harness"
            home = homes.get(module, file.parent)
            is_shared = home.is_relative_to(TESTS / "support")
            assert home == file.parent or is_shared, f"{file} imports {module}: move that to tests/support"


def test_no_file_needs_playwright_to_be_collected() -> None:
    """The README's installation lacks it. `expectations.py` skips the files that need it."""
    files = (TESTS / "page").glob("*.py")
    assert [file.name for file in files if re.search(r"(?m)^(from|import) playwright", file.read_text("utf-8"))] == []


def test_no_two_harnesses_have_the_same_name() -> None:
    texts = [file.read_text("utf-8") for file in HARNESSES]
    assert repeated([file.stem for file in FILES if file.stem != "conftest"]) == []
    assert repeated([name for text in texts for name in re.findall(r"^class (\w+)", text, re.MULTILINE)]) == []
