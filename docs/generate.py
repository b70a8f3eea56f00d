"""Updates the tables of the reference pages from the source: `python docs/generate.py`.

A comment in a page says what belongs in the table below it:

    <!-- fields: image command -->     these fields of a service's spec, with their parts
    <!-- requests: volumes tokens -->  requests whose path begins with one of these words, after the cluster
    <!-- compose-keys: * -->           the Compose keys that work differently, from tests/support/compose_keys.py
    <!-- refused-keys: * -->           the Compose keys that are refused, from the same file
    <!-- node-requests: * -->          requests on the ports of nodes
    <!-- commands: * -->               the commands of `raftyard`
    <!-- problems: * -->               the kinds of problems that the status reports

`*` stands for all that no other table has, so something new appears without a change of these comments. The column
"meaning" of fields is written in the page, and kept. Everything else in these tables is overwritten.
The dictionary types of specs and settings are written, too: see generate_types.py.
"""

import json
import re
import runpy
from collections.abc import Iterable, Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple

import click

from raftyard.actors.problems.kinds import KINDS
from raftyard.actors.state.specs.service import TEMPLATE
from raftyard.api import NodePort, create_server
from raftyard.cli import main
from raftyard.cli.command_table import EVERYDAY, OTHERS

Json = dict[str, Any]

FOLDER = Path(__file__).parent
TABLE = re.compile(r"^(?P<comment><!-- (?P<kind>[\w-]+): (?P<subjects>.*) -->\n)(?:\|.*\n)*", re.MULTILINE)
FIELD_COLUMNS = ("field", "type", "default", "meaning")
REQUEST_COLUMNS = ("request", "query and body", "description")
COMMAND_COLUMNS = ("command", "description")
PROBLEM_COLUMNS = ("example", "severity", "suggested command", "kind")
LARGE = 100_000
"""Higher bounds only guard against mistakes, and are not shown."""


class Row(NamedTuple):
    """A row, and the word by which the comment of a table selects it."""

    subject: str
    cells: tuple[str, ...]


def pages() -> dict[Path, str]:
    """The reference pages with up-to-date tables."""
    server, node = openapi_documents()
    services, rest = (FOLDER / "services.md", FOLDER / "rest.md")
    fields = services.read_text(encoding="utf-8")
    fields = with_tables(fields, "fields", FIELD_COLUMNS, field_rows(server, meanings_in(fields)))
    requests = rest.read_text(encoding="utf-8")
    requests = with_tables(requests, "requests", REQUEST_COLUMNS, request_rows(server))
    requests = with_tables(requests, "node-requests", REQUEST_COLUMNS, request_rows(node))
    types: dict[Path, str] = runpy.run_path(str(FOLDER / "generate_types.py"))["modules"]()
    return {services: fields, rest: requests} | compose_keys_page() | command_line_pages() | types


def command_line_pages() -> dict[Path, str]:
    """The pages that list the commands and the status messages."""
    tables = {
        FOLDER / "command-line.md": ("commands", COMMAND_COLUMNS, list(command_rows())),
        FOLDER / "problems.md": ("problems", PROBLEM_COLUMNS, problem_rows()),
    }
    return {file: with_tables(file.read_text(encoding="utf-8"), *table) for file, table in tables.items()}


def compose_keys_page() -> dict[Path, str]:
    """The page about Compose keys, with the lists against which the tests check Compose's schema."""
    file = FOLDER / "compose-keys.md"
    lists = runpy.run_path(str(FOLDER.parent / "tests/support/compose_keys.py"))
    different = [Row("", (_name_keys(row.keys.split()), row.behaviour)) for row in lists["DIFFERENCES"]]
    page = with_tables(file.read_text(encoding="utf-8"), "compose-keys", ("keys", "difference"), different)
    return {file: with_tables(page, "refused-keys", ("keys",), [Row("", (_name_keys(lists["REFUSED"]),))])}


def _name_keys(keys: Iterable[str]) -> str:
    """Name Compose keys as they are written in a service, or with the top-level key that they are below."""
    names = []
    for key in keys:
        top, _, below = key.removesuffix(".*").partition(".")
        if top == "services":
            names.append(f"`{below}`")
        else:
            names.append(f"`{top}.NAME.{below}`" if below else f"top-level `{top}`")
    return ", ".join(names)


def openapi_documents() -> tuple[Json, Json]:
    """Those of the server's port and of a node's port. They do not depend on any cluster."""
    server = create_server(None)  # type: ignore[arg-type]
    server.start()
    try:
        return _download(server.open(0)), _download(server.open(0, NodePort("0", "node_0")))
    finally:
        server.stop()


def _download(port: int) -> Json:
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", "/openapi.json")
        document: Json = json.load(connection.getresponse())
    return document


def with_tables(page: str, kind: str, columns: tuple[str, ...], rows: list[Row]) -> str:
    """The page with new tables of this kind."""
    tables = [table for table in TABLE.finditer(page) if table["kind"] == kind]
    named = {subject for table in tables for subject in table["subjects"].split()}
    by_subject: dict[str, list[tuple[str, ...]]] = {}
    for row in rows:
        by_subject.setdefault(row.subject if row.subject in named else "*", []).append(row.cells)

    def filled(table: re.Match[str]) -> str:
        if table["kind"] != kind:
            return table[0]
        body = [cells for subject in table["subjects"].split() for cells in by_subject.get(subject, [])]
        lines = [f"| {' | '.join(cells)} |\n" for cells in (columns, ("---",) * len(columns), *body)]
        return table["comment"] + "".join(lines)

    return TABLE.sub(filled, page)


def command_rows() -> Iterator[Row]:
    """The commands under the headings of `raftyard help --all`."""
    for heading, names in (EVERYDAY | OTHERS).items():
        yield Row(heading, (f"**{heading}**", ""))
        for name in names:
            yield from _rows_of_command(main.commands[name], f"raftyard {name}")


def _rows_of_command(command: click.Command, path: str) -> Iterator[Row]:
    """A row for the command, or for each command of a group, without hidden aliases."""
    if isinstance(command, click.Group):
        for name, member in sorted(command.commands.items()):
            if not member.hidden:
                yield from _rows_of_command(member, f"{path} {name}")
        return
    arguments = [piece for one in command.params for piece in one.get_usage_pieces(click.Context(command))]
    cells = (f"`{' '.join([path, *arguments])}`", command.get_short_help_str(limit=200))
    yield Row(path, tuple(cell.replace("|", r"\|") for cell in cells))


def problem_rows() -> list[Row]:
    """A row for each kind of problem, with the first example that the tests have for it."""
    examples = runpy.run_path(str(FOLDER.parent / "tests/support/problem_examples.py"))["EXAMPLES"]
    first = {example["kind"]: example for example in reversed(examples.values())}
    rows = []
    for kind in KINDS:
        example = first[kind]
        command = example["command"] and f"`{example['command']}`"
        rows.append(Row(kind, (example["sentence"], example["severity"], command, f"`{kind}`")))
    return rows


def request_rows(document: Json) -> list[Row]:
    """A row for each method of each path."""
    return [
        Row(_subject(path), (f"`{method.upper()} {path}`", _inputs(request, document), request["summary"]))
        for path, requests in sorted(document["paths"].items())
        for method, request in requests.items()
        if method != "parameters"
    ]


def _subject(path: str) -> str:
    return (path.removeprefix("/clusters/{cluster}") or "/clusters").split("/")[1]


def _inputs(request: Json, document: Json) -> str:
    """Query parameters except for those of all lists, and the fields of the body."""
    names = [parameter["name"] for parameter in request.get("parameters", ())]
    inputs = [f"`?{name}`" for name in names if name not in ("limit", "offset")]
    if "requestBody" in request:
        body = _resolved(next(iter(request["requestBody"]["content"].values()))["schema"], document)
        if body.get("title", "").startswith("ServiceSpec"):
            inputs.append("a [spec](services.md#spec)")
        elif body.get("format") == "binary":
            inputs.append("binary data")
        else:
            inputs += [f"`{name}`" for name in body.get("properties", ())] or ["an object"]
    return ", ".join(inputs)


def _resolved(schema: Json, document: Json) -> Json:
    """The schema itself instead of a reference, and without the alternative null."""
    choices = [choice for choice in schema.get("anyOf", ()) if choice != {"type": "null"}]
    if len(choices) == 1:
        return _resolved(choices[0], document)
    schemas: dict[str, Json] = document["components"]["schemas"]
    return schemas[schema["$ref"].rpartition("/")[2]] if "$ref" in schema else schema


def meanings_in(page: str) -> dict[str, str]:
    """The last cell of each row in the tables of fields, by field."""
    tables = "".join(table[0] for table in TABLE.finditer(page) if table["kind"] == "fields")
    return dict(re.findall(r"^\| `([^`]+)`.*\| (.*) \|$", tables, re.MULTILINE))


def field_rows(document: Json, meanings: dict[str, str]) -> list[Row]:
    """A row for each field of a spec. † marks those whose change replaces replicas."""
    spec = document["components"]["schemas"]["ServiceSpec"]
    rows = []
    for path, schema, is_required in _fields(spec, "", document, set()):
        name = f"`{path}` †" if path in TEMPLATE else f"`{path}`"
        default = "required" if is_required else _default(schema.get("x-default"))
        cells = (name, _type(schema, document), default, meanings.get(path, ""))
        rows.append(Row(re.split(r"\W", path)[0], cells))
    return rows


def _fields(struct: Json, prefix: str, document: Json, seen: set[str]) -> Iterator[tuple[str, Json, bool]]:
    """(path, schema, whether it is required) of all fields. The parts of a type are only listed at its first use."""
    for name, schema in struct["properties"].items():
        yield prefix + name, schema, name in struct["required"]
        step, part = _content(_resolved(schema, document), document)
        if "properties" in part and part["title"] not in seen:
            seen.add(part["title"])
            yield from _fields(part, f"{prefix}{name}{step}.", document, seen)


def _content(schema: Json, document: Json) -> tuple[str, Json]:
    """What a list or map contains, and how a path continues there. Anything else is its own content."""
    if "items" in schema:
        complete, *_short_forms = schema["items"].get("anyOf", [schema["items"]])
        return "[]", _resolved(complete, document)
    if schema.get("additionalProperties"):
        return ".NAME", _resolved(schema["additionalProperties"], document)
    return "", schema


def _type(schema: Json, document: Json) -> str:
    schema = _resolved(schema, document)
    if "enum" in schema:
        return ", ".join(f"`{choice}`" for choice in schema["enum"] if choice != "")
    if schema.get("additionalProperties"):
        return "map"
    if schema.get("maximum", LARGE) < LARGE:
        return f"{schema['minimum']} to {schema['maximum']}"
    return "list" if schema["type"] == "array" else str(schema["type"])


def _default(value: object) -> str:
    if value in (None, "", [], {}):
        return ""
    return f"`{value}`" if isinstance(value, str) else json.dumps(value).removesuffix(".0")


if __name__ == "__main__":
    for file, text in pages().items():
        file.write_text(text, encoding="utf-8")
