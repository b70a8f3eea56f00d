"""What `Client` raises when a change fails, and who may ask about a change."""

import re
from contextlib import nullcontext
from pathlib import Path

import pytest
from served_simulation import served_simulation

from raftyard.actors import InvalidRequest, RolloutFailed, TimedOut
from raftyard.actors.messages import Author
from raftyard.actors.requests import DescribeRollout
from raftyard.actors.rollouts.waiting import versions_in

pytestmark = pytest.mark.slow


@pytest.fixture
def served():
    with served_simulation() as served:
        yield served


@pytest.mark.release("long-tests")
@pytest.mark.parametrize(("action", "rollback_s"), [("rollback", 1), ("rollback", 600), ("pause", 1)])
def test_the_release_in_the_manual_rolls_back_exactly_once(served, action, rollback_s):
    manual = (Path(__file__).parents[2] / "docs/embedding.md").read_text(encoding="utf-8")
    example = {"Client": lambda *_, **__: served.client, "TimedOut": TimedOut, "RolloutFailed": RolloutFailed}
    exec(re.search(r"def release\([^`]*", manual)[0], example)
    policies = {"update": {"failure_action": action}, "rollback": {"monitor_s": rollback_s}}
    served.client.update({"web": {"image": "web:1", "ports": [{"published": 80}]} | policies}, within=30)
    served.proxy.errors = lambda template: 10 if template == 2 else 0

    with pytest.raises(RolloutFailed, match="rolled back") if action == "rollback" else nullcontext():
        example["release"]("2")

    web = served.client.service("web")
    assert (web["version"], web["spec"]["image"]) == (3, "web:1")


def change(client, step: str):
    """Apply a step such as `v2`, `x3` or `restart` to the service `web`."""
    if step in ("restart_service", "rollback", "delete"):
        return getattr(client, step)("web")
    field = {"v": {"image": step}, "x": {"replicas": int(step[1:])}, "p": {"env": {"PASSWORD": step}}}[step[0]]
    return client.update({"web": field})


@pytest.mark.parametrize(
    ("earlier", "own", "later", "cause"),
    [
        ("v1", "v2", "x3 restart_service", None),
        ("v1 v2", "rollback", "x3", None),
        ("v1 v2 rollback", "v1", "", None),
        ("v1", "x2", "x3", "overtaken"),
        ("v1", "p1", "p2", "overtaken"),
        ("v1", "v2", "v3 rollback", "overtaken"),
        ("v1", "v2", "v3 " + "x2 x3 " * 6, "overtaken"),
        ("", "v1", "delete v2", "overtaken"),
        ("v1", "restart_service", "rollback x3", "rolled-back"),
    ],
)
def test_later_changes_continue_or_end_a_change(served, earlier, own, later, cause):
    answers = [change(served.client, step) for step in f"{earlier} {own} {later}".split()]

    with pytest.raises(RolloutFailed) if cause else nullcontext() as raised:
        served.client.wait(answers[len(earlier.split())], within=60)

    assert cause is None or (raised.value.causes == {"web": cause} and not isinstance(raised.value, TimedOut))


def test_scaling_is_not_monitored_and_the_time_limit_ends_the_monitoring_of_a_new_service(served):
    served.client.update({"web": {"image": "web"}}, within=3)
    served.sleep(5)
    began_s = served.monotonic()
    served.client.scale({"web": 3}, within=60)
    assert served.monotonic() - began_s < 2


def test_a_token_for_one_stack_learns_nothing_about_others(served):
    stacks = [served.client.deploy({"stack": name, "services": {"web": {"image": "web"}}}, within=9) for name in "ab"]
    question = DescribeRollout(services=versions_in(stacks), by=Author(name="ci", stacks=("a",), reads_all=False))

    verdicts = served.sim.ask(question, "rollout")["services"]

    assert [verdict["progress"] for verdict in verdicts] == ["1 of 1 running", "removed"]


@pytest.mark.parametrize("services", [[], [{"name": "web"}], [{"name": "web", "version": "2"}]])
def test_a_question_without_versions_is_refused(served, services):
    with pytest.raises(InvalidRequest):
        served.client.ask("POST", "rollout", {"services": services})
