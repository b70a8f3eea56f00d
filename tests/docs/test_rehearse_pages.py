"""The rehearsals that the README and the manual show are what the command prints for the file on the same page."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner
from yard_process import ROOT

from raftyard.cli import main

pytestmark = pytest.mark.release("long-tests")


def list_lines(text: str) -> list[str]:
    """Widths of columns and single seconds may change."""
    return [re.sub(r"\d+ s\b", "N s", " ".join(line.split())) for line in text.splitlines()]


@pytest.mark.parametrize(
    ("page", "options"),
    [("README.md", "-p shop --event lose --event bad-release --no-advice --seeds 1"), ("docs/rehearse.md", "")],
)
def test_a_page_shows_real_output(page: str, options: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = (ROOT / page).read_text(encoding="utf-8")
    starts = "```yaml", r"\$ raftyard rehearse[^\n]*"
    file, shown = (re.findall(f"^{start}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)[0] for start in starts)
    (tmp_path / "compose.yaml").write_text(file)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")

    printed = list_lines(CliRunner().invoke(main, ["rehearse", *options.split()], catch_exceptions=False).stdout)

    assert [line for line in list_lines(shown) if line not in [*printed, "..."]] == []
