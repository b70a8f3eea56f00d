"""A drain waits until visitors have left the host."""

from typing import Any

import pytest

from raftyard.actors.rollouts.visitors import LeavingVisitors


def dns(listed: str, *, is_managed: bool = True, other: str = "ready", is_read: bool = True) -> dict[str, Any]:
    """Each host has a node and an address that are called like itself."""
    record = {"name": "shop.test", "type": "A", "zone": "z", "addresses": [*listed], "is_managed": is_managed}
    return {
        "zones": [{"name": "z", "is_read": is_read, "problem": ""}],
        "results": [record | {"ttl_s": 60}] if is_read else [],
        "hosts": [{"nodes": [name], "addresses": [name], "states": {name: other}} for name in "ab"],
    }


@pytest.mark.parametrize(
    ("first", "later", "waited_s", "staying"),
    [
        (dns("ab"), dns("b"), 76, []),
        (dns("", is_read=False), dns("b"), 76, []),
        (dns("b"), dns("b"), 65, []),  # It may have been withdrawn just now.
        (dns("x", is_managed=False), None, 15, []),
        (dns("ab", is_managed=False), None, 15, ["shop.test"]),
        (dns("a", other="down"), None, 15, ["shop.test"]),
        (dns("") | {"hosts": []}, None, 0, []),
    ],
)
def test_the_wait_covers_the_withdrawal_and_the_ttl(first: Any, later: Any, waited_s: int, staying: list[str]) -> None:
    visitors, now_s = LeavingVisitors(), 0
    visitors.note_drained(["a"], now_s)
    while (found := visitors.judge("a", later if later and now_s > 10 else first, now_s)).waiting and now_s < 100:
        now_s += 1
    assert (now_s, list(found.staying)) == (waited_s, staying)


def test_a_new_leader_does_not_repeat_the_wait_but_a_new_drain_does() -> None:
    visitors = LeavingVisitors()
    visitors.note_drained(["a"], 0)
    assert visitors.judge("a", dns("b"), 0).waiting
    assert visitors.judge("a", dns("", is_read=False), 30).waiting
    assert not visitors.judge("a", dns("", is_read=False), 65).waiting
    visitors.note_drained([], 70)
    visitors.note_drained(["a"], 80)
    assert visitors.judge("a", dns("b"), 100).waiting
