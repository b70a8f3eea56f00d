"""A read token gets no values: not from any route or stream, not as a digest, and not by testing guesses in plans."""

import fnmatch
import json
import re
from base64 import b64encode
from collections.abc import Iterator
from contextlib import chdir, closing, contextmanager
from http.client import HTTPConnection
from itertools import product
from typing import Any

import msgspec.inspect as types
import pytest
from falcon.testing import TestClient
from msgspec.structs import replace
from served_simulation import ServedSimulation, serve_simulation

from raftyard.actors.frontdoor.access.tokens import TokenTable
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape, EngineShape
from raftyard.actors.state.specs.public_fields import PUBLIC, extend_path, list_texts
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.app import create_app
from raftyard.api.interface import NodePort
from raftyard.api.listening.environ import TAG
from raftyard.api.rights import NODE_RIGHTS, SERVER_RIGHTS
from raftyard.api.security import Guard
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

MARKER, OTHER_MARKER = "tulip4821harbour", "maple7395lantern"
ADMIN = "secret"
PLAN = "/clusters/0/plan"


def make_spec(marker: str) -> dict[str, Any]:
    """A spec with the marker in each text that is not public, under names that suggest no credential."""
    pairs = {"MOTTO": marker, "DATABASE": f"app:{marker}@tcp(db:3306)/shop"}
    hook = {"command": ["notify", marker], "env": pairs}
    site = {"name": "shop.test", "password": [f"{marker}:{marker}"], "headers": [f"X-Motto: {marker}"]}
    backup = {"volume": "data", "to": f"rest:https://ops:{marker}@nas.test/shop", "password": marker}
    return {
        "entrypoint": ["start", marker],
        "command": ["mongosh", "-u", "root", "-p", marker],
        **dict.fromkeys(("env", "labels", "container_labels"), pairs),
        "sysctls": {"kernel.domainname": marker},
        "healthcheck": {"test": ["CMD-SHELL", f"curl -u elastic:{marker} localhost"], "interval_s": 1, "retries": 1},
        "ports": [{"published": 8080, "target": 80, "host_ip": "127.0.0.1"}],
        "domains": [
            site | {"unavailable_page": marker},
            {"name": "old.test", "redirect": f"https://shop.test/{marker}"},
        ],
        "check_pages": [{"path": f"/health?key={marker}"}],
        "volumes": [
            {"source": "data", "target": "/data", "labels": pairs},
            {"source": "share", "target": "/share", "driver_opts": {"type": "nfs", "o": f"addr={marker}"}},
        ],
        "networks": {"back": dict.fromkeys(("driver_opts", "endpoint_opts", "ipam_options", "labels"), pairs)},
        "secrets": [{"target": "/run/secrets/motto", "content": marker}],
        "configs": [
            {"target": "/etc/motto", "content": marker},
            {"target": "/etc/binary", "content": b64encode(marker.encode()).decode(), "is_base64": True},
        ],
        "logging": {"driver": "syslog", "options": pairs},
        "engine_options": {
            "post_start": [hook],
            "pre_stop": [hook],
            **dict.fromkeys(("annotations", "storage_opt"), pairs),
            "device_requests": [{"count": -1, "capabilities": ["gpu"], "options": pairs}],
        },
        "backups": [backup | {"before": ["dump", marker], "env": {"AWS_DEFAULT_REGION": marker}}],
    }


def make_document(marker: str, tag: int = 2) -> dict[str, Any]:
    """A stack with that spec, a service whose health check fails, and a service that cannot start."""
    settings = {"command": ["serve", marker], "environment": {"MOTTO": marker}}
    services = {
        "web": {"image": f"web:{tag}", "x-raftyard": make_spec(marker)},
        "sick": {"image": "sick", "healthcheck": {"test": f"check {marker}", "interval": "1s", "retries": 1}},
        "broken": {"image": "broken"},
    }
    return {"services": {name: settings | service if name != "web" else service for name, service in services.items()}}


def make_single_spec(marker: str) -> dict[str, Any]:
    """A service without a stack, which has the kind of health check that excludes `test`."""
    return {"image": "api", "labels": {"motto": marker}, "healthcheck": {"http": f":80/health?motto={marker}"}}


class Shop:
    """A server on which everything was deployed with one marker."""

    def __init__(self, served: ServedSimulation, tokens: TokenTable, marker: str) -> None:
        self.served, self._tokens = served, tokens
        self.reader = self.create_token("reader", "read")
        self.change("PUT", "services/api", make_single_spec(marker))
        self.change("POST", "service", {"container": {"name": "called"}, "replicas": 1})
        text = "services: {web: {image: blog, command: 'serve ${MOTTO}'}}  # " + marker
        self.change("PUT", "stacks/blog", {"document": text, "variables": {"MOTTO": marker}})
        for tag in (1, 2):
            self.change("PUT", "stacks/shop", make_document(marker, tag) | {"x-compose-labels": {}})
            served.sleep(15)
        self.change("PUT", "stacks/shop/notes", {"digests": [marker[::-1]]})
        self.change("POST", "volumes/shop_data/backups")
        served.sleep(15)

    def create_token(self, name: str, *rights: str) -> str:
        return json.loads(self.ask(ADMIN, "POST", "/tokens", {"name": name, "rights": rights})[1])["token"]

    def change(self, method: str, path: str, body: object = None) -> None:
        status, text = self.ask(ADMIN, method, f"/clusters/0/{path}", body)
        assert status < 300, text

    def connect(self) -> closing[HTTPConnection]:
        return closing(HTTPConnection(self.served.url.removeprefix("http://"), timeout=60))

    def ask(self, token: str, method: str, path: str, body: object = None) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        with self.connect() as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def plan(self, token: str, change: dict[str, Any]) -> dict[str, Any]:
        planned = json.loads(self.ask(token, "POST", PLAN, change)[1])
        planned.pop("index", None)
        return planned

    def ask_node(self, path: str) -> tuple[int, str]:
        app = create_app(ActorClusters(self.served), Guard(token=ADMIN, tokens=self._tokens))
        headers, port = {"Authorization": f"Bearer {self.reader}"}, {TAG: NodePort("0", "node_0")}
        answer = TestClient(app).simulate_get(path, headers=headers, host="localhost", extras=port)
        return answer.status_code, answer.text

    def read_event_stream(self) -> str:
        """Read the stream from its beginning to the newest event."""
        end = f"id: {self.served.events.last_seq}\n"
        headers = {"Authorization": f"Bearer {self.reader}", "Accept": "text/event-stream"}
        with self.connect() as connection:
            connection.request("GET", "/events?since=0", headers=headers)
            response, lines = connection.getresponse(), []
            while end not in lines[-2:-1]:
                lines.append(response.readline().decode())
                assert lines[-1], "the stream has ended"
        return "".join(lines)


@contextmanager
def deployed_shop(marker: str) -> Iterator[Shop]:
    """The engine quotes all that it knows of a replica whenever it reports a failure."""
    begin = SimulatedEngine._begin_to_run

    def quote(spec: ServiceSpec) -> str:
        return f"{spec.command} {spec.env} {spec.healthcheck}"

    def begin_unless_broken(engine: SimulatedEngine, replica: Any) -> None:
        if replica.wanted.spec.image == "broken":
            raise EngineRefused(f"cannot run {quote(replica.wanted.spec)}")
        begin(engine, replica)

    def check(_: SimulatedEngine, replica: Any) -> str:
        spec = replica.wanted.spec
        return f"the check ended with 1: {quote(spec)}" if spec.image == "sick" else ""

    sim = Simulation(2, cluster=ClusterShape(engine=EngineShape()), always=())
    tokens = TokenTable(lambda: sim.system.wall_ns // 1_000_000)
    sim.orchestrator_settings = replace(sim.orchestrator_settings, tokens=tokens, keeps_history=True)
    with pytest.MonkeyPatch.context() as patch, sim:
        patch.setattr(SimulatedEngine, "_begin_to_run", begin_unless_broken)
        patch.setattr(SimulatedEngine, "_test", check)
        sim.eventually("leader is not None")
        with serve_simulation(sim, token=ADMIN, tokens=tokens) as served:
            yield Shop(served, tokens, marker)


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    with deployed_shop(MARKER) as deployed:
        yield deployed


# -- every field, and every route

SERVICES = ("shop_web", "shop_sick", "shop_broken", "blog_web", "api")
PATH_PARTS = {
    "cluster": ["0"],
    "service": SERVICES,
    "stack": ["shop", "blog"],
    "volume": ["shop_data"],
    "task": ["1", "2", "3"],
    "node": ["node_0"],
    "source": ["node_0"],
    "target": ["node_1"],
}
QUERIES = {
    "document": ["?as_sent=true"],
    "events": ["?since=0&limit=1000"],
    "rollback": ["?to_release=1"],
}
"""Further queries, by the last part of a path."""
BODIES = {
    "rollout": [{"stack": "shop"}],
    "mounts": [{"paths": ["/srv"], "volumes": ["shop_data"]}],
    "uploads/plan": [{}],
    "plan": [
        {"stack": {"name": "shop", "document": {"services": {"web": {"image": "web:3"}}}}},
        {"stack": {"name": "shop", "document": make_document("guess")}},
        *({"service": {"name": name, "spec": {"image": "other"}}} for name in SERVICES),
        *({"service": {"name": name, "patch": {"replicas": 2}}} for name in SERVICES),
        {"service": {"name": "api", "patch": {"hostname": "{{.Service.Labels.motto}}"}}},
        {"service": {"name": "shop_web", "patch": {"ports": None, "volumes": None, "runtime": "process"}}},
        {"drain": ["node_0"]},
        {"loss": ["node_0"]},
        {"loss": "each"},
    ],
}
"""The bodies of the routes that a read token may POST to, by the end of their path."""


def list_text_fields(kind: types.Type, path: str = "") -> Iterator[str]:
    match kind:
        case types.StructType():
            for field in kind.fields:
                yield from list_text_fields(field.type, extend_path(path, field.name))
        case types.DictType():
            yield from list_text_fields(kind.value_type, extend_path(path, "*"))
        case types.UnionType():
            for choice in kind.types:
                yield from list_text_fields(choice, path)
        case types.CollectionType():
            yield from list_text_fields(kind.item_type, path)
        case types.Metadata():
            yield from list_text_fields(kind.type, path)
        case types.IntType() | types.FloatType() | types.BoolType() | types.NoneType():
            pass
        case _:
            yield path


def list_read_routes(rights: dict[str, str]) -> list[tuple[str, str]]:
    return [tuple(route.split()) for route, need in rights.items() if need in ("read", "own-read", "own-part")]


def list_requests(method: str, route: str, call: str) -> Iterator[tuple[str, object]]:
    """Yield the path and the body of each request to a route."""
    names = re.findall(r"\{(\w+)\}", route)
    parts = PATH_PARTS | {"call": [call]}
    bodies = [None]
    if method != "GET":
        bodies = BODIES[max([end for end in BODIES if route.endswith(f"/{end}")], key=len)]
    queries = ["", *QUERIES.get(route.rpartition("/")[2], ())] if method == "GET" else [""]
    for values, query, body in product(product(*[parts[name] for name in names]), queries, bodies):
        yield route.format(**dict(zip(names, values, strict=True))) + query, body


def read_everything(shop: Shop) -> dict[str, str]:
    """Ask every route that a read token may use, which includes all that the dashboard shows."""
    call = json.loads(shop.ask(shop.reader, "GET", "/clusters/0/service")[1])["service_id"]
    answers = {}
    for method, route in list_read_routes(SERVER_RIGHTS):
        is_answered = False
        for path, body in list_requests(method, route, call):
            status, answers[f"{method} {path} {body}"] = shop.ask(shop.reader, method, path, body)
            is_answered |= status == 200
        assert is_answered, f"give {route} something to show: {[*answers.values()][-1]}"
    for _, route in list_read_routes(NODE_RIGHTS):
        status, answers[f"node {route}"] = shop.ask_node(route)
        assert status == 200, route
    return answers | {"stream": shop.read_event_stream()}


def test_each_text_of_a_spec_is_either_public_or_never_reaches_a_read_token() -> None:
    fields = set(list_text_fields(types.type_info(ServiceSpec)))
    texts = [*list_texts(make_spec(MARKER)), *list_texts(make_single_spec(MARKER))]
    marked = {path for path, text in texts if MARKER in text}
    undecided = [field for field in sorted(fields - PUBLIC) if not fnmatch.filter(marked, field)]
    assert undecided == [], "add these to PUBLIC in public_fields.py, or with a marker to make_spec"
    assert PUBLIC - fields == {"volumes.driver_opts.type", "volumes.driver_opts.device"}

    with deployed_shop(MARKER) as shop:
        answers = read_everything(shop)
        assert MARKER in shop.ask(ADMIN, "GET", "/clusters/0/services/shop_web")[1]
    assert [request for request, text in answers.items() if MARKER in text] == []
    for failure in ("cannot run ('serve', '<hidden>')", "check <hidden>"):
        assert failure in answers["stream"]

    # Whatever is derived from a value, such as a digest or base64, would differ for another value.
    with deployed_shop(OTHER_MARKER) as shop:
        other_answers = read_everything(shop)
    assert {request: text for request, text in answers.items() if other_answers[request] != text} == {}


# -- guesses


def rename_web(document: dict[str, Any]) -> dict[str, Any]:
    services = dict(document["services"])
    services["site"] = services.pop("web")
    return {"services": services}


def move_password(guess: str) -> dict[str, Any]:
    """The danger of a lost credential is not reported if the credential has only moved."""
    spec = make_spec("guess") | {"secrets": [], "env": {"NEW_PASSWORD": guess, "NEW_URL": f"pg://app:{guess}@db"}}
    return {"service": {"name": "shop_web", "spec": spec | {"image": "web:2"}}}


GUESSES = {
    "stack": lambda guess: {"stack": {"name": "shop", "document": make_document(guess)}},
    "renamed service": lambda guess: {"stack": {"name": "shop", "document": rename_web(make_document(guess))}},
    "spec": lambda guess: {"service": {"name": "api", "spec": make_single_spec(guess)}},
    "patch": lambda guess: {"service": {"name": "shop_web", "patch": make_spec(guess)}},
    "moved password": move_password,
}


@pytest.mark.parametrize("kind", GUESSES)
def test_a_plan_is_the_same_for_a_right_and_a_wrong_guess(shop: Shop, kind: str) -> None:
    right, wrong = GUESSES[kind](MARKER), GUESSES[kind](OTHER_MARKER)
    assert shop.plan(ADMIN, right) != shop.plan(ADMIN, wrong)
    planned = shop.plan(shop.reader, right)
    assert "services" in planned, planned
    assert planned == shop.plan(shop.reader, wrong)


def list_changes(plan: dict[str, Any]) -> dict[str, tuple[Any, Any]]:
    changes = [change for service in plan["services"] for change in service["changes"]]
    return {change["field"]: (change["before"], change["after"]) for change in changes}


def test_the_plan_of_a_read_token_shows_images_and_new_variables_and_says_what_it_omits(shop: Shop) -> None:
    document = make_document(OTHER_MARKER, tag=3)
    document["services"]["sick"]["environment"] = {"LEVEL": "debug"}

    planned = shop.plan(shop.reader, {"stack": {"name": "shop", "document": document}})

    variables = {"env.MOTTO": ("<hidden>", None), "env.LEVEL": (None, "<hidden>")}
    assert list_changes(planned) == {"image": ("web:2", "web:3")} | variables
    assert "omits changed values" in planned["warnings"][-1]["message"]


def test_a_patch_of_a_read_token_only_changes_what_it_names(shop: Shop) -> None:
    patch = {"description": "the shop", "env": {"MOTTO": MARKER}}
    planned = shop.plan(shop.reader, {"service": {"name": "shop_web", "patch": patch}})
    assert list_changes(planned) == {"description": ("", "the shop"), "env.MOTTO": ("<hidden>", "<hidden>")}


# -- other tokens, and the command


def test_a_deploy_token_keeps_the_values_of_its_own_stack_only(shop: Shop) -> None:
    token = shop.create_token("blog", "read", "deploy:blog")
    listed = json.loads(shop.ask(token, "GET", "/clusters/0/services")[1])["results"]
    assert [service["name"] for service in listed if MARKER in str(service)] == ["blog_web"]
    document = {"services": {"web": {"image": "blog", "command": "serve"}}}
    planned = shop.plan(token, {"stack": {"name": "blog", "document": document}})
    assert list_changes(planned) == {"command": (["serve", MARKER], ["serve"])}


def test_a_read_token_gets_a_file_with_the_names_of_variables(shop: Shop) -> None:
    answer = json.loads(shop.ask(shop.reader, "GET", "/clusters/0/stacks/blog/document")[1])
    assert "image: blog" in answer["document"] and "<hidden>" in answer["document"]


def test_a_read_token_is_not_told_that_a_file_has_changed_because_it_cannot_compare_it(shop: Shop, tmp_path) -> None:
    file = "name: files\nservices: {web: {image: web, configs: [main]}}\nconfigs: {main: {file: main.cf}}"
    (tmp_path / "compose.yaml").write_text(file)
    (tmp_path / "main.cf").write_text(MARKER)

    def run(token: str, *words: str) -> str:
        return shop.served.run(*words, env={"RAFTYARD_TOKEN": token}).output

    with chdir(tmp_path):
        run(ADMIN, "up", "--no-wait")
        assert "has changed" not in run(shop.reader, "status")
        (tmp_path / "main.cf").write_text(OTHER_MARKER)
        assert "has changed" in run(ADMIN, "status")
        run(ADMIN, "down", "--yes")


@pytest.mark.parametrize("options", [(), ("--json",)])
def test_the_command_prints_no_values_in_a_plan_whatever_its_token(shop: Shop, tmp_path, options) -> None:
    file = tmp_path / "compose.json"
    document = make_document(OTHER_MARKER, tag=3)
    document["services"]["new"] = {"image": "new", "command": OTHER_MARKER}
    file.write_text(json.dumps(document))
    for token in (ADMIN, shop.reader):
        ran = shop.served.run("plan", "stack", "-c", str(file), "shop", *options, env={"RAFTYARD_TOKEN": token})

        assert "web:3" in ran.output
        assert MARKER not in ran.output and OTHER_MARKER not in ran.output
        assert ("env.MOTTO" in ran.output, "omits changed values" in ran.output) == (token == ADMIN, token != ADMIN)
