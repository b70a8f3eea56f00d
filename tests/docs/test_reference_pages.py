"""The reference pages list everything that the program declares, and the index lists every page."""

import re
from pathlib import Path

import click
import pytest

from docs import generate
from raftyard.cli import main

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def pages() -> dict[Path, str]:
    return generate.pages()


@pytest.mark.slow
def test_the_tables_of_fields_and_requests_are_up_to_date(pages: dict[Path, str]) -> None:
    outdated = [file.name for file, text in pages.items() if file.read_text(encoding="utf-8") != text]
    assert not outdated, "regenerate the tables with: .venv/bin/python docs/generate.py"


@pytest.mark.slow
def test_every_field_of_a_spec_has_a_meaning(pages: dict[Path, str]) -> None:
    meanings = generate.meanings_in(pages[generate.FOLDER / "services.md"])
    assert "healthcheck.retries" in meanings
    missing = [field for field, meaning in meanings.items() if not meaning]
    assert not missing, "run .venv/bin/python docs/generate.py, then fill in the last column in docs/services.md"


def test_a_row_that_no_table_names_goes_to_the_one_for_all_others() -> None:
    page = "<!-- fields: a -->\n| old |\n\ntext\n\n<!-- fields: * -->\n"
    rows = [generate.Row("new", ("2",)), generate.Row("a", ("1",))]

    assert generate.with_tables(page, "fields", ("field",), rows) == (
        "<!-- fields: a -->\n| field |\n| --- |\n| 1 |\n\ntext\n\n<!-- fields: * -->\n| field |\n| --- |\n| 2 |\n"
    )


def test_the_table_of_commands_names_every_command() -> None:
    page = (ROOT / "docs/command-line.md").read_text(encoding="utf-8")
    table = page.partition("\n## All commands\n")[2].partition("\n## ")[0]
    names = {name for name in main.list_commands(click.Context(main)) if not main.commands[name].hidden}
    assert names <= set(re.findall(r"`raftyard ([\w-]+)", table))


def test_the_index_lists_every_page() -> None:
    table = (ROOT / "docs/index.md").read_text(encoding="utf-8")
    index = table.splitlines()
    names = [page.stem for page in ROOT.glob("docs/*.md") if page.stem != "index"]
    assert not [name for name in names if f"({name}.md)" not in table or name not in index]
