"""The errors of msgspec become sentences for users, whatever text they quote."""

from typing import Annotated, Literal

import msgspec
import pytest

from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.wrong_types import converted


class Port(msgspec.Struct, forbid_unknown_fields=True):
    target: int


class Body(msgspec.Struct, forbid_unknown_fields=True):
    count: Annotated[int, msgspec.Meta(gt=0, le=9)] | None = None
    mode: Literal["global", "cron"] | None = None
    ports: Annotated[list[Port], msgspec.Meta(min_length=1)] = []
    env: dict[str, str] = {}


@pytest.mark.parametrize(
    ("body", "said"),
    [
        (
            {"count": "3"},
            "$.count: expected a whole number, got a string; write a whole number, for example 3, without quotes",
        ),
        ({"count": 10}, "$.count: the number is too large; it must be at most 9; use at most 9"),
        ({"ports": []}, "$.ports: the list is too short; it must have at least 1 item; use at least 1 item"),
        ({"ports": [{}]}, '$.ports[0]: the field "target" is missing; add "target"; write a whole number'),
        ({"ports": [{"taget": 1}]}, "$.ports[0].taget: unknown field taget; did you mean target?"),
        ({"mode": "globl"}, "$.mode: unknown value 'globl'; did you mean global?"),
        ({"mode": "a - at `$.x`"}, "$.mode: unknown value 'a - at `$.x`'; use global, cron"),
        ({"env": {"A": "", "B": 1}}, "$.env.B: expected a string, got a whole number; write it in double quotes"),
        ({"env": {1: ""}}, "$.env: a key is invalid: expected a string, got a whole number; write it in double quotes"),
        ({"a - at `$.x`": 1}, "$.a - at `$.x`: unknown field a - at `$.x`; the fields are count, mode, ports, env"),
        ({"a` - at `$.env[...]": 1}, "$.env[...].a: unknown field a;"),
    ],
)
def test_an_error_names_the_place_the_mistake_and_what_to_write(body, said):
    with pytest.raises(InvalidCall) as caught:
        converted(body, Body)

    assert f"{caught.value.path}: {caught.value}; {caught.value.hint}".startswith(said)
