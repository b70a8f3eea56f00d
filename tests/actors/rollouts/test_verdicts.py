"""Whether a change of a service has succeeded, and how its progress is told, from the facts of a current leader."""

import pytest
from problem_examples import EXAMPLES
from rollout_facts import FAILURE, rollout_facts, service_view

from raftyard.actors.rollouts.verdicts import Rollout

ALL_RUNNING = ("RUNNING",) * 3
ONCE = {"restart": {"condition": "none"}}


def verdict_on(facts, *problems, max_monitor_s=None):
    """The progress of a service, and whether its change has succeeded."""
    [verdict] = Rollout(0).judge({facts["service"]["name"]: facts}, problems, 0, max_monitor_s)["services"]
    return verdict["progress"], verdict["state"] == "succeeded"


@pytest.mark.parametrize(
    ("fields", "states", "text", "is_done"),
    [
        ({}, ALL_RUNNING, "3 of 3 running", True),
        ({}, ("RUNNING", "STARTING", "PREPARING"), "1 of 3 running; 2 starting", False),
        ({"image_check": {"state": "checking", "is_local": True}}, ALL_RUNNING, "3 of 3 running", False),
        (
            {"update": {"state": "updating"}, "pull_problem": "denied"},
            ALL_RUNNING,
            "3 of 3 running; the new image cannot be pulled, trying again",
            False,
        ),
        ({"pull": {"percent": 40.2}}, ("PREPARING",), "0 of 3 running; 1 pulling 40 %", False),
        ({"pull": {"percent": 40.2}}, ("RUNNING",), "1 of 3 running; pulling 40 %", False),
        ({"reason": "no room"}, ("RUNNING",), "1 of 3 running; no room", False),
        ({"update": {"state": "updating", "waiting": "a job"}}, ALL_RUNNING, "3 of 3 running; a job", False),
        ({"update": {"state": "updating"}}, ALL_RUNNING, "3 of 3 running", False),
        ({"update": {"state": "updating"}}, ("RUNNING",) * 4, "3 of 3 running", False),
        ({"update": {"state": "completed"}}, ALL_RUNNING, "3 of 3 running", True),
        (
            {"image_check": {"state": "checking"}},
            ALL_RUNNING,
            "3 of 3 running; looking for a newer image",
            False,
        ),
        ({"completed": 3}, (), "completed", True),
        ({"mode": "replicated-job", "completed": 1}, ("RUNNING",), "1 of 3 completed", False),
        ({"mode": "replicated-job", "completed": 3}, (), "completed", True),
        ({"mode": "cron"}, (), "runs on schedule", True),
        ({"given_up": 3, "history": [FAILURE], "spec": ONCE}, (), "exited (3)", True),
        ({"given_up": 1, "history": [FAILURE], "spec": ONCE}, ("RUNNING",) * 2, "2 of 3 running; 1 exited (3)", True),
        ({"reason": "its health check does not work"}, ALL_RUNNING,
         "3 of 3 running; its health check does not work", True),
    ],
)  # fmt: skip
def test_a_service_is_told_by_what_its_replicas_do(fields, states, text, is_done):
    assert verdict_on(rollout_facts(service_view(**fields), *states)) == (text, is_done)


def test_a_replica_that_has_just_started_does_not_count_as_ready():
    assert not verdict_on(rollout_facts(service_view(), *ALL_RUNNING, stable_s=0.2))[1]


def test_a_service_is_watched_for_as_long_as_its_updates_are():
    patient = service_view(spec={"update": {"monitor_s": 30.0}})
    assert verdict_on(rollout_facts(service_view(), *ALL_RUNNING, stable_s=6.0))[1]
    assert not verdict_on(rollout_facts(patient, *ALL_RUNNING, stable_s=6.0))[1]


def test_replicas_that_run_are_waited_for_until_they_listen():
    pending = EXAMPLES["web is not listening on port 80 yet."]

    verdict = verdict_on(rollout_facts(service_view(name="web"), *ALL_RUNNING), pending)

    assert verdict == ("3 of 3 running; not listening yet", False)


@pytest.mark.parametrize(
    ("fields", "stable_s", "is_done"),
    [
        ({}, 0.1, False),
        ({}, 0.6, True),
        ({"spec": {"healthcheck": {"http": "/"}}}, 0.1, True),
        ({"history": [FAILURE]}, 0.6, False),
    ],
)
def test_monitoring_can_be_shortened_unless_a_replica_has_crashed(fields, stable_s, is_done):
    facts = rollout_facts(service_view(**fields), *ALL_RUNNING, stable_s=stable_s)
    assert verdict_on(facts, max_monitor_s=0.5)[1] == is_done
