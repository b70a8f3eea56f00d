"""YAML files: the meaning of values, the positions of mistakes, and limits for aliases."""

import pytest
import yaml

from raftyard.actors.parsing.yaml_document import Document, InvalidYaml, dump
from raftyard.actors.parsing.yaml_limits import MAX_REPEATED


def value_of(text: str) -> object:
    document = Document(text, "a.yaml", with_aliases=True)
    assert not document.mistakes
    return document.value


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("yes", "yes"),
        ("12:30:00", "12:30:00"),
        ("2026-01-01", "2026-01-01"),
        ("0440", 288),
        ("0o17", 15),
        ("090", 90),
        ("1e3", 1000.0),
        ('"010"', "010"),
        ("!!str 5", "5"),
        (".inf", ".inf"),
    ],
)
def test_a_word_means_what_it_means_to_compose(text: str, value: object) -> None:
    assert value_of(f"[{text}]") == [value]


def test_texts_that_look_like_something_else_are_quoted() -> None:
    texts = ["010", "0o17", "1e3", "yes", "true", "12:30", "2026-01-01", "", "~", "<<", "a"]
    assert value_of(dump(texts)) == texts
    assert yaml.safe_load(dump(texts)) == texts


def test_own_keys_override_merged_mappings_and_earlier_ones_override_later_ones() -> None:
    text = "a: &a {x: 1, y: 1}\nb: &b {y: 2, z: 2}\nc: {<<: [*a, *b], z: 3}"
    assert value_of(text)["c"] == {"x": 1, "y": 1, "z": 3}  # type: ignore[index]


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("a: 1\nb: 2\na: 3", "3:1: duplicate key 'a', first in line 1"),
        ("a: {<<: 5}", "1:5: << expects a mapping"),
        ("a: [1e999]", "1:5: 1e999 is not a finite number"),
        ("a: &a [*a]", "1:4: an alias (*name) contains itself"),
        ("a: !!binary aGk=", "the tag tag:yaml.org,2002:binary is not supported"),
        ("a: {" * 600 + "}" * 600, "nested too deeply"),
    ],
)
def test_a_mistake_is_reported_with_its_position(text: str, mistake: str) -> None:
    try:
        mistakes = Document(text, "a.yaml", with_aliases=True).mistakes
    except InvalidYaml as error:
        mistakes = list(error.mistakes)
    assert mistake in str(mistakes[0])


@pytest.mark.slow
def test_a_short_text_cannot_expand_to_a_huge_one() -> None:
    lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
    lines += [f"a{i}: &a{i} [{', '.join([f'*a{i - 1}'] * 10)}]" for i in range(1, 10)]
    with pytest.raises(InvalidYaml, match=f"more than {MAX_REPEATED:,} values"):
        Document("\n".join(lines), "a.yaml", with_aliases=True)


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("a:\n\t\tb: 1", "2:1: the line is indented with a tab; use spaces"),
        ("a:\n-\t- b", "2:2: there is a tab here; use spaces"),
        ("```yaml\na: 1\n```", "1:1: ```yaml belongs to Markdown; remove this line"),
        ("~~~\na: 1\n~~~", "1:1: ~~~ belongs to Markdown"),
        ("a: 1\nb:\u00a02\n", "2:1: there is a no-break space here"),
        ("a:\n  b:\u00a02\n", "2:3: there is a no-break space after b: here"),
        ("a:\n\u00a0\u00a0b: 1", "2:1: there is a no-break space before this key"),
        ("a: 1\n<<<<<<< HEAD\nb: 1\n", "2:1: this is a conflict that Git could not merge"),
        ("a:\n  b:1\n  c: 2", "2:1: a space is missing after b:"),
        ("a:\n  b\n    c: 2", "2:1: a colon is missing after b"),
        ("a: echo b: c", "1:10: the value contains a colon and a space; put it in quotes"),
        ("a: 1\n  b: 2", "2:4: it is indented further than line 1"),
        ("a:\n  b: 1\n c: 2", "3:2: its indentation matches no line above"),
        ("a: `date`", "1:4: a value cannot start with `; put it in quotes"),
        ('a: "b\nc: 1', "1:4: this quote is never closed"),
        ("a: 1\n---\nb: 2", "2:1: the file contains several documents"),
        ("a: [1, 2\nb: 3", "not YAML: "),
    ],
)
def test_the_message_names_what_is_wrong_in_a_file(text: str, mistake: str) -> None:
    try:
        mistakes = Document(text, "a.yaml").mistakes
    except InvalidYaml as error:
        mistakes = list(error.mistakes)
    assert mistake in str(mistakes[0])
