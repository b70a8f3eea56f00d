"""`status STACK` keeps to its stack, and `up` outlasts a slow leader."""

import json
from pathlib import Path

import pytest
from served_simulation import served_simulation

from raftyard.actors.errors import NoLeader
from raftyard.actors.requests import ChangeStack, DescribeStack

pytestmark = pytest.mark.slow

SOUND = {"image": "web:1", "restart": "always"}
CRASHING = SOUND | {"x-raftyard": {"simulate": {"run_s": 0.05, "exit_code": 1}}}


@pytest.fixture
def served(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with served_simulation() as served:
        yield served


def test_the_status_of_a_stack_gives_no_advice_about_others(served):
    for stack, web in (("blog", CRASHING), ("shop", SOUND), ("wiki", CRASHING)):
        served.client.ask("PUT", f"stacks/{stack}", {"services": {"web": web}})
    served.sleep(20)

    shop = served.run("status", "shop", "--exit-code")
    assert shop.stdout.startswith("Nothing is wrong here. `raftyard status` shows the problems of blog and wiki.\n")
    assert "blog_web" not in shop.stdout and shop.exit_code == 2
    wiki = served.run("status", "wiki").stdout
    assert "raftyard logs wiki_web" in wiki and "problems of blog." in wiki and "blog_web" not in wiki
    assert "raftyard logs blog_web" in served.run("status").stdout


@pytest.mark.parametrize("options", [(), ("--no-wait",)])
def test_up_outlasts_a_slow_leader_however_long_it_has_run(served, options):
    Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": {"web": SOUND}}))
    unanswered = [DescribeStack, ChangeStack, ChangeStack]

    def answer_slowly(message):
        if unanswered and isinstance(message, unanswered[0]):
            # The first delay and the last two together are longer than a single request waits.
            served.sim.wait(25)
            unanswered.pop(0)
            raise NoLeader("cluster 0 has no leader at the moment")

    served.before_request = answer_slowly
    assert served.run("up", *options).exit_code == 0
    assert not unanswered
