"""The rules about responses reject few good releases, and pass few broken ones. See `support/release_bench`."""

import pytest
from release_bench.played_release import PlayedRelease
from release_bench.scores import count_mistakes
from release_bench.situations import UNVISITED, VISITED, Situation

PROVIDER_FAILS = "the same, stop-first"
"""A payment provider fails just when the old version has stopped. Nothing tells that from a broken checkout."""
TOO_FEW_VISITORS = ("quiet", "checkout breaks, every")


def check_visited(seeds, max_false_successes, *, asks_page):
    mistakes = count_mistakes(VISITED, seeds, asks_page=asks_page)
    assert set(mistakes["false failure"]) <= {PROVIDER_FAILS}
    assert not mistakes["wrong remedy"]
    assert mistakes["false success"].total() <= max_false_successes
    assert all(any(word in name for word in TOO_FEW_VISITORS) for name in mistakes["false success"])


@pytest.mark.slow
def test_visitors_reveal_broken_releases_and_fail_no_good_ones():
    check_visited(range(1), 5, asks_page=False)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("asks_page", [True, False])
def test_at_most_20_of_265_broken_releases_pass(asks_page):
    check_visited(range(5), 20, asks_page=asks_page)


@pytest.mark.slow
def test_the_front_page_reveals_broken_releases_and_only_fails_long_warm_ups():
    mistakes = count_mistakes(UNVISITED, range(2), asks_page=True)
    assert {kind: set(names) for kind, names in mistakes.items() if names} == {"false failure": {"503 for 35 s"}}


def test_a_good_release_costs_one_request_and_no_time():
    asked, unasked = [PlayedRelease(Situation("good", "good", rate=0), 1, asks_page=asks) for asks in (True, False)]
    assert (asked.play(), unasked.play()) == ("worked", "no-evidence")
    assert (asked.page_requests, asked.now_s) == (1, unasked.now_s)
