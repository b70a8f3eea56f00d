"""Releases have numbers, and builds in between differ."""

import re
from pathlib import Path
from zipfile import ZipFile

import pytest

from raftyard.build import build_version, digest_code
from raftyard.cli.install.wheel import pack_wheel

ROOT = Path(__file__).parents[2]


def test_the_changelog_begins_with_the_version_of_the_package():
    version = re.search(r"^version = (.*)", (ROOT / "setup.cfg").read_text("utf-8"), re.MULTILINE)[1]
    assert re.search(r"^## (.*)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)[1] == version


def test_each_earlier_release_has_its_date_and_commit():
    sections = (ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")
    for section in sections[2:]:
        version, first_paragraph, _ = section.split("\n\n", 2)
        assert re.match(r"Released .*on \d{4}-\d\d-\d\d \w+ commit `[0-9a-f]{8}`", first_paragraph), version


def test_only_a_change_of_the_code_is_another_build():
    code = [("a.py", b"1")]
    others = [("a.py", b"2")], [("b.py", b"1")], [*code, ("a.sh", b"")]
    assert digest_code(code) not in map(digest_code, others)
    assert digest_code(code) == digest_code([*code, ("README.md", b""), ("a.py~", b"")])


@pytest.mark.slow
def test_the_wheel_for_servers_is_the_same_build(tmp_path):
    with ZipFile(pack_wheel(tmp_path)) as wheel:
        digest = digest_code((name, wheel.read(name)) for name in sorted(wheel.namelist()))
    assert build_version().endswith(f"+{digest}")
