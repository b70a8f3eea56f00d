"""A comparison with a pinned value tolerates a new field with its default value, and nothing else."""

import json

import msgspec
import pytest
from plain_values import find_differences, to_plain


class Disk(msgspec.Struct):
    name: str = "data"
    size_mib: int = 1
    labels: dict[str, str] = {}
    is_shared: bool = False


def compare(pinned: str, found: object) -> list[str]:
    return list(find_differences(json.loads(pinned), to_plain(found)))


def test_new_fields_with_their_defaults_are_tolerated() -> None:
    assert compare('[{"name": "data", "size_mib": 1}]', [Disk()]) == []


@pytest.mark.parametrize(
    ("pinned", "found", "difference"),
    [
        ('[{"name": "data", "size_mib": 2}]', [Disk()], "/0 (data)/size_mib: was 2, is 1"),
        ("{}", Disk(is_shared=True), "/is_shared: was absent, is True"),
        ('{"is_full": false}', Disk(), "/is_full: was False, is absent"),
        ('{"is_shared": 0}', Disk(), "/is_shared: was 0, is False"),
        ('{"labels": {}}', Disk(labels={"team": ""}), "/labels/team: was absent, is ''"),
        ('{"a": 1, "b": 2}', {"b": 2, "a": 1}, ": had the order ['a', 'b'], has ['b', 'a']"),
        ("[1]", (1, None), "/1: was absent, is None"),
        ("[1, 2]", (1,), "/1: was 2, is absent"),
    ],
)
def test_any_other_difference_is_named(pinned: str, found: object, difference: str) -> None:
    assert compare(pinned, found) == [difference]
