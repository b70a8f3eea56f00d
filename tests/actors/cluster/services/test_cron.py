"""Cron services in a whole cluster: they run on time whoever leads, and on both clocks."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest
from checked_yard import CheckedYard

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.leader.services.cron_schedules import due_after, due_before, shown
from raftyard.actors.requests import ChangeService, DescribeService, RemoveService, RunService
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.system import Live, Virtual
from raftyard.actors.system.virtual import EPOCH_NS
from raftyard.actors.system.wall import ms_of

pytestmark = pytest.mark.release("long-tests")

CRON = {"mode": "cron", "schedule": "* * * * *", "simulate": {"run_s": 5}}


def put(yard: CheckedYard, name: str = "job", **spec: Any) -> dict[str, Any]:
    return dict(yard.ask(ChangeService(service=name, body=CRON | spec)))


def service(yard: CheckedYard, name: str = "job") -> dict[str, Any]:
    return dict(yard.ask(DescribeService(service=name)))


def minutes(yard: CheckedYard, kind: str = "cron-run") -> list[float]:
    """When runs were due, in minutes since the system started."""
    return [(event.data["due_ms"] - EPOCH_NS // 1_000_000) / 60_000 for event in yard.events(kind)]


def lose_all_leaders(yard: CheckedYard, for_s: float) -> None:
    """No majority for a time."""
    names = yard.names()
    yard.cut(*[(a, b) for a in names for b in names if a != b])
    yard.run(for_s)
    yard.heal()
    yard.until(lambda: len(yard.leading()) == 1)
    yard.run(2.0)


def test_a_run_begins_when_it_is_due_and_the_answer_says_when_that_is(yard: CheckedYard):
    made = put(yard, replicas=3, time_zone="Europe/Berlin")
    assert (made["replicas"], made["placed"], made["pending"]) == (0, 0, 0)
    yard.run(59)
    assert service(yard)["cron"] == {
        "next_run": "2026-01-01T01:01:00+01:00",
        "last_run": None,
        "runs": 0,
        "left_out": 0,
        "missed": 0,
    }
    yard.run(4)
    shown = service(yard)
    assert shown["cron"]["next_run"] == "2026-01-01T01:02:00+01:00"
    last = shown["cron"]["last_run"]
    assert (last["due"], last["completed"], last["is_over"]) == ("2026-01-01T01:01:00+01:00", 0, False)
    assert (shown["replicas"], shown["placed"]) == (3, 3)
    yard.run(10)
    shown = service(yard)
    assert (shown["cron"]["last_run"]["completed"], shown["cron"]["last_run"]["is_over"]) == (3, True)
    assert (shown["placed"], shown["pending"]) == (0, 0)
    yard.run(120)
    assert minutes(yard) == [1, 2, 3]
    yard.settle()


def test_between_runs_nothing_is_written(yard: CheckedYard):
    put(yard, schedule="*/10 * * * *")
    yard.run(5)
    before = yard.node(yard.leader()).raft.last_index
    yard.run(580)
    assert yard.node(yard.leader()).raft.last_index == before


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.campaign)])
def test_no_run_is_lost_or_doubled_while_leaders_come_and_go(seed: int):
    with CheckedYard(seed=seed) as yard:
        yard.settle()
        put(yard, replicas=2)
        for _ in range(6):
            old = yard.leader()
            # Just before, or while, it is due.
            yard.run((59.8 - yard.now) % 60)
            yard.cut(*yard.around(old))
            yard.run(3.0)
            yard.heal()
            yard.run(40.0)
        due = minutes(yard)
        assert due == [float(n) for n in range(1, len(due) + 1)] and len(due) >= 6
        yard.settle()


def test_missed_runs_within_the_window_are_made_up_for_by_a_single_run(yard: CheckedYard):
    put(yard)
    yard.run(62)
    lose_all_leaders(yard, 200)
    assert minutes(yard) == [1, 4]
    (missed,) = yard.events("cron-missed")
    assert missed.data["missed"] == 2
    assert service(yard)["cron"]["missed"] == 2


def test_runs_missed_before_the_window_are_not_made_up_for(yard: CheckedYard):
    put(yard, schedule="*/10 * * * *", window_s=60)
    yard.run(590)
    lose_all_leaders(yard, 120)
    assert (minutes(yard), service(yard)["cron"]["missed"]) == ([], 1)
    yard.run(500)
    assert minutes(yard) == [20]


def test_a_run_that_takes_longer_than_its_schedule_is_as_its_overlap_rule_says(yard: CheckedYard):
    for overlap in ("forbid", "allow", "replace"):
        put(yard, overlap, overlap=overlap, replicas=2, simulate={"run_s": 90})
    yard.run(130)
    shown = {name: service(yard, name) for name in ("forbid", "allow", "replace")}
    assert {name: one["placed"] for name, one in shown.items()} == {"forbid": 2, "allow": 4, "replace": 2}
    assert {name: one["cron"]["runs"] for name, one in shown.items()} == {"forbid": 1, "allow": 2, "replace": 2}
    assert shown["forbid"]["cron"]["left_out"] == 1
    yard.run(45)
    assert service(yard, "forbid")["cron"]["last_run"]["is_over"]
    yard.settle()


def test_a_cron_service_without_replicas_rests_and_does_not_make_up_for_missed_runs(yard: CheckedYard):
    put(yard, replicas=0)
    before = yard.node(yard.leader()).raft.last_index
    yard.run(300)
    assert yard.node(yard.leader()).raft.last_index == before
    assert service(yard)["cron"]["next_run"] is None
    yard.ask(ChangeService(service="job", body={"replicas": 1}, is_patch=True))
    yard.run(30)
    assert minutes(yard) == []
    yard.run(60)
    assert minutes(yard) == [6]


def test_removing_a_cron_service_stops_its_current_run(yard: CheckedYard):
    put(yard, replicas=2, simulate={})
    yard.run(65)
    assert sum(yard.placed("job").values()) == 2
    yard.ask(RemoveService(service="job"))
    yard.run(120)
    assert minutes(yard) == [1] and not any(yard.running().values())
    yard.settle()


def test_all_cron_services_that_are_due_at_once_run(yard: CheckedYard):
    for n in range(120):
        put(yard, f"job-{n}", simulate={"run_s": 1})
    yard.run(62 - yard.now % 60 + 5)
    assert len({event.data["service"] for event in yard.events("cron-run")}) == 120


def test_a_schedule_or_a_time_zone_that_is_none_is_refused(yard: CheckedYard):
    for wrong, path in (({"schedule": "61 * * * *"}, "$.schedule"), ({"time_zone": "Mars"}, "$.time_zone")):
        with pytest.raises(InvalidRequest) as caught:
            put(yard, **wrong)
        assert caught.value.path == path


@pytest.fixture(params=["virtual", "live"])
def clocked(request: pytest.FixtureRequest) -> Iterator[CheckedYard]:
    system = Virtual(seed=1, raise_crashes=True) if request.param == "virtual" else Live(seed=1)
    with CheckedYard(system, checked=request.param == "virtual") as yard:
        yard.begin()
        yield yard


def test_a_cron_service_can_run_every_second_on_both_clocks(clocked: CheckedYard):
    put(clocked, schedule="* * * * * *", simulate={"run_s": 0.1})
    clocked.until(lambda: len(clocked.events("cron-run")) >= 3)
    due = [event.data["due_ms"] for event in clocked.events("cron-run")]
    assert due == sorted(set(due)) and not any(at % 1_000 for at in due)
    clocked.until(lambda: service(clocked)["completed"] == 1)


def test_a_clock_that_was_a_month_ahead_for_a_moment_stops_nothing(yard: CheckedYard):
    put(yard)
    yard.run(130)
    month_ns = 30 * 86_400 * 10**9
    yard.system._epoch_ns += month_ns
    yard.run(3)
    yard.system._epoch_ns -= month_ns
    yard.run(200)
    assert [event.data["service"] for event in yard.events("cron-reset")] == ["job"]
    assert minutes(yard)[-3:] == [3, 4, 5]
    yard.settle()


@pytest.mark.parametrize("schedule", ["30 2 * * *", "0 30 2 * * *"])
def test_a_time_of_day_follows_the_changes_of_the_clocks_with_and_without_seconds(schedule: str):
    spec = ServiceSpec(mode="cron", schedule=schedule, time_zone="Europe/Berlin")

    def due_after_noon_of(*day: int) -> list[str]:
        due, found = ms_of(datetime(*day, 12, tzinfo=UTC)), []
        for _ in range(2):
            due = due_after(spec, due)
            assert due_before(spec, due) == due
            found.append(shown(due, spec.time_zone))
        return found

    assert due_after_noon_of(2026, 3, 28) == ["2026-03-29T03:00:00+02:00", "2026-03-30T02:30:00+02:00"]
    assert due_after_noon_of(2026, 10, 24) == ["2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"]


def test_a_run_by_hand_has_its_own_age_in_an_idle_cluster(yard: CheckedYard):
    put(yard, schedule="0 0 29 2 *")
    yard.run(600)

    yard.ask(RunService(service="job"))
    yard.run(3)

    assert service(yard)["cron"]["last_run"]["age_s"] == pytest.approx(3, abs=0.1)
