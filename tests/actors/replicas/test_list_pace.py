"""An Engine reads a few lists at once, but no more on average than its engine can bear."""

import pytest

from raftyard.actors.replicas.engine.list_pace import ListPace
from raftyard.actors.units import NS_PER_MS, NS_PER_S


@pytest.mark.parametrize(("replicas", "expected_ms"), [(3, [0, 0, 0, 0, 0, 0, 50, 50, 50]), (1000, [0, 250, 500, 500])])
def test_a_long_rest_only_allows_a_short_burst(replicas, expected_ms):
    pace, now_ns = ListPace(), 3600 * NS_PER_S
    pace.note_length(replicas)
    for wait_ms in expected_ms:
        assert pace.wait_ns(now_ns) == wait_ms * NS_PER_MS
        now_ns += wait_ms * NS_PER_MS
        pace.note_request(now_ns)


@pytest.mark.parametrize(("changing", "expected_ms"), [(0, 0), (1, 0), (6, 100), (1000, 400)])
def test_lists_are_further_apart_while_many_replicas_start_or_stop(changing, expected_ms):
    pace, now_ns = ListPace(), 3600 * NS_PER_S
    pace.note_request(now_ns)
    assert pace.wait_ns(now_ns, changing) == expected_ms * NS_PER_MS
