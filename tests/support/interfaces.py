"""Gives a request to a simulated cluster through each interface, as its users would write it.

A request is a step of a scenario. `deploy` has the text of a Compose file as its argument, and the stack is `shop`.
Each interface returns `done`, `failed`, `late`, `invalid` or `not found`.
"""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest
import yaml
from click.testing import CliRunner

from raftyard import Yard
from raftyard.actors import errors
from raftyard.actors.projects import loader
from raftyard.actors.scenarios import ScenarioFailed, WrongScenario, read_scenario
from raftyard.actors.scenarios.running import play_step
from raftyard.api import Client
from raftyard.api.calling import http_client, polling
from raftyard.cli import main
from raftyard.cli.output import rollout
from raftyard.cli.stacks import ordered_changes, starting, stopping

SHAPE = {"nodes": 3, "engine": {"per_node": True}}
SERVICES = ("shop_db", "shop_tools", "shop_web")
FILE = Path("compose.yaml")


class Ask(NamedTuple):
    verb: str
    subject: Any
    options: dict[str, Any] = {}
    within_s: float = 60


class Clock:
    """Stands in for the module `time`. Clients ask less often than they want to, which makes tests faster."""

    def __init__(self, yard: Yard) -> None:
        self._yard = yard

    def monotonic(self) -> float:
        return self._yard.view.now

    def sleep(self, for_s: float) -> None:
        self._yard.wait(max(for_s, 0.2))


@contextmanager
def open_cluster() -> Iterator[Yard]:
    """Three nodes with their own engines, which are in the same state every time."""
    with Yard(clock="virtual", shape=SHAPE, port=0) as yard, pytest.MonkeyPatch.context() as patch:
        for module in (http_client, polling, rollout, ordered_changes, starting, stopping):
            patch.setattr(module, "time", Clock(yard))
        patch.setattr(stopping, "MAX_AT_ONCE", 1)  # Threads would decide the order.
        patch.setattr(http_client, "monotonic", Clock(yard).monotonic)
        patch.setattr(loader, "reference_loader", lambda: None)
        patch.setenv("RAFTYARD_API", yard.url)
        yield yard


def describe_services(yard: Yard) -> str:
    """`db db:1 0; web web:2 1 2`: each service, its image, and the nodes whose engines have a container that serves."""
    engines, found = yard._on_stage(lambda sim: sim.inside.own_engines()), []
    serving = {
        name: [str(at) for at, engine in enumerate(engines) for _ in engine.list_ready(name, yard.system.now_ns)]
        for name in SERVICES
    }
    images = {service["name"]: service["spec"]["image"].partition("@")[0] for service in yard.services()}
    for name, nodes in serving.items():
        if nodes or name in images:
            found.append(" ".join([name.removeprefix("shop_"), images.get(name, "removed"), *nodes]))
    return "; ".join(found)


def _name_flag(option: str) -> str:
    return "--yes" if option == "confirm" else f"--{option.replace('_', '-')}"


def ask_command_line(yard: Yard, ask: Ask) -> str:
    verb, subject, options, within_s = ask
    wait = ["--wait", "--timeout", str(within_s)]
    if verb == "deploy":
        FILE.write_text(subject)
        profiles = [f"--profile={profile}" for profile in options.get("profiles", ())]
        words = ["stack", "deploy", str(FILE), "shop", *profiles, *wait]
    elif verb == "scale":
        words = ["service", "scale", *[f"{name}={count}" for name, count in subject.items()], *wait]
    else:
        words = {
            "rollback": ["service", "rollback", subject, *wait],
            "rollback_stack": ["stack", "rollback", subject, *wait],
            "restart_service": ["service", "restart", subject, *wait],
            "stop_service": ["stop", subject],
            "start_service": ["start", subject, *wait],
            "delete": ["service", "remove", subject, *wait],
            "undeploy": ["stack", "remove", subject, *wait],
            "drain": ["node", "drain", subject, *wait],
            "use_volume": ["volume", "use", subject, options.get("node")],
        }[verb] + [_name_flag(name) for name, value in options.items() if value is True]
    result = CliRunner().invoke(main, words, env=options.get("variables"), catch_exceptions=False)
    print(result.output)
    return {0: "done", 1: "failed", 2: "invalid", 4: "not found", 5: "late"}[result.exit_code]


def ask_rest(yard: Yard, ask: Ask) -> str:
    """One request, as with curl. REST has always used any copy of a volume, so a careful user looks at it first."""
    verb, subject, options, within_s = ask
    wait = f"?wait={within_s}s"
    if verb == "scale":
        [(name, count)] = subject.items()
        method, path, body = "PATCH", f"services/{name}{wait}", {"replicas": count}
    else:
        method, path, body = {
            "deploy": ("PUT", f"stacks/shop{wait}", {"document": subject, **options}),
            "rollback": ("POST", f"services/{subject}/rollback{wait}", options),
            "rollback_stack": ("POST", f"stacks/{subject}/rollback{wait}", {}),
            "restart_service": ("POST", f"services/{subject}/restart{wait}", {}),
            "stop_service": ("POST", f"services/{subject}/stop{wait}", {}),
            "start_service": ("POST", f"services/{subject}/start{wait}", {}),
            "delete": ("DELETE", f"services/{subject}{wait}", {}),
            "undeploy": ("DELETE", f"stacks/{subject}{wait}", {}),
            "drain": ("PATCH", f"nodes/{subject}{wait}", {"availability": "drain", "drain": options}),
            "use_volume": ("POST", f"volumes/{subject}", options),
        }[verb]
    data = json.dumps(body).encode() if body else None
    url = f"{yard.url}/clusters/0/{path}"
    try:
        if verb == "use_volume" and not options.get("accept_loss"):
            with urlopen(f"{url}/nodes/{options['node']}") as preview:
                if json.load(preview)["dangers"]:
                    return "failed"
        urlopen(Request(url, data, {"Content-Type": "application/json"}, method=method)).close()
    except HTTPError as error:
        with error:
            print(error.read())
        return {404: "not found", 409: "failed", 422: "invalid", 504: "late"}[error.code]
    return "done"


def ask_client(yard: Yard, ask: Ask) -> str:
    """It deploys the decoded document."""
    if ask.verb == "deploy":
        ask = ask._replace(subject=yaml.safe_load(ask.subject) | {"stack": "shop"})
    return _call_method(Client(yard.url), ask)


def ask_yard(yard: Yard, ask: Ask) -> str:
    """It deploys the file."""
    if ask.verb == "deploy":
        FILE.write_text(ask.subject)
        ask = ask._replace(subject=FILE, options=ask.options | {"name": "shop"})
    return _call_method(yard, ask)


def _call_method(cluster: Client, ask: Ask) -> str:
    within = {} if ask.verb == "use_volume" else {"within": ask.within_s}
    try:
        getattr(cluster, ask.verb)(ask.subject, **ask.options, **within)
    except errors.RaftyardError as error:
        return _name_error(error)
    return "done"


def ask_scenario(yard: Yard, ask: Ask) -> str:
    verb, subject, options, within_s = ask
    within = {} if verb == "use_volume" else {"within": f"{within_s}s"}
    if verb == "deploy":
        FILE.write_text(subject)
        subject = {"path": str(FILE), "name": "shop", **options}
    elif options:
        subject = {"volume" if verb == "use_volume" else "of": subject, **options}
    try:
        play(yard, {verb: subject, **within})
    except WrongScenario as error:
        print(error)
        return "invalid"
    except ScenarioFailed as error:
        return _name_error(error.__cause__ or error)
    return "done"


def play(yard: Yard, *steps: dict[str, Any]) -> None:
    """Play the steps of a scenario file on this cluster."""
    scenario = read_scenario(json.dumps({"scenario": "a request", "version": 1, "cluster": SHAPE, "steps": steps}))
    for step in scenario.steps:
        yard._on_stage(lambda sim, step=step: play_step(sim, step))


def _name_error(error: BaseException) -> str:
    print(error)
    match error:
        case errors.RolloutFailed() | errors.Conflict():
            return "failed"
        case errors.InvalidRequest():
            return "invalid"
        case errors.NotFound():
            return "not found"
        case errors.TimedOut() | ScenarioFailed():
            return "late"
    raise error


INTERFACES: dict[str, Callable[[Yard, Ask], str]] = {
    "command line": ask_command_line,
    "REST": ask_rest,
    "Client": ask_client,
    "Yard": ask_yard,
    "scenario": ask_scenario,
}
