"""Wherever YAML is read, so is all JSON."""

import json

import pytest

from raftyard.actors.parsing.yaml_document import Document, scalars_of

VALUE = {
    "description": 'Shop \N{SHOPPING TROLLEY} é \x7f \x85 \u2028 \\ud83d " / \t [{',
    "k" * 2_000: [1, -2.5, 1e22, 0, True, None, "true", "1", [], {}],
    "<<": {"a": {"b": ""}},
}


@pytest.mark.parametrize("ensure_ascii", [True, False])
@pytest.mark.parametrize("layout", [{}, {"indent": "\t"}, {"separators": (",", ":")}, {"separators": ("\n,", "\n:")}])
def test_json_is_read_as_programs_write_it(ensure_ascii: bool, layout: dict) -> None:
    document = Document(json.dumps(VALUE, ensure_ascii=ensure_ascii, **layout), "a.json", with_aliases=True)
    assert (json.dumps(document.value), document.mistakes) == (json.dumps(VALUE), [])


def test_values_and_errors_in_json_have_their_places() -> None:
    text = '{"a": "\\ud83d\\uded2", "b": [5],\n  "a": 1}'
    document = Document(text, "a.json")
    assert [str(one) for one in document.mistakes] == ["a.json:2:3: duplicate key 'a', first in line 1; keep only one"]
    assert document.place(("b", 0)) == (1, 29)
    assert [text[one.start : one.end] for one in scalars_of(text)] == ['"\\ud83d\\uded2"', "5", "1"]
