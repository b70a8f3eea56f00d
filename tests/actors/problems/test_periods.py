"""When problems begin and end, for the history."""

from raftyard.actors.problems.headline import health_of
from raftyard.actors.problems.kinds import problem
from raftyard.actors.problems.periods import ProblemPeriods


def test_a_problem_that_ends_right_after_it_was_recorded_has_lasted_until_then() -> None:
    periods, unwell = ProblemPeriods(), health_of([problem("cluster-backup-old", age="2 days")], None)
    periods.compare_problems(unwell, [], 0)
    [key], _ = periods.compare_problems(unwell, [], 5)

    assert periods.compare_problems(health_of([], None) | {"level": "ok"}, [key], 14) == ({}, [])
    assert periods.differing_since_s == {key: 14}
