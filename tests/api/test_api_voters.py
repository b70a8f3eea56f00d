"""The states of all voters over REST."""

import pytest

from raftyard.actors.requests import DescribeVoters


@pytest.mark.slow
@pytest.mark.parametrize(
    ("query", "wanted"),
    [
        ("log=10..20", DescribeVoters(log=(10, 20))),
        ("last=40", DescribeVoters(last=40)),
        ("", DescribeVoters()),
    ],
)
def test_every_voter_is_asked_for_the_same_entries(ask, clusters, query, wanted):
    answer = ask("GET", f"/clusters/0/voters?{query}")

    assert answer.json["metadata"] == {"count": 5}
    assert clusters.asked == [("0", wanted)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("query", "detail"),
    [
        ("last=0", "last=0 is out of range"),
        ("last=1001", "last=1001 is out of range"),
        ("last=ten", "last=ten is not a number"),
        ("last=5&log=1..2", "log and last cannot be combined"),
    ],
)
def test_a_range_that_cannot_be_is_refused(ask, query, detail):
    answer = ask("GET", f"/clusters/0/voters?{query}")

    assert (answer.status_code, answer.json["detail"]) == (400, detail)
