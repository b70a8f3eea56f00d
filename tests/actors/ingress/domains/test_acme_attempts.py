"""How often an ACME authority is asked, compared with the limits of Let's Encrypt."""

from pathlib import Path

import pytest

from raftyard.actors.ingress.domains import attempts as module
from raftyard.actors.ingress.domains.attempts import Attempts, Failures

AUTHORITY = "https://10.0.0.9/directory"
BEGIN_S, HOUR_S, DAY_S = 1_800_000_000, 3_600, 86_400
SAMPLE = (
    '{"authority":"https://10.0.0.9/directory","orders_s":[1800000000.0],"domains":{"a.example.com":'
    '{"count":1,"latest_s":[1800000005.0],"reason":"no DNS","refused_until_s":1800007200.0}}}'
)


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(module, "replace_file", Path.write_bytes)  # Thousands of syncs would take long.
    return tmp_path / "attempts.json"


def failing(file: Path, domains: list[str], times_s: range, *, restarts: bool = False) -> list[int]:
    """The times of all attempts, each of which fails."""
    attempts, made = Attempts(file, AUTHORITY), []
    for now_s in times_s:
        attempts = Attempts(file, AUTHORITY) if restarts else attempts
        while domain := attempts.next_of(domains, now_s):
            attempts.begin(domain, now_s)
            attempts.fail(domain, now_s, "no DNS")
            made.append(now_s)
    return made


def most_within(times_s: list[int], span_s: int) -> int:
    return max(sum(begin_s <= at_s < begin_s + span_s for at_s in times_s) for begin_s in times_s)


def test_the_pauses_begin_with_a_minute_and_grow_to_an_hour(file: Path) -> None:
    made = failing(file, ["a.example.com"], range(BEGIN_S, BEGIN_S + 3 * HOUR_S, 60))
    assert [(at_s - BEGIN_S) // 60 for at_s in made] == [0, 1, 6, 21, 51, 111, 171]


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
def test_a_domain_that_fails_for_half_a_year_ends_up_with_one_attempt_a_day(file: Path, restarts: bool) -> None:
    made = failing(file, ["a.example.com"], range(BEGIN_S, BEGIN_S + 180 * DAY_S, HOUR_S), restarts=restarts)
    assert len(made) < 300
    assert made[-1] - made[-2] == DAY_S


def test_a_server_that_keeps_restarting_fails_five_times_an_hour_at_most(file: Path) -> None:
    made = failing(file, ["a.example.com"], range(BEGIN_S, BEGIN_S + 3 * HOUR_S, 120), restarts=True)
    assert made[1] == BEGIN_S + 120, "a restart repeats the request at once"
    assert most_within(made, HOUR_S) == 5


@pytest.mark.slow
def test_many_failing_domains_stay_within_the_orders_of_an_account_and_leave_some_to_a_new_one(file: Path) -> None:
    domains = [f"shop-{number}.example.com" for number in range(200)]
    made = failing(file, domains, range(BEGIN_S, BEGIN_S + 7 * HOUR_S, 600))
    assert most_within(made, 3 * HOUR_S) <= 300 < len(made)
    assert Attempts(file, AUTHORITY).next_of([*domains, "new.example.com"], made[-1]) == "new.example.com"


def test_a_domain_that_is_added_again_is_tried_at_once(file: Path) -> None:
    attempts = Attempts(file, AUTHORITY)
    attempts.begin("a.example.com", BEGIN_S)
    assert attempts.next_of(["a.example.com"], BEGIN_S + 1) is None
    attempts.next_of([], BEGIN_S + 2)
    assert attempts.next_of(["a.example.com"], BEGIN_S + 3) == "a.example.com"


def test_a_stored_refusal_holds_after_a_restart_but_not_for_another_authority(file: Path) -> None:
    file.write_text(SAMPLE)
    attempts = Attempts(file, AUTHORITY)
    assert attempts.failures("a.example.com").reason == "no DNS"
    assert attempts.next_of(["a.example.com"], BEGIN_S + HOUR_S) is None
    assert attempts.next_of(["a.example.com"], BEGIN_S + 2 * HOUR_S) == "a.example.com"
    assert Attempts(file, "https://10.0.0.8/directory").failures("a.example.com") == Failures()
    file.write_text(SAMPLE[:50])
    assert Attempts(file, AUTHORITY).failures("a.example.com") == Failures()
