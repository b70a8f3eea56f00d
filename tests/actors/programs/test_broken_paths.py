"""Which answers make a path count as broken."""

import pytest

from raftyard.actors.programs.proxy.broken_paths import MAX_KNOWN_PATHS, BrokenPath, BrokenPaths

OLD, NEW = frozenset([(7, 1)]), frozenset([(7, 2)])
CHECKOUT = 1


def answer(paths: BrokenPaths, status: int, times_s: range, took_s: float = 0.01, path: int = CHECKOUT) -> None:
    for at_s in times_s:
        paths.record(path, b"%d" % status, took_s, NEW, at_s)


def after_success(status: bytes = b"200") -> BrokenPaths:
    paths = BrokenPaths()
    paths.record(CHECKOUT, status, 0.01, OLD, 0)
    return paths


@pytest.mark.parametrize("success", [b"200", b"303"])
@pytest.mark.parametrize(("status", "took_s"), [(500, 0.01), (502, 0.01), (500, 30.0)])
def test_a_path_that_has_succeeded_and_now_only_fails_is_broken(success: bytes, status: int, took_s: float) -> None:
    paths = after_success(success)
    answer(paths, status, range(10, 60, 10), took_s)
    assert paths.list_broken(NEW, 60) == [BrokenPath(errors=5, working_template=1, failing_template=2)]


def test_it_stays_broken_for_days_even_with_few_visitors() -> None:
    paths = after_success()
    answer(paths, 500, range(0, 200_000, 600))
    assert paths.list_broken(NEW, 202_000)


@pytest.mark.parametrize("status", [200, 404])
def test_any_other_answer_ends_that(status: int) -> None:
    paths = after_success()
    answer(paths, 500, range(60))
    answer(paths, status, range(60, 61))
    answer(paths, 500, range(61, 63))
    assert not paths.list_broken(NEW, 63)


def test_without_visitors_or_its_version_it_is_in_doubt_until_the_next_error() -> None:
    paths = after_success()
    answer(paths, 500, range(60))
    assert not paths.list_broken(OLD, 60)
    assert not paths.list_broken(NEW, 125)
    answer(paths, 500, range(125, 126))
    assert paths.list_broken(NEW, 125)


@pytest.mark.parametrize(
    ("before", "status", "times_s", "took_s"),
    [
        pytest.param(b"404", 500, range(60), 0.01, id="a scanner's path has never succeeded"),
        pytest.param(b"200", 500, range(20), 0.01, id="a burst"),
        pytest.param(b"200", 500, range(0, 60, 15), 0.01, id="a few errors"),
        pytest.param(b"200", 504, range(60), 25.0, id="long polls time out"),
    ],
)
def test_other_errors_raise_no_alarm(before: bytes, status: int, times_s: range, took_s: float) -> None:
    paths = after_success(before)
    answer(paths, status, times_s, took_s)
    assert not paths.list_broken(NEW, 60)


def test_it_stays_broken_while_a_crawler_visits_more_paths_than_are_remembered() -> None:
    paths = after_success()
    answer(paths, 500, range(60))
    for other in range(2, 2 * MAX_KNOWN_PATHS + 3):
        answer(paths, 200, range(60, 61), path=other)
    answer(paths, 500, range(61, 62))
    assert paths.list_broken(NEW, 62) == [BrokenPath(61, 1, 2)]


def test_any_number_of_other_paths_neither_hides_a_broken_one_nor_adds_to_it() -> None:
    paths = after_success()
    for second in range(40):
        answer(paths, 500, range(second, second + 1))
        for number in range(MAX_KNOWN_PATHS // 20):
            other = 1_000 * (second + 1) + number
            answer(paths, 200, range(second, second + 1), path=other)
            answer(paths, 500, range(second, second + 1), path=-other)
    assert paths.list_broken(NEW, 40) == [BrokenPath(40, 1, 2)]


HOME, ABOUT, LOGO = 2, 3, 4


def visit(paths: BrokenPaths, times_s: range, statuses: dict[int, int]) -> None:
    for at_s in times_s:
        for path, status in statuses.items():
            answer(paths, status, range(at_s, at_s + 1), path=path)


def working_site() -> BrokenPaths:
    paths = BrokenPaths()
    visit(paths, range(1), dict.fromkeys([CHECKOUT, HOME, ABOUT, LOGO], 200))
    return paths


@pytest.mark.parametrize(
    "outage",
    [
        pytest.param([(range(1, 60), {HOME: 500, ABOUT: 500})], id="all pages fail"),
        pytest.param([(range(1, 60), {HOME: 500, ABOUT: 500, LOGO: 200})], id="static files work"),
        pytest.param([(range(1, 60), {ABOUT: 500}), (range(60, 61), {HOME: 500})], id="one late visit"),
        pytest.param([(range(1, 9), {ABOUT: 500, HOME: 200}), (range(9, 60), {ABOUT: 500, HOME: 500})], id="gradual"),
        pytest.param([(range(1, 60), {ABOUT: 500, CHECKOUT: 500})], id="the next path had no visit"),
    ],
)
def test_the_end_of_an_outage_leaves_no_alarm(outage: list[tuple[range, dict[int, int]]]) -> None:
    paths = working_site()
    for times_s, statuses in outage:
        visit(paths, times_s, statuses)
    assert paths.list_broken(NEW, 61)
    visit(paths, range(61, 62), {HOME: 200})
    assert not paths.list_broken(NEW, 62)


def test_a_path_that_stays_broken_after_an_outage_is_reported_again() -> None:
    paths = working_site()
    visit(paths, range(1, 60), {HOME: 500, CHECKOUT: 500})
    for other in range(10, 2 * MAX_KNOWN_PATHS + 11):
        answer(paths, 200, range(60, 61), path=other)
        answer(paths, 500, range(60, 61))
    visit(paths, range(60, 100), {HOME: 200, CHECKOUT: 500})
    assert len(paths.list_broken(NEW, 100)) == 1


def test_a_path_that_was_broken_before_an_outage_stays_reported() -> None:
    paths = working_site()
    visit(paths, range(1, 60), {HOME: 200, CHECKOUT: 500})
    visit(paths, range(60, 120), {HOME: 500, ABOUT: 500, CHECKOUT: 500})
    visit(paths, range(120, 121), {HOME: 200})
    assert [path.errors for path in paths.list_broken(NEW, 121)] == [119]


def test_the_occasional_errors_of_another_path_do_not_hide_a_broken_one() -> None:
    paths = working_site()
    for at_s in range(1, 60, 3):
        visit(paths, range(at_s, at_s + 1), {HOME: 500, CHECKOUT: 500})
        visit(paths, range(at_s + 1, at_s + 3), {HOME: 200, CHECKOUT: 500})
    assert paths.list_broken(NEW, 60)


def test_two_broken_paths_are_reported_while_others_work() -> None:
    paths = working_site()
    visit(paths, range(1, 60), {ABOUT: 500, CHECKOUT: 500, HOME: 200})
    assert len(paths.list_broken(NEW, 60)) == 2
