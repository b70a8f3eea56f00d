"""The documentation is true where a machine can tell: its Python runs, its links and files exist."""

import re
from pathlib import Path

import pytest

from raftyard.api import errors
from raftyard.api.app import node_routes, orchestrator_routes

ROOT = Path(__file__).parents[2]
PAGES = sorted(
    [
        *ROOT.glob("*.md"),
        *(ROOT / "docs").rglob("*.md"),
        *ROOT.glob("actors/*.md"),
        ROOT / ".ci/README.md",
        ROOT / "benchmarks/README.md",
    ]
)
BLOCKS = [(page, block) for page in PAGES for block in re.findall(r"```python\n(.*?)```", page.read_text(), re.DOTALL)]
# A path in running text: `actors/raft/core.py`, `tests/`; not `/stats`, not `*.py`. NAME stands for any name.
PATHS = re.compile(r"`((?:actors|api|cli|tests|docs|examples|benchmarks|\.ci)/[\w./-]*)`")


@pytest.mark.slow
@pytest.mark.parametrize(("page", "block"), BLOCKS, ids=[f"{page.name}" for page, _ in BLOCKS])
def test_python_in_the_documentation_runs(page: Path, block: str) -> None:
    # A relative import shows a file of a package: it is compiled, not run. Neither is code for FastAPI or Django.
    code = compile(block, str(page), "exec")
    if not re.search(r"^from (\.|fastapi |django\.)", block, re.MULTILINE):
        exec(code, {"__name__": "documentation"})


@pytest.mark.slow
def test_the_example_finds_a_race_between_pykka_actors() -> None:
    [block] = [block for _, block in BLOCKS if "def test_the_last_item" in block]
    exec(block, names := {"__name__": "documentation"})
    names["test_the_last_item_can_be_sold_twice"]()


def test_every_path_that_a_page_names_exists() -> None:
    named = [(page, path) for page in PAGES for path in PATHS.findall(page.read_text())]
    missing = [(page, path) for page, path in named if not (ROOT / path).exists() and "NAME" not in path]
    assert not [f"{page.relative_to(ROOT)}: {path}" for page, path in missing]


def test_the_map_of_the_actors_names_every_file_and_folder_and_no_other() -> None:
    tree = (ROOT / "actors/README.md").read_text().partition("```text")[2].partition("```")[0]
    named = set(re.findall(r"\w+(?:\.py|/)", tree))
    there = {f"{init.parent.name}/" for init in ROOT.glob("actors/*/__init__.py")}
    there |= {file.name for file in ROOT.glob("actors/[!_]*.py")}
    assert named == there


def test_every_relative_link_leads_somewhere() -> None:
    links = [(page, link) for page in PAGES for link in re.findall(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)", page.read_text())]
    assert not [f"{page.relative_to(ROOT)}: {link}" for page, link in links if not (page.parent / link).exists()]


def anchors_of(page):
    prose = re.sub(r"(?ms)^```.*?^```", "", page.read_text(encoding="utf-8"))
    headings = re.findall(r"^#{1,3} (.*)", prose, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def test_every_link_to_a_section_leads_to_a_heading() -> None:
    anchors = {page: anchors_of(page) for page in PAGES}
    assert not [
        f"{page.relative_to(ROOT)}: {file}#{anchor}"
        for page in PAGES
        for file, anchor in re.findall(r"\]\(([^)#:\s]*)#([^)]*)\)", page.read_text(encoding="utf-8"))
        if anchor not in anchors[(page.parent / file).resolve() if file else page]
    ]


def test_the_readme_s_test_command_is_the_one_that_ci_runs() -> None:
    command = re.search(r'^test_command="(.*)"$', (ROOT / ".ci/stages").read_text(), re.MULTILINE)
    assert command
    for page in ("CONTRIBUTING.md", "README.md"):
        assert command[1] in (ROOT / page).read_text()


def test_the_rest_page_names_every_route_and_no_other() -> None:
    page = (ROOT / "docs/rest.md").read_text()
    routes = {*orchestrator_routes(None), *node_routes(None)}
    assert set(re.findall(r"(?<=[ `])(/[\w{}/]*)(?=[`?])", page)) == routes


def test_the_rest_page_names_every_status_of_an_error() -> None:
    rows = re.findall(r"^\| ([45\d, ]+) \|", (ROOT / "docs/rest.md").read_text(), re.MULTILINE)
    named = {int(status) for row in rows for status in row.split(", ")}
    kinds = [kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, errors.Problem)]
    assert named == {kind.status for kind in kinds if kind is not errors.Problem}
