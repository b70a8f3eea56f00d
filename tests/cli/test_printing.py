"""How answers become tables, and how output is kept up to date."""

import click
import pytest

from raftyard.cli.output.printing import Column, Table
from raftyard.cli.output.screen import keep_showing

THINGS = Table(
    Column("Thing", "name"),
    Column("Size", "spec.size"),
    Column("Labels", "labels", is_wide=True),
    Column("Why", lambda thing: thing["why"].upper(), is_note=True),
)
LONG = "no room " * 50
ROWS = [
    {"name": "a", "spec": {"size": 5}, "labels": {"zone": "a", "rack": 1}, "why": LONG},
    {"name": "long name", "spec": None, "why": ""},
    {"name": "c", "spec": {"size": 500}, "labels": {}, "why": ""},
]


def test_columns_are_aligned_and_never_truncated() -> None:
    assert THINGS.lines(ROWS) == [
        "THING      SIZE  WHY",
        f"a             5  {LONG.upper().rstrip()}",
        "long name",
        "c           500",
    ]


def test_sentences_that_do_not_fit_into_the_terminal_are_below_their_rows() -> None:
    rows = [{"name": "a", "spec": {"size": 5}, "why": "no room on any of these nodes, as " * 2}, ROWS[2]]
    assert THINGS.lines(rows, width=60) == [
        "THING  SIZE",
        "a         5",
        "    NO ROOM ON ANY OF THESE NODES, AS NO ROOM ON ANY OF",
        "    THESE NODES, AS",
        "c       500",
    ]
    assert THINGS.lines(rows, width=100) == THINGS.lines(rows)


def test_wide_tables_have_more_columns() -> None:
    assert THINGS.lines(ROWS, is_wide=True)[0].split() == ["THING", "SIZE", "LABELS", "WHY"]
    assert "zone=a,rack=1" in THINGS.lines(ROWS, is_wide=True)[1]


def test_details_are_shown_one_per_line_without_missing_values() -> None:
    assert THINGS.details(ROWS[2]) == ["Thing:   c", "Size:    500"]
    assert THINGS.names(ROWS) == ["a", "long name", "c"]


def test_control_characters_do_not_reach_the_terminal() -> None:
    row = {"name": "a", "spec": {"size": "\x1b[31mred\n"}, "why": ""}
    assert THINGS.lines([row])[1] == r"a      \x1b[31mred\n"


def test_without_a_terminal_output_is_printed_again_when_it_has_changed(
    capsys: pytest.CaptureFixture[str],
) -> None:
    looks = iter([["one"], ["one"], ["two"], ["two"]])

    def look(_height: int) -> list[str]:
        for lines in looks:
            return lines
        raise KeyboardInterrupt

    with pytest.raises(click.exceptions.Exit) as ended:
        keep_showing(look, 0)
    assert ended.value.exit_code == 130
    assert capsys.readouterr().out == "one\ntwo\n"
