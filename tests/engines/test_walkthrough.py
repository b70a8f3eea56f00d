"""Every command of docs/laptop.md and of the README's example does what the page says, on real engines."""

import shutil
from pathlib import Path

import pytest
from engine_case import ENGINES, engine_socket
from reader import Block
from walker import Walker, part

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

GUIDE = "docs/laptop.md"


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", ENGINES)
def test_containers_do_what_the_guide_shows(engine: str, tmp_path: Path) -> None:
    engine_socket(engine)
    Walker(tmp_path, engine).follow_blocks(part(GUIDE, "Containers"))


@pytest.mark.parametrize("engine", ENGINES)
def test_the_readme_s_example_is_answered_by_one_of_its_containers(engine: str, tmp_path: Path) -> None:
    engine_socket(engine)
    reader = Walker(tmp_path, engine)
    file, commands, _ = part("README.md", "Put a site online")
    *_, deploy = commands.text.splitlines()  # test_install.py runs the ones before it.
    visit = "curl --insecure --resolve shop.example.com:443:127.0.0.1 https://shop.example.com"
    lines = ("raftyard serve --runtime container", deploy.removeprefix("sudo "), visit)
    reader.follow_blocks([file, Block(commands.place, "", "", "\n".join(lines))])
    assert reader.answer.startswith("Hostname: ")


def test_processes_do_what_the_guide_shows(tmp_path: Path) -> None:
    Walker(tmp_path, "").follow_blocks(part(GUIDE, "Without Docker"))


@pytest.mark.release("long-engine-tests")
@pytest.mark.skipif(shutil.which("pgrep") is None, reason="pgrep is not installed")
def test_processes_are_replaced_and_updated_like_containers(tmp_path: Path) -> None:
    Walker(tmp_path, "").follow_blocks(part("tests/engines/process_walkthrough.md", "Processes"))
