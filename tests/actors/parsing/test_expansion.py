"""Limits apply to what a file becomes, however short it is."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import merge, read_spec

LONG = "a" * 30_000


def with_command(words: str, shared: str = "") -> str:
    return f"x-shared: {shared}\nservices: {{web: {{image: shop, command: [{words}]}}}}"


def sharing(services: int, uses: dict, **top: object) -> dict:
    return {"services": {f"web{number}": {"image": "shop"} | uses for number in range(services)}, **top}


@pytest.mark.parametrize(
    ("words", "shared", "told"),
    [
        ("*a," * 1_000, f"&a {LONG}", "line 1: aliases .* more than 2 MiB"),
        ("*a," * 1_000, f"&a {{? {LONG} : 1}}", "aliases .* more than 2 MiB"),
        ("{*a : 1}," * 1_000, f"&a {LONG}", "aliases .* more than 2 MiB"),
        ("$A" * 1_000, "", "line 2: variables .* more than 2 MiB"),
        ('"${A:-}",' * 1_000, "", "variables .* more than 2 MiB"),
        ("*a," * 50, f"&a {'$A' * 50}", "variables .* more than 2 MiB"),
        (f'"{"${B:-" * 5_000}{"}" * 5_000}"', "", "line 2: variables are nested more than 20 deep"),
        ("[" * 30_000 + "]" * 30_000, "", "nested too deeply|nesting depth"),
        ("[" * 200 + "]" * 200, "", "nested too deeply"),
    ],
    ids=["texts", "keys", "aliases as keys", "variables", "defaults", "both", "nested", "very deep", "deep"],
)
def test_a_text_that_expands_too_far_is_refused(words: str, shared: str, told: str) -> None:
    with pytest.raises(InvalidCall, match=told):
        read_stack("shop", with_command(words, shared), {"A": LONG})


@pytest.mark.parametrize(
    "document",
    [
        sharing(100, {"configs": ["a"]}, configs={"a": {"content": "a" * 400_000}}),
        sharing(30, {"secrets": ["a"]}, secrets={"a": {"content": "€" * 100_000}}),
        sharing(1, {"configs": ["a"] * 300}, configs={"a": {"content": LONG}}),
        sharing(300, {"volumes": ["data:/a"]}, volumes={"data": {"driver_opts": {"o": LONG}}}),
        sharing(300, {"command": [LONG]}),
        {"services": sharing(300, {"volumes_from": ["a"]})["services"] | {"a": {"volumes": [f"data:/{LONG}"]}}},
    ],
    ids=["config", "secret", "one service", "volume", "repeated", "volumes_from"],
)
def test_what_many_services_share_counts_for_each(document: dict) -> None:
    with pytest.raises(InvalidCall, match="the size of the services of this stack would exceed 8 MiB"):
        read_stack("shop", document)


def test_a_large_stack_of_the_usual_kind_fits() -> None:
    bundle = sharing(30, {"configs": ["authorities"]}, configs={"authorities": {"content": "a" * 220_000}})
    assert len(read_stack("shop", bundle).services) == 30
    ((_, web),) = read_stack("shop", with_command("*a," * 30 + '"${B:-${C:-$A}}"', f"&a {LONG}"), {"A": LONG}).services
    assert web.command == (LONG,) * 31


def test_patches_cannot_grow_a_spec_without_end() -> None:
    spec = read_spec({"image": "shop", "labels": {f"part{number}": "a" * 1_000_000 for number in range(8)}})
    with pytest.raises(InvalidCall, match="the size of the spec would exceed 8 MiB"):
        merge(spec, {"labels": {"more": "a" * 1_000_000}})
