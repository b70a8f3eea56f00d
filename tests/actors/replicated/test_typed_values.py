"""Shared values return with their types, or cause a warning."""

from collections import OrderedDict
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from http import HTTPStatus
from pathlib import Path
from uuid import UUID

import msgspec
import pytest

from raftyard.actors import InvalidRequest, Replicated, SharedDict, SharedQueue, SharedState, Virtual
from raftyard.actors.storage.typed_values import load_value

VALUE = {
    "containers": [(1, (2, [])), (), {3}, frozenset([(4,)]), bytearray(b"5"), {(6, 7): None, 8: b"9"}],
    "moments": [datetime.fromisoformat(f"2026-01-02T03:04{zone}") for zone in ("", "+02:00")],
    "times": [datetime(2026, 1, 2, tzinfo=UTC), date(2026, 1, 2), time(3, 4), timedelta(-1, 2, 3)],
    "others": [Decimal("1.10"), UUID(int=1), 1.0, True],
}


@pytest.mark.slow
def test_values_keep_their_types_in_every_method_and_after_a_restart(tmp_path: Path) -> None:
    with Virtual() as system, Replicated(system, "app", SharedState, members=1, data=tmp_path) as group:
        values = SharedDict(group, "values")
        values["set"] = VALUE
        values.update(updated=VALUE)
        returned = [values.setdefault("default", VALUE)]
        SharedQueue(group, "jobs").put(VALUE)
    with Virtual() as system, Replicated(system, "app", SharedState, members=1, data=tmp_path) as group:
        values = SharedDict(group, "values")
        assert values.replace("set", VALUE, VALUE)
        returned += [*values.values(), values["set"], values.pop("set"), values.popitem()[1]]
        returned.append(SharedQueue(group, "jobs").get().item)
    assert list(map(repr, returned)) == [repr(VALUE)] * 8


@dataclass(frozen=True)
class Point:
    x: int


def test_a_type_that_cannot_be_kept_is_converted_with_a_warning() -> None:
    with Virtual() as system, Replicated(system, "app", SharedState, members=1) as group:
        values = SharedDict(group, "values")
        for value, returned in (
            (HTTPStatus.OK, 200),
            ([OrderedDict()], [{}]),
            ({Point(1)}, [{"x": 1}]),
            ({date(2026, 1, 2): 1}, {"2026-01-02": 1}),
        ):
            with pytest.warns(UserWarning, match="returns as a plain value") as warned:
                values.update(key=value)
            assert (warned[0].filename, values["key"]) == (__file__, returned)
        with pytest.raises(InvalidRequest, match="cannot be sent"):
            values["key"] = object()


def test_a_stored_sample_is_read() -> None:
    stored = b"\x92\xc7\x00e\x92\x92\xc7\x00i\xa41.10\x92\xc7\x00l\xaa2026-01-02"
    assert load_value(msgspec.msgpack.decode(stored)) == (Decimal("1.10"), date(2026, 1, 2))
