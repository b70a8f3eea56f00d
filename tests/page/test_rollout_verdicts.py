"""The command line, `Client`, scenarios and the dashboard report the same result of a deployment."""

import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from served_simulation import served_simulation

from raftyard.actors import RolloutFailed, TimedOut, requests
from raftyard.actors.messages import cluster_actor
from raftyard.actors.scenarios.stage import StepFailed

pytestmark = pytest.mark.slow
LIMIT_S = 40


def web(image: str = "web:2", action: str = "pause", **simulate: Any) -> dict[str, Any]:
    update = {"order": "start-first", "failure_action": action}
    service = {"image": image, "ports": ["8080:80"], "deploy": {"replicas": 2, "update_config": update}}
    return {"web": service | {"x-raftyard": {"simulate": simulate}}}


def beside_web(deploy: dict[str, Any], **simulate: Any) -> dict[str, Any]:
    return web("web:1") | {"new": {"image": "new", "deploy": deploy, "x-raftyard": {"simulate": simulate}}}


def only_new_fails(template: int) -> int:
    return 9 if template == 2 else 0


class Outcome(NamedTuple):
    """`services` replace `web:1`. Somebody else sends `meanwhile` during the deployment. `summary` is what the
    command line prints instead of `words`."""

    services: dict[str, Any]
    state: str
    words: str = ""
    meanwhile: Any = None
    errors: Callable[[int], int] = lambda _: 0
    summary: str = ""


JOB = {"mode": "replicated-job", "restart_policy": {"condition": "none"}}
SCALE = requests.ChangeService(service="shop_web", body={"replicas": 3}, is_patch=True)
SAME, OTHER = (requests.ChangeStack(stack="shop", body={"services": web(image)}) for image in ("web:2", "web:3"))
ERRORS = "requests with errors. To deploy it anyway, add --no-check to `raftyard up`."
PAUSED = "\nweb  still runs release 1\nLogs: raftyard logs shop_web\nGo back: raftyard rollback"
ROLLED_BACK = "\nweb  still runs release 1\nThe update was rolled back"
OUTCOMES = {
    "released": Outcome(web(), "succeeded"),
    "job completes": Outcome(beside_web(JOB, run_s=1), "succeeded"),
    "scaled meanwhile": Outcome(web(), "succeeded", meanwhile=SCALE),
    "deployed twice": Outcome(web(), "succeeded", meanwhile=SAME),
    "a few errors": Outcome(web(), "succeeded", errors=lambda template: template - 1),
    "both versions fail": Outcome(web(), "failed", "shop_web serves nobody", errors=lambda _: 10),
    "slow": Outcome(beside_web(JOB, run_s=600), "in-progress"),
    "rolled back": Outcome(
        web(action="rollback", run_s=1, exit_code=1),
        "failed",
        "failed and was rolled back",
        summary=f"Release 2 of shop failed: web exited with code 1.{ROLLED_BACK}",
    ),
    "paused": Outcome(
        web(fails_to_start=True),
        "failed",
        "The update of shop_web to release 2 failed",
        summary=f"Release 2 of shop failed: web could not be updated. The command was not found.{PAUSED}",
    ),
    "paused by request": Outcome(web(), "failed", "paused by request", requests.PauseUpdate(service="shop_web")),
    "rolled back by request": Outcome(web(), "failed", "rolled back", requests.RollBackService(service="shop_web")),
    "job fails": Outcome(beside_web(JOB, run_s=1, exit_code=1), "failed", "exit code 1"),
    "crashes": Outcome(beside_web({"restart_policy": {"delay": "0s"}}, run_s=1, exit_code=1), "failed", "crashing"),
    "no node": Outcome(beside_web({"placement": {"constraints": ["node.labels.a==b"]}}), "failed", "the label a=b"),
    "overtaken": Outcome(web(), "failed", "has overtaken this one", OTHER),
    "removed": Outcome(web(), "failed", "has removed shop_web", requests.RemoveStack(stack="shop")),
    "errors, paused": Outcome(
        web(), "failed", f"{ERRORS} The previous version is", errors=only_new_fails, summary=ERRORS + PAUSED
    ),
    "errors, rolled back": Outcome(
        web(action="rollback"),
        "failed",
        "back. The new version",
        errors=only_new_fails,
        summary=ERRORS + ROLLED_BACK,
    ),
    "errors, continued": Outcome(web(action="continue"), "failed", "requests with errors", errors=only_new_fails),
}


def with_command_line(served, document, request) -> tuple[str, str]:
    file = request.getfixturevalue("tmp_path") / "compose.json"
    file.write_text(json.dumps(document))
    ran = served.run("stack", "deploy", str(file), "shop", "--wait", "--timeout", str(LIMIT_S))
    return {0: "succeeded", 1: "failed", 5: "in-progress"}[ran.exit_code], ran.stderr


def with_client(served, document, request) -> tuple[str, str]:
    try:
        served.client.deploy(document | {"stack": "shop"}, within=LIMIT_S)
    except (RolloutFailed, TimedOut) as error:
        return "failed" if isinstance(error, RolloutFailed) else "in-progress", str(error)
    return "succeeded", ""


def with_scenario(served, document, request) -> tuple[str, str]:
    served.before_request(SAME)
    try:
        served.sim.deploy(document | {"stack": "shop"}, within=LIMIT_S)
    except StepFailed as error:
        return "failed" if isinstance(error.__cause__, RolloutFailed) else "in-progress", str(error)
    return "succeeded", ""


def with_dashboard(served, document, request) -> tuple[str, str]:
    interfere = served.before_request
    served.before_request = lambda message: (
        served.sleep(LIMIT_S) if isinstance(message, requests.DescribeRollout) else interfere(message)
    )
    page = request.getfixturevalue("visit")(url=f"{served.url}/#0/deploy")
    page.get_by_label("name of the stack").fill("shop")
    page.get_by_role("textbox", name="Compose file").fill(json.dumps(document))
    page.get_by_role("button", name="Deploy shop").click()
    plan = page.get_by_label("plan")
    plan.get_by_text(re.compile(r"shop is running\.|of shop failed\.|0 of 1 completed$")).first.wait_for()
    title, text = plan.get_by_role("heading").inner_text(), plan.inner_text()
    request.getfixturevalue("pictures")(page, f"rollout {request.node.callspec.id}")
    page.close()
    states = {"shop is running.": "succeeded", "The deployment of shop failed.": "failed"}
    return (states | {"Deploying shop…": "in-progress"})[title], text


def list_cases():
    """Pair every outcome with every interface. The browser is slow, so most of its cases run with the campaigns."""
    for name in OUTCOMES:
        yield from [(deploy, name) for deploy in (with_command_line, with_client, with_scenario)]
        tier = [] if name in ("released", "slow", "overtaken", "errors, rolled back") else [pytest.mark.campaign]
        yield pytest.param(with_dashboard, name, marks=[pytest.mark.browser, *tier])


@pytest.mark.parametrize(("deploy", "name"), list(list_cases()))
def test_all_interfaces_agree_on_the_outcome(deploy, name, request):
    outcome = OUTCOMES[name]
    with served_simulation() as served:
        sim, served.proxy.errors = served.sim, outcome.errors
        sim.deploy({"stack": "shop", "services": web("web:1")})
        sim.wait(10)

        def interfere(message: Any) -> None:
            if isinstance(message, requests.ChangeStack) and outcome.meanwhile is not None:
                sim.later(10**9, lambda: sim.system.ask_later(cluster_actor("0"), outcome.meanwhile))

        served.before_request = interfere
        state, text = deploy(served, {"services": outcome.services}, request)

    assert state == outcome.state, text
    expected = outcome.summary if deploy is with_command_line and outcome.summary else outcome.words
    assert expected in text
