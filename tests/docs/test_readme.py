"""What the README and the first guides show is what happens: commands, requests, and the output of programs."""

import contextlib
import io
import re
import subprocess
import sys
from pathlib import Path

import click.testing
import pytest
from reader import masked
from readme_calls import LINES

from raftyard.cli import main

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
FIRST_STEPS = (ROOT / "docs/break-a-cluster.md").read_text(encoding="utf-8")
ORIGINAL = (ROOT / "docs/original.md").read_text(encoding="utf-8")
EMBEDDING = (ROOT / "docs/embedding.md").read_text(encoding="utf-8")
PYTHON_API = (ROOT / "docs/python-api.md").read_text(encoding="utf-8")
SCENARIOS = (ROOT / "docs/scenarios.md").read_text(encoding="utf-8")
RUN = "python3 -m venv .venv && .venv/bin/pip install -e . && .venv/bin/python run.py"


def blocks(page: str, *kinds: str) -> list[str]:
    """The page's code blocks of these languages; `""` is none."""
    found = re.findall(r"^```(\w*)\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    return [text for kind, text in found if kind in kinds]


def curl_lines(page: str) -> list[str]:
    """The command lines of a page's code blocks, with or without a prompt."""
    lines = [line for block in blocks(page, "console", "") for line in block.splitlines()]
    return [line.removeprefix("$ ") for line in lines if re.match(r"(\$ )?curl ", line)]


def test_the_readme_contains_the_two_commands_and_run_py_suggests_the_first() -> None:
    commands = [block.strip() for block in blocks(README, "")]
    test_command = re.search(r'^test_command="(.*)"$', (ROOT / ".ci/stages").read_text(), re.MULTILINE)
    assert test_command
    assert {RUN, test_command[1]} <= set(commands)
    assert RUN in (ROOT / "run.py").read_text()
    assert RUN in FIRST_STEPS


def test_the_requests_of_the_original_program_are_tried_on_a_running_server_in_the_same_order() -> None:
    assert curl_lines(ORIGINAL) == [*LINES]


@pytest.mark.slow
def test_the_embedding_snippet_prints_what_stands_below_it() -> None:
    found = re.search(r"```python\n(.*?)```\n\n```text\n(.*?)```", EMBEDDING, re.DOTALL)
    assert found
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        exec(compile(found[1], "embedding.md", "exec"), {})
    assert printed.getvalue() == found[2]


def test_the_placement_snippet_prints_what_its_comments_say() -> None:
    (snippet,) = [block for block in blocks(PYTHON_API, "python") if "Placer" in block]
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        exec(compile(snippet, "python-api.md", "exec"), {})
    assert printed.getvalue().splitlines() == re.findall(r"^(?:print.*  )?# (.*)$", snippet, re.MULTILINE)


@pytest.mark.slow
def test_the_example_prints_in_virtual_time_what_the_transcript_shows() -> None:
    found = re.search(r"^\$ .venv/bin/python (examples/embedding.py)\n(.*?)^live$", EMBEDDING, re.MULTILINE | re.DOTALL)
    assert found
    ran = subprocess.run([sys.executable, ROOT / found[1]], capture_output=True, text=True, check=True, timeout=60)
    assert masked(ran.stdout).startswith(masked(found[2]))


@pytest.mark.slow
def test_the_scenario_prints_what_the_transcript_shows_and_the_same_digest_each_time() -> None:
    found = re.search(r"^\$ (raftyard scenario run [^\n]* --seed 7)\n(.*?)^```$", SCENARIOS, re.MULTILINE | re.DOTALL)
    assert found
    first, second = (click.testing.CliRunner().invoke(main, found[1].split()[1:]).output for _ in range(2))
    assert masked(first) == masked(found[2])
    assert re.findall("sha256:.*", first) == re.findall("sha256:.*", second) != []
