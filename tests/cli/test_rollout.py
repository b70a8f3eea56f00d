"""`stack deploy --wait`: its progress messages, and when it ends. The server here is too old to decide that, so the
client applies the same rules. tests/page/test_rollout_verdicts.py has a current server."""

import click
import pytest
from problem_examples import EXAMPLES

from raftyard.actors import NoLeader
from raftyard.actors.problems.kinds import problem
from raftyard.api.calling.http_client import UnknownPath
from raftyard.api.calling.rollouts import RolloutReader
from raftyard.cli.output import rollout
from raftyard.cli.output.rollout import follow


def service(**fields):
    return {
        "name": "shop_web",
        "version": 2,
        "mode": "replicated",
        "replicas": 3,
        "placed": 0,
        "completed": 0,
        "given_up": 0,
    } | fields


def tasks(*states, age_s=60.0):
    return [{"state": state, "desired": "RUNNING", "age_s": age_s} for state in states]


def verdict_on(shown, replicas, *problems, max_monitor_s=None):
    """The progress of a service with these replicas, and whether it has succeeded."""
    answers = Answers(problems=problems, **shown | {"placed": len(replicas)})
    answers.all = lambda _: {"results": replicas}
    [verdict] = RolloutReader(answers, [shown]).read(max_monitor_s)["services"]
    return verdict["progress"], verdict["state"] == "succeeded"


def test_the_time_of_a_canary_is_printed_once_without_a_terminal(capsys):
    screen = rollout.Screen()
    for left_s in (4.9, 3.2):
        screen.show((rollout._standing_of("web", {"progress": "monitoring the new replica", "canary_s": left_s}),))
    assert capsys.readouterr().out == "web  monitoring the new replica (5 s left)\n"


ONCE = {"restart": {"condition": "none"}}
FAILURE = {"version": 2, "state": "FAILED", "exit_code": 3, "reason": "no database", "age_s": 60.0}


@pytest.mark.parametrize(
    ("fields", "states", "text", "is_done"),
    [
        ({}, ("RUNNING",) * 3, "3 of 3 running", True),
        ({}, ("RUNNING", "STARTING", "PREPARING"), "1 of 3 running; 2 starting", False),
        ({"image_check": {"state": "checking", "is_local": True}}, ("RUNNING",) * 3, "3 of 3 running", False),
        (
            {"update": {"state": "updating"}, "pull_problem": "denied"},
            ("RUNNING",) * 3,
            "3 of 3 running; the new image cannot be pulled, trying again",
            False,
        ),
        ({"pull": {"percent": 40.2}}, ("PREPARING",), "0 of 3 running; 1 pulling 40 %", False),
        ({"pull": {"percent": 40.2}}, ("RUNNING",), "1 of 3 running; pulling 40 %", False),
        ({"reason": "no room"}, ("RUNNING",), "1 of 3 running; no room", False),
        ({"reason": "restarting; next attempt in 0.3 s; often"}, (), "0 of 3 running; restarting; often", False),
        ({"reason": "1 is not running, for up to 12 s"}, (), "0 of 3 running; 1 is not running", False),
        ({"update": {"state": "updating", "waiting": "a job"}}, ("RUNNING",) * 3, "3 of 3 running; a job", False),
        ({"update": {"state": "updating", "waiting": "1 late after 12 s"}}, (), "0 of 3 running; 1 late", False),
        ({"update": {"state": "updating"}}, ("RUNNING",) * 3, "3 of 3 running", False),
        ({"update": {"state": "updating"}}, ("RUNNING",) * 4, "3 of 3 running", False),
        ({"update": {"state": "completed"}}, ("RUNNING",) * 3, "3 of 3 running", True),
        (
            {"image_check": {"state": "checking"}},
            ("RUNNING",) * 3,
            "3 of 3 running; looking for a newer image",
            False,
        ),
        ({"completed": 3}, (), "completed", True),
        ({"mode": "replicated-job", "completed": 1}, ("RUNNING",), "1 of 3 completed", False),
        ({"mode": "replicated-job", "completed": 3}, (), "completed", True),
        ({"mode": "cron"}, (), "runs on schedule", True),
        ({"given_up": 3, "history": [FAILURE], "spec": ONCE}, (), "exited (3)", True),
        ({"given_up": 1, "history": [FAILURE], "spec": ONCE}, ("RUNNING",) * 2, "2 of 3 running; 1 exited (3)", True),
        ({"reason": "its health check does not work"}, ("RUNNING",) * 3,
         "3 of 3 running; its health check does not work", True),
    ],
)  # fmt: skip
def test_a_service_is_told_by_what_its_replicas_do(fields, states, text, is_done):
    assert verdict_on(service(**fields), tasks(*states)) == (text, is_done)


def test_a_replica_that_has_just_started_does_not_count_as_ready():
    assert not verdict_on(service(), tasks(*("RUNNING",) * 3, age_s=0.2))[1]


def test_a_service_is_watched_for_as_long_as_its_updates_are():
    patient = service(spec={"update": {"monitor_s": 30.0}})
    assert verdict_on(service(), tasks("RUNNING", "RUNNING", "RUNNING", age_s=6.0))[1]
    assert not verdict_on(patient, tasks("RUNNING", "RUNNING", "RUNNING", age_s=6.0))[1]


class Answers:
    """A program whose one service runs after so many questions; before that it may not answer."""

    def __init__(self, *counts, errors=0, problems=(), **fields):
        self.counts = list(counts)
        self.problems = problems
        self.errors = errors
        self.service = service(**fields)
        self.cluster = "0"

    def ask_server(self, method, path, body):
        raise UnknownPath("no such route")

    def all(self, path):
        return self.ask("GET", path)

    def ask(self, method, path, body=None, **query):
        if self.errors:
            self.errors -= 1
            raise NoLeader("no leader yet")
        if path == "health":
            return {"problems": list(self.problems)}
        if path.endswith("/tasks"):
            running = self.counts.pop(0) if len(self.counts) > 1 else self.counts[0]
            return {"results": tasks(*("RUNNING",) * running)}
        return self.service


DEPLOYED = {"name": "shop", "services": [service()]}


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    """Time passes only while it waits."""
    now = [0.0]
    monkeypatch.setattr(rollout.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(rollout.time, "sleep", lambda seconds: now.__setitem__(0, now[0] + seconds))


def test_every_change_is_one_line_and_the_end_is_0(capsys):
    assert follow(Answers(0, 1, 1, 1, 3, errors=2), DEPLOYED, 60) == 0
    assert capsys.readouterr().out.splitlines() == [
        "web  0 of 3 running",
        "web  1 of 3 running",
        "web  3 of 3 running",
    ]


def test_services_that_are_not_ready_in_time_are_named_and_the_exit_code_is_5(capsys):
    assert follow(Answers(1), DEPLOYED, 2) == 5
    assert "not ready after 2 s: web; the deployment continues" in capsys.readouterr().err


def test_ctrl_c_ends_with_130_and_says_that_the_deployment_continues(monkeypatch, capsys):
    def interrupt(_seconds):
        raise KeyboardInterrupt

    monkeypatch.setattr(rollout.time, "sleep", interrupt)
    with pytest.raises(click.exceptions.Exit) as ended:
        follow(Answers(1), DEPLOYED, 60)
    assert ended.value.exit_code == 130
    assert "the deployment continues" in capsys.readouterr().err


def test_a_program_that_never_answers_is_told_as_such():
    with pytest.raises(NoLeader, match="no leader yet"):
        follow(Answers(1, errors=1_000), DEPLOYED, 2)


@pytest.mark.parametrize(("version", "code"), [(2, 0), (3, 1)])
def test_a_rollback_is_a_failure_only_if_it_is_newer_than_the_deployment(version, code):
    rolled_back = problem("rolled-back", service="shop_web", reason="2 of 3 replicas failed.")
    answers = Answers(3, version=version, update={"state": "rollback_completed"}, problems=[rolled_back])
    assert follow(answers, DEPLOYED, 60) == code


@pytest.mark.parametrize("questions", range(10))
def test_a_rollback_at_any_moment_is_a_failure(questions):
    class RolledBack(Answers):
        """The update fails and is rolled back after so many questions."""

        asked = 0

        def ask(self, method, path, body=None, **query):
            if self.asked == questions:
                self.problems = [problem("rolled-back", service="shop_web", reason="2 of 3 replicas failed.")]
                self.service = service(version=3, update={"state": "rollback_completed"})
            self.asked += 1
            return super().ask(method, path, body, **query)

    assert follow(RolledBack(3, update={"state": "updating"}), DEPLOYED, 60) == 1


def test_an_earlier_rollback_is_waited_for():
    assert follow(Answers(3, update={"state": "rollback_started", "message": "2 failed"}), DEPLOYED, 2) == 5


def test_a_problem_that_passes_in_time_is_no_failure():
    crowded = problem("no-room", service="shop_web", replicas="1 replica of shop_web")
    answers = Answers(3, problems=[crowded])
    rollout.time.sleep = pass_after(answers, 5.0, rollout.time.sleep)

    assert follow(answers, DEPLOYED, 60) == 0


def pass_after(answers, seconds, sleep):
    """The problems of a program are gone after this time."""
    end = rollout.time.monotonic() + seconds

    def later(pause):
        sleep(pause)
        if rollout.time.monotonic() >= end:
            answers.problems = ()

    return later


def test_a_problem_that_remains_is_the_reason_of_the_failure(capsys):
    crowded = problem("no-room", service="shop_web", replicas="1 replica of shop_web", reason="It is full.")

    assert follow(Answers(2, problems=[crowded]), DEPLOYED, 60) == 1
    assert crowded["sentence"] in capsys.readouterr().err
    assert 10 <= rollout.time.monotonic() < 11


@pytest.mark.parametrize("sentence", EXAMPLES)
def test_every_problem_is_reported_in_the_words_of_the_status(sentence, capsys):
    found = EXAMPLES[sentence]
    name = found.get("service", "shop_web")
    states = {"update-failed": "paused", "rollback-failed": "rollback_paused", "rolled-back": "rollback_completed"}
    update = {"state": states.get(found["kind"], "completed")}
    answers = Answers(3, problems=[found], name=name, version=3, update=update)

    code = rollout.follow_services(answers, [service(name=name)], 900)

    assert code == ({"service", "fails_after_s"} <= found.keys())
    assert (sentence in capsys.readouterr().err) == (found["severity"] != "notice" or code == 1)


def test_what_happened_before_the_deployment_is_no_failure_of_it():
    refused = problem("not-allowed", service="shop_web", problem="it is not allowed", age_s=60.0)

    assert follow(Answers(2, problems=[refused]), DEPLOYED, 20) == 5
    assert follow(Answers(3, problems=[refused]), DEPLOYED, 20) == 0


def test_replicas_that_run_are_waited_for_until_they_listen():
    pending = EXAMPLES["web is not listening on port 80 yet."]

    verdict = verdict_on(service(name="web"), tasks("RUNNING") * 3, pending)

    assert verdict == ("3 of 3 running; not listening yet", False)


def test_an_update_does_not_fail_because_the_replicas_that_it_replaces_do_not_listen():
    closed = EXAMPLES["Nothing listens on port 81 of web."] | {"service": "shop_web"}

    assert follow(Answers(3, update={"state": "updating"}, problems=[closed]), DEPLOYED, 900) == 5


@pytest.mark.parametrize(
    ("fields", "age_s", "is_done"),
    [
        ({}, 0.1, False),
        ({}, 0.6, True),
        ({"spec": {"healthcheck": {"http": "/"}}}, 0.1, True),
        ({"history": [FAILURE]}, 0.6, False),
    ],
)
def test_monitoring_can_be_shortened_unless_a_replica_has_crashed(fields, age_s, is_done):
    assert verdict_on(service(**fields), tasks("RUNNING", age_s=age_s) * 3, max_monitor_s=0.5)[1] == is_done
