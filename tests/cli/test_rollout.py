"""`stack deploy --wait`: its progress messages, and when it ends. tests/actors/rollouts/test_verdicts.py has the rules
for a single verdict, and tests/page/test_rollout_verdicts.py a whole server."""

import click
import pytest
from problem_examples import EXAMPLES
from rollout_facts import rollout_facts, service_view

from raftyard.actors import NoLeader
from raftyard.actors.problems.kinds import problem
from raftyard.actors.rollouts.verdicts import Rollout
from raftyard.cli.output import rollout
from raftyard.cli.output.rollout import follow


def test_the_time_of_a_canary_is_printed_once_without_a_terminal(capsys):
    screen = rollout.Screen()
    for left_s in (4.9, 3.2):
        screen.show((rollout._standing_of("web", {"progress": "monitoring the new replica", "canary_s": left_s}),))
    assert capsys.readouterr().out == "web  monitoring the new replica (5 s left)\n"


class Answers:
    """Gives verdicts like a current server. Each question finds the next of `counts` replicas running, after so many
    `errors`. It has no other route, so a client that falls back fails."""

    cluster = "0"

    def __init__(self, *counts, errors=0, problems=(), fate="current", **fields):
        self.counts, self.errors, self.problems, self.fate = list(counts), errors, problems, fate
        self.service = service_view(**fields)
        self.rollout = Rollout(rollout.time.monotonic())

    def ask_server(self, method, path, body):
        assert (method, path) == ("POST", "clusters/0/rollout")
        if self.errors:
            self.errors -= 1
            raise NoLeader("no leader yet")
        running = self.counts.pop(0) if len(self.counts) > 1 else self.counts[0]
        facts = {self.service["name"]: rollout_facts(self.service, *["RUNNING"] * running, fate=self.fate)}
        return self.rollout.judge(facts, self.problems, rollout.time.monotonic(), body["max_monitor_s"])

    def ask(self, method, path):
        assert (method, path) == ("GET", "services/shop_web/replicas")
        late = {"name": "shop_web.2", "state": "starting", "status": "starting for 2 s", "reason": "404 Not Found"}
        return {"results": [{"name": "shop_web.1", "state": "running", "status": "up 2 s"}, late]}


DEPLOYED = {"name": "shop", "services": [service_view()]}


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
    assert capsys.readouterr().err.splitlines() == [
        "raftyard: not ready after 2 s: web; the deployment continues",
        "  shop_web.2  starting for 2 s",
        "    404 Not Found",
        "Logs: raftyard logs shop_web",
    ]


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


@pytest.mark.parametrize(("fate", "code"), [("current", 0), ("rolled-back", 1)])
def test_a_rollback_is_a_failure_only_if_it_has_undone_the_deployment(fate, code):
    rolled_back = problem("rolled-back", service="shop_web", reason="2 of 3 replicas failed.")
    answers = Answers(3, fate=fate, update={"state": "rollback_completed"}, problems=[rolled_back])
    assert follow(answers, DEPLOYED, 60) == code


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
    fate = "rolled-back" if update["state"].startswith("rollback") else "current"
    answers = Answers(3, problems=[found], name=name, fate=fate, update=update)

    code = rollout.follow_services(answers, [service_view(name=name)], 900)

    assert code == ({"service", "fails_after_s"} <= found.keys())
    is_shown = found["severity"] != "notice" or found["kind"] == "out-of-memory"
    assert (sentence in capsys.readouterr().err) == (is_shown or code == 1)


def test_what_happened_before_the_deployment_is_no_failure_of_it():
    refused = problem("not-allowed", service="shop_web", problem="it is not allowed", age_s=60.0)

    assert follow(Answers(2, problems=[refused]), DEPLOYED, 20) == 5
    assert follow(Answers(3, problems=[refused]), DEPLOYED, 20) == 0


@pytest.mark.slow
def test_an_update_does_not_fail_because_the_replicas_that_it_replaces_do_not_listen():
    closed = EXAMPLES["Nothing listens on port 81 of web."] | {"service": "shop_web"}

    assert follow(Answers(3, update={"state": "updating"}, problems=[closed]), DEPLOYED, 900) == 5
