""" "Save steps as scenario": the file repeats what was done, names what it leaves out, has no credentials, and runs."""

import re
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from expectations import expect
from looking import headline, leader, node, save_session, service
from program import program

from raftyard.cli import main

pytestmark = pytest.mark.browser

SECRET = "hunter2"
SHOP = """
services:
  web:
    image: shop:${TAG}
    command: [serve, -p, hunter2]
    environment: {LICENCE: "${KEY}"}
    labels: {note: hunter2}
    depends_on: [db]
    x-raftyard: {domains: [{name: shop.example.com, password: ["me:hunter2"]}]}
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: hunter2}
    healthcheck: {test: [CMD, check, hunter2]}
    volumes: [data:/var/lib/postgresql/data]
volumes:
  data: {x-raftyard: {backup: {to: /hunter2, password: hunter2}}}
"""
CONFIRM = {"confirm": True}
LEFT_OUT = None


def shop(tag: str) -> dict:
    return {"document": SHOP, "variables": {"TAG": tag, "KEY": SECRET}}


ACTIONS = [
    # The name in actions.js, its arguments, and the step that it becomes.
    ("deploy", ["web", "web:1", 3], {"update": {"web": {"image": "web:1", "replicas": 3}}}),
    ("restartReplica", ["web", 1], LEFT_OUT),
    ("scale", ["web", 4], {"scale": {"web": 4}}),
    ("change", ["web", {"env": {"KEY": SECRET}}], {"update": {"web": {"force_update": 3}}}),
    ("change", ["slow", {"image": "slow:2"}], {"update": {"slow": {"image": "slow:2"}}}),
    ("pause", ["slow"], {"pause_update": "slow"}),
    ("resume", ["slow"], {"resume_update": "slow"}),
    ("rollBack", ["slow", "VERSION", CONFIRM], {"rollback": {"of": "slow", "confirm": True}}),
    ("rollBack", ["old", "VERSION", {"to_version": 1} | CONFIRM], {"update": {"old": {"image": "old:1"}}}),
    ("restart", ["web"], {"restart_service": "web"}),
    ("stop", ["web"], {"stop_service": "web"}),
    ("start", ["web"], {"start_service": "web"}),
    ("runNow", ["mails"], {"run_now": "mails"}),
    ("remove", ["slow"], {"delete": "slow"}),
    ("deployStack", ["shop", shop("1"), 0], "deploy"),
    ("backUp", ["shop_data"], {"backup": "shop_data", "within": "1m"}),
    ("deployStack", ["shop", shop("2"), "VERSION"], "deploy"),
    ("rollBackStack", ["shop", "VERSION", CONFIRM], {"rollback_stack": {"of": "shop", "confirm": True}}),
    ("restoreVolume", ["shop_data", "1a2b", "node_1", True], "restore"),
    ("useVolume", ["shop_data", "node_2", "a host", True], "use_volume"),
    ("removeStack", ["shop", "VERSION"], {"undeploy": "shop"}),
    ("labels", ["node_1", "a host", {"disk": "on"}, "disk=on"], {"label": {"node_1": {"disk": "on"}}}),
    ("drainHost", ["node_1", "a host", True], "drain"),
    ("activateHost", ["node_1", "a host"], {"log": "the drain of node_1 ends"}),
    ("availability", ["node_2", "drain"], "drain"),
    ("availability", ["node_2", "active"], {"log": "the drain of node_2 ends"}),
    ("lead", ["node_0"], {"transfer": "node_0"}),
    ("toggle", ["MODEL", "node_1", "node_2"], {"cut": "node_1-node_2"}),
    ("isolate", ["node_3"], {"isolate": "node_3"}),
    ("reconnect", ["node_3"], {"restore": "node_3"}),
    ("restore", [], {"heal": "all"}),
    ("addNode", [], {"add": "node_5", "within": "30s"}),
    ("removeNode", ["node_5"], {"remove": "node_5", "within": "1m"}),
    ("pull", ["web"], LEFT_OUT),
    ("upgradeDatabase", ["db", "postgres:18"], LEFT_OUT),
    ("switchover", ["db", "node_1", "a host\n  - crash: all"], LEFT_OUT),
    ("rebuildStandby", ["db", "node_1", "a host"], LEFT_OUT),
    ("moveVolume", ["shop_data", "node_1", "a host"], LEFT_OUT),
    ("cancelMove", ["shop_data"], LEFT_OUT),
    ("cancelJob", ["shop_data", "backup"], LEFT_OUT),
]
NEEDS_REAL_REPLICAS = re.compile(r"/(upgrade|switchover|rebuild|move|job|restore)$")

RUN = """async ([name, given]) => {
  const {app} = await import('/page/app.js');
  const kind = name.endsWith('Stack') ? 'stacks' : 'services';
  const version = given.includes('VERSION') && (await (await fetch(`/clusters/0/${kind}/${given[0]}`)).json()).version;
  const action = app.actions[name](...given.map(one => one === 'VERSION' ? version : one === 'MODEL' ? app.now : one));
  if (!await app.run(action)) throw new Error(`${name}: ${app.ui.said}`);
}"""


@pytest.fixture
def server(tmp_path):
    with program(tmp_path / "server", nodes=5) as started:
        started.start()
        yield started


def play(file: Path, *options: str) -> str:
    played = CliRunner().invoke(main, ["scenario", "run", str(file), *options])
    assert played.exit_code == 0, f"{played.output}\n{file.read_text(encoding='utf-8')}"
    return played.output


def steps_by_action(file: Path) -> list[tuple[str, list[dict]]]:
    """Return the comment and the steps of each action."""
    parts = file.read_text(encoding="utf-8").split("\n\n  # ")[2:]
    return [(part.partition("\n")[0], yaml.safe_load(part.partition("\n")[2]) or []) for part in parts]


def test_every_action_becomes_a_step_or_is_named(visit, server, tmp_path):
    existing = [
        ("slow", {"image": "slow:1", "replicas": 3, "update": {"delay_s": 20}, "env": {"DB_PASSWORD": SECRET}}),
        ("mails", {"mode": "cron", "schedule": "0 3 1 1 *", "secrets": [{"target": "/key", "content": SECRET}]}),
        ("old", {"image": "old:1"}),
        ("old", {"image": "old:2"}),
    ]
    for name, spec in existing:
        assert server.call("PUT", f"/clusters/0/services/{name}", spec)[0] < 300
    page = visit(server)
    expect(service(page, "old")).to_be_visible()
    page.route(NEEDS_REAL_REPLICAS, lambda route: route.fulfill(json={}))
    names = page.evaluate("async () => Object.keys((await import('/page/app.js')).app.actions)")
    assert {name for name, _, _ in ACTIONS} == set(names)

    for name, arguments, _ in ACTIONS:
        page.evaluate(RUN, [name, arguments])
    file = save_session(page, tmp_path)

    for (name, _, wanted), (comment, steps) in zip(ACTIONS, steps_by_action(file), strict=True):
        assert comment.startswith("Left out") == (wanted is LEFT_OUT), comment
        if isinstance(wanted, str):
            assert any(wanted in step for step in steps), name
        elif wanted is not LEFT_OUT:
            assert wanted in steps, name
    assert SECRET not in file.read_text(encoding="utf-8")
    expect(page.locator("footer output")).to_contain_text("without 8 actions, which the file names")
    assert "crashed" not in play(file, "--seed", "1", "-v")


def test_every_seed_tells_the_story_of_the_session(visit, server, tmp_path):
    server.call("PATCH", "/clusters/0/nodes/node_3", {"labels": {"disk": "ssd"}})
    placement = {"constraints": ["node.labels.disk == ssd"]}
    server.call("PUT", "/clusters/0/services/before", {"replicas": 3, "placement": placement})
    page = visit(server)
    expect(service(page, "before")).to_contain_text("3 of 3")
    leaders = []
    for _ in range(2):
        leaders.append(leader(page))
        node(page, leaders[-1]).click()
        page.keyboard.press("i")
        expect(node(page, leaders[-1])).to_have_attribute("aria-label", re.compile("unreachable"))
        page.keyboard.press("Escape")
    server.call("PUT", "/clusters/0/services/meanwhile", {"replicas": 1})
    service(page, "meanwhile").click()
    page.get_by_label("replicas", exact=True).fill("2")
    page.get_by_role("button", name="Scale").click()
    expect(service(page, "meanwhile")).to_contain_text("2 of 2")

    file = save_session(page, tmp_path)

    for seed in "123":
        events = play(file, "--seed", seed, "-v")
        assert "service=before replicas=3 runs=(('node_3', 1, 3),)" in events
        assert re.findall(r"leader-stepped-down +(\w+) .*reason=(?!transferred)", events)[:2] == leaders
        assert "(scale: {meanwhile: 2})" in events


def test_a_session_without_a_majority_runs_too(visit, server, tmp_path):
    server.call("PUT", "/clusters/0/services/web", {"replicas": 5})
    cuts = {f"node_{a}": {f"node_{b}": 0 for b in range(5) if a != b} for a in range(3)}
    page = visit(server)
    expect(service(page, "web")).to_contain_text("5 of 5")
    server.call("PUT", "/clusters/0/connections", cuts)
    expect(headline(page)).to_contain_text("no leader")
    expect(service(page, "web")).not_to_contain_text("running")
    page.keyboard.press("r")
    expect(headline(page)).to_contain_text("All is well")
    page.evaluate(RUN, ["scale", ["web", 6]])

    events = play(save_session(page, tmp_path), "--seed", "1", "-v")

    assert events.index("link-cut") < events.index("(heal: all)") < events.index("(scale: {web: 6})")


def test_a_session_with_real_replicas_runs_without_their_commands(visit_real, real, tmp_path):
    spec = {"command": ["sh", "-c", f"exec sleep 600 # {SECRET}"], "runtime": "process", "replicas": 2}
    real.call("PUT", "/clusters/0/services/web", spec)
    page = visit_real("0/nodes")
    expect(service(page, "web")).to_contain_text("2 of 2")
    page.evaluate(RUN, ["restart", ["web"]])

    file = save_session(page, tmp_path)

    assert SECRET not in file.read_text(encoding="utf-8")
    assert "(restart_service: web)" in play(file, "--seed", "1", "-v")
