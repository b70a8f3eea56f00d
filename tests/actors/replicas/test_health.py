"""When the replicas of an engine are checked."""

from raftyard.actors.replicas.engine.health import HealthChecks
from raftyard.actors.state.specs.containers import Healthcheck

S = 1_000_000_000
CHECK = Healthcheck(tcp=80, interval_s=10, retries=2)


def ids(checks: HealthChecks, now_s: float, room: int = 9) -> list[str]:
    return [id for id, _ in checks.due(round(now_s * S), room)]


def test_the_most_overdue_check_is_first_and_each_waits_for_its_answer() -> None:
    checks = HealthChecks()
    checks.watch([("a", CHECK)], 1 * S)
    checks.watch([("a", CHECK), ("b", CHECK), ("c", None)], 0)
    assert ids(checks, 2, room=1) == ["b"]
    assert ids(checks, 2) == ["a"]
    assert ids(checks, 99) == []
    assert checks.next_ns() is None
    assert checks.answered("a", "", 3 * S)
    assert ids(checks, 13.1) == ["a"]


def test_a_replica_that_is_gone_is_not_checked_any_more_and_one_that_is_back_is_checked_anew() -> None:
    checks = HealthChecks()
    checks.watch([("a", CHECK), ("b", CHECK)], 0)
    checks.watch([("b", CHECK)], 0)
    assert ids(checks, 1) == ["b"]
    checks.watch([("a", CHECK)], 1 * S)
    assert not checks.answered("b", "", 1 * S)
    assert ids(checks, 2) == ["a"]
    assert ids(checks, 2) == []


def test_a_replica_is_unhealthy_after_as_many_failures_in_a_row_as_its_check_allows() -> None:
    checks = HealthChecks()
    checks.watch([("a", CHECK)], 0)
    checks.answered("a", "", 0)
    assert checks.is_healthy("a")
    assert not checks.answered("a", "refused", 20 * S)
    assert checks.answered("a", "refused", 30 * S)
    assert (checks.is_healthy("a"), checks.problem("a")) == (False, "refused")
