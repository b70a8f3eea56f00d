"""The rules about responses reject few good releases, and pass few broken ones. See `support/release_bench`."""

import pytest
from release_bench.played_release import PlayedRelease
from release_bench.scores import count_mistakes
from release_bench.situations import AT_THE_GATE, BEHIND_NGINX, ERRORS, UNVISITED, VISITED, Situation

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


def list_mistakes(situations):
    mistakes = count_mistakes(situations, range(1), asks_page=True)
    return {kind: set(names) for kind, names in mistakes.items() if names}


@pytest.mark.slow
def test_the_front_page_reveals_broken_releases_and_only_fails_deliberate_changes():
    assert list_mistakes(UNVISITED + BEHIND_NGINX) == {"false failure": {"loses its front page"}}


@pytest.mark.slow
def test_the_gate_waits_for_slow_starts_and_passes_maintenance():
    mistakes = list_mistakes(AT_THE_GATE)
    assert mistakes.pop("false success") <= {"migration breaks both, unvisited", "flaky, then all errors, unvisited"}
    assert mistakes == {"false failure": {"front page now takes 12 s, unvisited"}}


def test_no_visitor_reaches_a_version_whose_front_page_fails():
    release = PlayedRelease(Situation("broken", "bad", rate=1, new=(ERRORS,)), 1, asks_page=True)
    assert (release.play(), release.failed_requests) == ("failed", 0)


def test_a_good_release_costs_one_request_and_no_time():
    asked, unasked = [PlayedRelease(Situation("good", "good", rate=0), 1, asks_page=asks) for asks in (True, False)]
    assert (asked.play(), unasked.play()) == ("worked", "no-evidence")
    assert (asked.page_requests, asked.now_s) == (1, unasked.now_s)
