"""How commands print responses: a table for people, JSON for programs."""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, NamedTuple, TypeVar

from raftyard.actors.parsing.printable import printable

from ..wrapping import terminal_width, wrap_words

Answer = dict[str, Any]
"""An answer whose fields nothing checks. Prefer the types in `actors/responses/`, and import them only for type
checkers: at run time, they would double the time of a short command."""
Cell = str | float | Mapping[str, Any] | Sequence[Any] | None
ShownRow = TypeVar("ShownRow", bound=Mapping[str, Any], contravariant=True)


class Column(NamedTuple, Generic[ShownRow]):  # noqa: UP046 - mypy would infer that a NamedTuple is invariant.
    """A column of a table. `value` is a path into the row, such as `spec.image`, or a function of the row, whose
    fields mypy can check."""

    title: str
    value: str | Callable[[ShownRow], Cell]
    is_wide: bool = False
    """Whether only `-o wide` includes it."""
    is_note: bool = False
    """Whether it contains sentences, which get their own line if the terminal is too narrow."""
    is_rare: bool = False
    """Whether it is left out while it is empty in all rows."""

    def of(self, row: ShownRow) -> Any:
        """Return the value of this column in a row. Empty if there is none."""
        if callable(self.value):
            return _readable(self.value(row))
        value: Any = row
        for key in self.value.split("."):
            value = value.get(key) if isinstance(value, Mapping) else None
        return _readable(value)


class Table[Row: Mapping[str, Any]]:
    """The columns for one kind of object, shared by all commands that list it. The first one that is always shown
    contains the name."""

    def __init__(self, *columns: Column[Row]) -> None:
        self.columns = columns

    def without(self, *titles: str) -> Table[Row]:
        """Return a copy of the table without these columns."""
        return Table(*(column for column in self.columns if column.title not in titles))

    def lines(self, rows: Iterable[Row], *, is_wide: bool = False, width: int | None = None) -> list[str]:
        """Format the titles, and one line for each row. If the lines are wider than `width`, notes move below their
        rows, and if necessary so do the widest other columns."""
        rows = [*rows]
        columns = [
            column
            for column in self.columns
            if (is_wide or not column.is_wide) and (not column.is_rare or any(column.of(row) for row in rows))
        ]
        complete = _aligned(columns, rows)
        notes = [column for column in columns if column.is_note]
        if width is None or max(map(len, complete)) <= width:
            return complete
        kept = [column for column in columns if not column.is_note]
        moved = [] if is_wide else _select_overflow(kept, rows, width)
        head, *short = _aligned([column for column in kept if column not in moved], rows)
        lines = [head]
        for line, row in zip(short, rows, strict=True):
            lines.append(line)
            facts = [f"{column.title}: {column.of(row)}" for column in moved if column.of(row) != ""]
            lines += wrap_note("; ".join(facts), width)
            for column in notes:
                lines += wrap_note(str(column.of(row)), width)
        return lines

    def names(self, rows: Iterable[Row]) -> list[str]:
        """Return the name of each row."""
        name = next(column for column in self.columns if not column.is_rare)
        return [str(name.of(row)) for row in rows]

    def details(self, row: Row) -> list[str]:
        """Return one line for each column that has a value."""
        values = [(column.title, str(column.of(row))) for column in self.columns]
        width = max(len(title) for title, _ in values) + 1
        return [f"{f'{title}:'.ljust(width)}  {value}" for title, value in values if value]


def _select_overflow[Row: Mapping[str, Any]](
    columns: Sequence[Column[Row]], rows: Sequence[Row], width: int
) -> list[Column[Row]]:
    """Select the columns to move below their rows, widest first, until the others fit into `width`. The name column and
    the columns before it never move."""
    widths = {column: 2 + max(map(len, _aligned([column], rows))) for column in columns}
    name = next(position for position, column in enumerate(columns) if not column.is_rare)
    excess, moved = sum(widths.values()) - 2 - width, []
    for column in sorted(columns[name + 1 :], key=lambda column: -widths[column]):
        if excess > 0:
            moved.append(column)
            excess -= widths[column]
    return sorted(moved, key=columns.index)


def _aligned[Row: Mapping[str, Any]](columns: Sequence[Column[Row]], rows: Iterable[Row]) -> list[str]:
    return table([column.title.upper() for column in columns], [[column.of(row) for column in columns] for row in rows])


def wrap_note(text: str, width: int) -> list[str]:
    """Break a text into indented lines, to follow its row of a table."""
    return wrap_words(f"    {printable(text)}", width) if text else []


class Rows(NamedTuple):
    """Rows of a table as a part of the output of a command."""

    table: Table[Any]
    rows: Sequence[Mapping[str, Any]]
    is_single: bool = False
    """Whether there is one row, which is shown with a line for each column."""

    def lines(self, output: str | None) -> list[str]:
        """Format the rows as lines. `output` is `name`, `wide`, or None for the default format."""
        if output == "name":
            return self.table.names(self.rows)
        if self.is_single:
            return self.table.details(self.rows[0])
        return self.table.lines(self.rows, is_wide=output == "wide", width=terminal_width())


Layout = Table[Any] | Callable[[Any], Iterable[str | Rows]]
"""A table for the `results` of a response, or a function that returns its lines and rows."""


def lay_out(layout: Layout, answer: Answer, output: str | None) -> list[str]:
    """Format a response as lines. `output` is `name`, `wide`, or None for the default format. A line break within a
    line of the layout is part of a value, and is escaped."""
    lines = []
    for part in [Rows(layout, answer["results"])] if isinstance(layout, Table) else layout(answer):
        if isinstance(part, Rows):
            lines += part.lines(output)
        elif output != "name":
            lines += wrap_words(printable(part), terminal_width())
    return [printable(line) for line in lines]


def _readable(value: Any) -> Any:
    """Format a value for a cell: a mapping as `a=1,b=2`, a list as `a,b`, and None as an empty string."""
    if value is None:
        return ""
    if isinstance(value, Mapping):
        return ",".join(f"{name}={text}" for name, text in value.items())
    return ",".join(map(str, value)) if isinstance(value, list | tuple) else value


def as_json_text(answer: Any) -> str:
    """Format the unchanged response, on several lines."""
    return json.dumps(answer, indent=2, ensure_ascii=False)


def echo_json(answer: Any) -> None:
    print(as_json_text(answer), flush=True)


def echo_table(head: Sequence[str], rows: Iterable[Sequence[Any]]) -> None:
    print(*table(head, rows), sep="\n", flush=True)


def table(head: Sequence[str], rows: Iterable[Sequence[Any]]) -> list[str]:
    """Format lines with columns as wide as necessary. Numbers are aligned to the right."""
    rows = [*rows]
    cells = [[printable(str(cell)) for cell in row] for row in rows]
    kinds = [_has_numbers(column) for column in zip(*rows, strict=True)] if cells else [False] * len(head)
    widths = [max(map(len, column)) for column in zip(head, *cells, strict=True)]
    lines = []
    for row in (head, *cells):
        shown = [
            cell.rjust(width) if number else cell.ljust(width)
            for cell, width, number in zip(row, widths, kinds, strict=True)
        ]
        lines.append("  ".join(shown).rstrip())
    return lines


def _has_numbers(column: Sequence[Any]) -> bool:
    """Check whether the cells of a column are numbers, apart from empty ones."""
    filled = [cell for cell in column if cell != ""]
    return bool(filled) and all(isinstance(cell, int) for cell in filled)
