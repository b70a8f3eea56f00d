"""For a server without verdicts, the client gathers the facts itself, and applies the same rules."""

import pytest
from rollout_facts import FAILURE, service_view

from raftyard.actors.problems.kinds import problem
from raftyard.api.calling.http_client import UnknownPath
from raftyard.api.calling.rollouts import RolloutReader

ROLLED_BACK = problem("rolled-back", service="shop_web", reason="2 of 3 replicas failed.")


class OlderServer:
    """Has one service with tasks in these states, of this age. Without `problems`, it lacks that route, too."""

    cluster = "0"

    def __init__(self, *states, age_s=60.0, problems=None, **fields):
        self.tasks = [{"state": state, "desired": "RUNNING", "age_s": age_s} for state in states]
        self.service, self.problems = service_view(placed=len(states), **fields), problems

    def ask_server(self, method, path, body):
        raise UnknownPath("no such route")

    def all(self, path):
        return self.ask("GET", path)

    def ask(self, method, path):
        if path == "health":
            return self.ask_server(method, path, None) if self.problems is None else {"problems": self.problems}
        return {"results": self.tasks} if path.endswith("/tasks") else self.service


def read_verdict(server, max_monitor_s=None):
    [verdict] = RolloutReader(server, [{"name": "shop_web", "version": 2}]).read(max_monitor_s)["services"]
    return verdict


@pytest.mark.parametrize(
    ("fields", "states", "progress"),
    [
        ({}, ("RUNNING", "STARTING", "PREPARING"), "1 of 3 running; 2 starting"),
        ({"pull": {"percent": 40.2}}, ("PREPARING",), "0 of 3 running; 1 pulling 40 %"),
        ({"reason": "restarting; next attempt in 0.3 s; often"}, (), "0 of 3 running; restarting; often"),
        ({"reason": "1 is not running, for up to 12 s"}, (), "0 of 3 running; 1 is not running"),
        ({"update": {"state": "updating", "waiting": "1 late after 12 s"}}, (), "0 of 3 running; 1 late"),
    ],
)
def test_the_progress_follows_from_the_tasks_and_has_no_times(fields, states, progress):
    verdict = read_verdict(OlderServer(*states, **fields))
    assert (verdict["progress"], verdict["state"]) == (progress, "in-progress")


@pytest.mark.parametrize(
    ("fields", "age_s", "state"),
    [({}, 0.1, "in-progress"), ({}, 0.6, "succeeded"), ({"history": [FAILURE]}, 0.6, "in-progress")],
)
def test_replicas_are_monitored_by_their_age_and_their_history(fields, age_s, state):
    assert read_verdict(OlderServer(*["RUNNING"] * 3, age_s=age_s, **fields), 0.5)["state"] == state


@pytest.mark.parametrize(("version", "state"), [(2, "succeeded"), (3, "failed")])
def test_a_rollback_is_a_failure_only_if_it_is_newer_than_the_deployment(version, state):
    update = {"state": "rollback_completed"}
    server = OlderServer(*["RUNNING"] * 3, version=version, update=update, problems=[ROLLED_BACK])
    assert read_verdict(server)["state"] == state


@pytest.mark.parametrize("questions", range(10))
def test_a_rollback_at_any_moment_is_a_failure(questions):
    class RolledBack(OlderServer):
        """The update fails and is rolled back after so many questions."""

        asked = 0

        def ask(self, method, path):
            if self.asked == questions:
                self.problems = [ROLLED_BACK]
                self.service = service_view(placed=3, version=3, update={"state": "rollback_completed"})
            self.asked += 1
            return super().ask(method, path)

    server = RolledBack(*["RUNNING"] * 3, update={"state": "updating"}, problems=[])
    states = [read_verdict(server)["state"] for _ in range(5)]

    assert "succeeded" not in states and states[-1] == "failed"
