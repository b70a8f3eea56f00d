"""Tokens with rights against a complete cluster, over REST: who may do what, and who is named as the author."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from falcon.testing import Result, TestClient

from raftyard.actors.frontdoor.access.tokens import TokenTable
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.system import Virtual
from raftyard.api.app import create_app
from raftyard.api.security import Guard
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow


class Server:
    """A server in virtual time, whose own token is `secret`."""

    def __init__(self, system: Virtual) -> None:
        self._system = system
        tokens = TokenTable(lambda: system.wall_ns // 1_000_000)
        start_orchestrator(system, OrchestratorSettings(nodes=3, tokens=tokens, own_ports=(8000,)))
        system.run(2.0)
        self._client = TestClient(create_app(ActorClusters(system), Guard(token="secret", tokens=tokens)))

    def run(self, time_s: float) -> None:
        self._system.run(time_s)

    def ask(self, token: str, method: str, path: str, json: Any = None, **headers: str) -> Result:
        headers["Authorization"] = f"Bearer {token}"
        more = {} if json is None else {"json": json}
        return self._client.simulate_request(method, path, headers=headers, host="localhost", **more)

    def get(self, path: str, token: str = "secret") -> Any:
        answer = self.ask(token, "GET", path)
        assert answer.status_code == 200, answer.text
        return answer.json

    def token(self, name: str, *rights: str) -> str:
        made = self.ask("secret", "POST", "/tokens", {"name": name, "rights": rights})
        assert made.status_code == 201, made.text
        return str(made.json["token"])


@pytest.fixture
def server() -> Iterator[Server]:
    with Virtual(seed=1) as system:
        yield Server(system)


def test_every_change_has_an_author_in_the_versions_of_a_service_and_in_events(server: Server) -> None:
    anna = server.token("anna", "admin")
    server.ask("secret", "PUT", "/clusters/0/services/web", {"image": "web:1"})
    server.ask(anna, "PATCH", "/clusters/0/services/web", {"image": "web:2"})
    server.ask(anna, "POST", "/clusters/0/service", {"container": {"name": "called"}, "replicas": 1})
    server.ask(anna, "POST", "/clusters", {"nodes": 1})
    server.ask(anna, "DELETE", "/clusters/1")
    server.ask(anna, "DELETE", "/clusters/0/nodes/node_2")

    web = server.get("/clusters/0/services/web")
    assert (web["version_author"], web["earlier"][0]["version_author"]) == ("anna", "admin")
    events = server.get("/events?limit=1000")["results"]
    authors = {event["kind"]: event["data"].get("author") for event in events}
    by_anna = ("call-submitted", "cluster-created", "cluster-removed", "node-removed", "service-set")
    assert [authors[kind] for kind in by_anna] == ["anna"] * len(by_anna)
    assert authors["token-created"] == "admin"
    assert authors["tasks-placed"] is None, "a decision of the leader"


def test_a_token_for_a_stack_cannot_publish_a_port_of_the_server(server: Server) -> None:
    ci = server.token("ci", "deploy:shop")

    def deployed(port: int) -> Result:
        web = {"image": "web", "ports": [f"{port}:80"]}
        return server.ask(ci, "PUT", "/clusters/0/stacks/shop", {"services": {"web": web}})

    assert deployed(8000).json["detail"].startswith("this token may not use port 8000/tcp")
    assert deployed(8080).status_code == 200


def test_answers_about_releases_have_no_secrets_and_are_not_for_tokens_of_other_stacks(server: Server) -> None:
    stack = "/clusters/0/stacks/shop"
    own, other, reader = server.token("a", "deploy:shop"), server.token("b", "deploy:blog"), server.token("c", "read")
    for tag in "123":
        web = {"image": f"web:{tag}", "environment": {"PASSWORD": f"hunter{tag}"}, "secrets": ["key"]}
        web["command"] = f"serve pg://app:hunter{tag}@db"
        document = {"services": {"web": web}, "secrets": {"key": {"content": f"hunter{tag}"}}}
        assert server.ask("secret", "PUT", stack, document).status_code < 300
        server.run(10)
    paths = [f"{stack}/releases", f"{stack}/rollback", f"{stack}/rollback?to_release=1"]
    shown = [server.get(path, token) for path in paths for token in (own, reader, "secret")]
    paths += ["/clusters/0/services/shop_web/rollback?to_release=1", "/clusters/0/services/shop_web"]
    shown += [server.get(path, reader) for path in (*paths, "/events?limit=1000")]
    assert {server.ask(other, "GET", path).status_code for path in paths} <= {403, 404}
    for token, confirm, status in [(other, True, 403), (reader, True, 403), (own, False, 409), (own, True, 200)]:
        answer = server.ask(token, "POST", f"{stack}/rollback", {"to_release": 1, "confirm": confirm})
        assert answer.status_code == status, answer.text
        shown.append(answer.json)
    assert "hunter" not in str(shown)
    assert server.get(paths[0])["results"][0]["author"] == "a"


def test_a_token_works_at_once_and_not_after_its_removal(server: Server) -> None:
    viewer = server.token("viewer", "read")
    assert server.ask(viewer, "GET", "/clusters/0/services").status_code == 200
    assert server.ask(viewer, "PUT", "/clusters/0/services/web", {}).status_code == 403

    assert server.ask("secret", "DELETE", "/tokens/viewer").status_code == 200
    assert server.ask(viewer, "GET", "/clusters/0/services").status_code == 401


BANK = {
    "image": "redis",
    "command": ["redis-server", "--requirepass", "hunter2"],
    "env": {"DB_PASSWORD": "hunter2"},
    "secrets": [{"target": "/run/secrets/key", "content": "hunter2"}],
}


def test_nobody_can_move_a_hidden_password_to_where_it_is_shown(server: Server) -> None:
    server.ask("secret", "PUT", "/clusters/0/services/bank", BANK)
    patch = {"command": ["/start.sh", "<hidden>"]}
    plan = {"service": {"name": "bank", "patch": patch}}
    planned = server.ask(server.token("viewer", "read"), "POST", "/clusters/0/plan", plan)
    changed = server.ask("secret", "PATCH", "/clusters/0/services/bank", patch)
    for answer in (planned, changed):
        assert answer.json["detail"] == "bank would show the hidden value in command to everybody who may read"


def test_a_plan_does_not_tell_a_reader_whether_a_guess_is_right(server: Server) -> None:
    server.ask("secret", "PUT", "/clusters/0/services/bank", BANK)
    viewer = server.token("viewer", "read")

    def changes(token: str, **service: Any) -> list[str]:
        planned = server.ask(token, "POST", "/clusters/0/plan", {"service": {"name": "bank"} | service})
        return [change["field"] for one in planned.json["services"] for change in one["changes"]]

    assert changes("secret", spec=BANK) == changes(viewer, patch={"env": {"DB_PASSWORD": "<hidden>"}}) == []
    wrong = json.loads(json.dumps(BANK).replace("hunter2", "hunter3"))
    assert changes("secret", spec=wrong) == ["command", "env.DB_PASSWORD", "secrets./run/secrets/key"]
    assert changes(viewer, spec=BANK) == changes(viewer, spec=wrong) == []
    assert changes(viewer, patch={"env": {"DB_PASSWORD": "hunter3"}}) == ["env.DB_PASSWORD"]
    assert changes(viewer, patch={"env": {"DB_PASSWORD": "hunter2"}}) == ["env.DB_PASSWORD"]


def test_readers_neither_see_nor_test_the_password_of_a_domain(server: Server) -> None:
    web = {"image": "shop", "x-raftyard": {"domains": [{"name": "shop.test", "password": ["ops:sesame"]}]}}
    document = {"services": {"web": web}}
    assert server.ask("secret", "PUT", "/clusters/0/stacks/shop", document).status_code == 200
    server.run(3)
    viewer = server.token("viewer", "read")
    wrong = json.loads(json.dumps(document).replace("sesame", "barley"))
    for guess in (document, wrong):
        planned = server.ask(viewer, "POST", "/clusters/0/plan", {"stack": {"name": "shop", "document": guess}})
        assert planned.json["services"][0]["changes"] == []
        assert "omits changed values" in planned.json["warnings"][0]["message"]
    paths = ("services", "services/shop_web", "stacks/shop/document", "stats", "state", "health", "events")
    shown = planned.text + "".join(server.ask(viewer, "GET", f"/clusters/0/{path}").text for path in paths)
    assert ('"password":["<hidden>"]' in shown, "sesame" in shown, "$6$" in shown) == (True, False, False)


SHOP = {"services": {"web": {"image": "shop", "environment": {"GREETING": "hello"}}}}


class TestDeploying:
    """`ci` may only deploy the stack `shop`. The others have secrets, volumes, networks, ports and domains."""

    @pytest.fixture
    def server(self) -> Iterator[Server]:
        with Virtual(seed=1) as system:
            server = Server(system)
            blog = {
                "services": {
                    "db": {
                        "image": "db",
                        "volumes": ["data:/data"],
                        "ports": ["8080:80"],
                        "environment": {"MOTTO": "hidden treasure"},
                        "x-raftyard": {"domains": ["blog.example.com"]},
                    }
                },
                "volumes": {"data": None},
            }
            for stack in ("blog", "shop_db"):
                assert server.ask("secret", "PUT", f"/clusters/0/stacks/{stack}", blog).status_code == 200, stack
                blog = {"services": {"db": {"image": "db", "volumes": ["data:/data"]}}, "volumes": {"data": None}}
            self.ci = server.token("ci", "deploy:shop")
            yield server

    def put(self, server: Server, web: dict[str, Any], stack: str = "shop", **top: Any) -> Result:
        document = {"services": {"web": {"image": "shop"} | web}} | top
        return server.ask(self.ci, "PUT", f"/clusters/0/stacks/{stack}", document)

    def test_it_deploys_its_stack_and_follows_it(self, server: Server) -> None:
        assert self.put(server, {"ports": ["8081:80"]}).status_code == 200
        server.run(10)
        assert server.get("/clusters/0/stacks/shop", self.ci)["running"] == 1
        assert server.get("/clusters/0/services/shop_web", self.ci)["version_author"] == "ci"
        assert len(server.get("/clusters/0/services/shop_web/tasks", self.ci)["results"]) == 1
        assert server.ask(self.ci, "GET", "/clusters/0/services/shop_web/logs").status_code == 200
        assert server.get("/clusters/0/health", self.ci)["headline"] == "All is well: the only replica is running."
        assert server.ask(self.ci, "POST", "/clusters/0/services/shop_web/restart").status_code == 200
        assert server.ask(self.ci, "DELETE", "/clusters/0/stacks/shop").status_code == 200

    def test_no_request_shows_it_anything_of_other_stacks(self, server: Server) -> None:
        """All GET requests of the document, for names of others."""
        self.put(server, {})
        paths = server.get("/openapi.json")["paths"]
        names = {"stack": "blog", "service": "blog_db", "volume": "blog_data", "task": "1", "node": "node_0"}
        names |= {"cluster": "0", "source": "node_0", "target": "node_1", "call": "1"}
        allowed = []
        for path in [path for path, operations in paths.items() if "get" in operations]:
            for accept in ("application/json", "text/plain", "text/event-stream"):
                answer = server.ask(self.ci, "GET", path.format(**names), Accept=accept)
                assert "blog" not in answer.text or answer.status_code == 403, path
                if answer.status_code == 200:
                    allowed.append(path)
        of_own_stacks = {"/clusters/{cluster}/health", "/clusters/{cluster}/requests"}
        assert set(allowed) == {"/openapi.json", "/healthz", "/readyz", *of_own_stacks}

    def test_the_name_of_a_service_does_not_decide_to_which_stack_it_belongs(self, server: Server) -> None:
        self.put(server, {})
        for path in ("", "/logs", "/tasks"):
            assert server.ask(self.ci, "GET", f"/clusters/0/services/shop_db_db{path}").status_code == 403
        assert server.ask(self.ci, "POST", "/clusters/0/services/shop_db_db/restart").status_code == 403

    def test_it_cannot_take_what_others_have(self, server: Server) -> None:
        volume = {"volumes": {"db_data": None}}
        for web, top, told in [
            ({"volumes": ["db_data:/data"]}, volume, "volume shop_db_data"),
            ({"networks": ["db_default"]}, {"networks": {"db_default": None}}, "network shop_db_default"),
            ({"networks": ["db_new"]}, {"networks": {"db_new": None}}, "network shop_db_new"),
            ({"ports": ["8080:80"]}, {}, "port 8080/tcp"),
            ({"ports": ["127.0.0.1:8080:80"]}, {}, "port 8080/tcp"),
            ({"x-raftyard": {"domains": ["blog.example.com/login"]}}, {}, "domain blog.example.com"),
        ]:
            answer = self.put(server, web, **top)
            assert (answer.status_code, told in answer.json["detail"]) == (403, True), answer.text
            assert "blog_db" not in answer.text
            document = {"services": {"web": {"image": "shop"} | web}} | top
            planned = server.ask(self.ci, "POST", "/clusters/0/plan", {"stack": {"name": "shop", "document": document}})
            assert (planned.status_code, planned.json["detail"]) == (403, answer.json["detail"])
        assert self.put(server, {}, stack="blog").status_code == 403
        assert server.ask("secret", "GET", "/clusters/0/stacks/shop").status_code == 404, "nothing was deployed"

    def test_it_cannot_take_the_volumes_that_a_removed_stack_has_left(self, server: Server) -> None:
        server.run(5)
        assert server.ask("secret", "DELETE", "/clusters/0/stacks/shop_db").status_code == 200
        own, others = [({"volumes": [f"{name}:/data"]}, {name: None}) for name in ("data", "db_data")]
        refused = self.put(server, others[0], volumes=others[1])
        assert (refused.status_code, "shop_db_data" in refused.json["detail"]) == (403, True)
        for _ in range(2):
            assert self.put(server, own[0], volumes=own[1]).status_code == 200
            server.run(5)
            assert server.ask(self.ci, "DELETE", "/clusters/0/stacks/shop").status_code == 200

    def test_it_keeps_a_volume_that_it_has_when_a_similar_stack_follows(self, server: Server) -> None:
        web, volumes = {"volumes": ["new_data:/data"]}, {"new_data": None}
        assert self.put(server, web, volumes=volumes).status_code == 200
        assert server.ask("secret", "PUT", "/clusters/0/stacks/shop_new", SHOP).status_code == 200
        assert self.put(server, web | {"image": "shop:2"}, volumes=volumes).status_code == 200

    def test_a_refusal_names_the_right_and_how_to_get_it(self, server: Server) -> None:
        answer = self.put(server, {}, stack="blog")
        assert answer.json["detail"].startswith("PUT /clusters/0/stacks/blog needs the right deploy:blog; token ci")
        assert "raftyard token create NAME --deploy blog" in answer.json["hint"]
        answer = self.put(server, {"volumes": ["/:/host"]})
        assert "needs the right admin" in answer.json["detail"]

    def test_plans_only_contain_its_stack(self, server: Server) -> None:
        planned = server.ask(self.ci, "POST", "/clusters/0/plan", {"stack": {"name": "shop", "document": SHOP}})
        assert [service["name"] for service in planned.json["services"]] == ["shop_web"]
        for plan in (
            {"stack": {"name": "blog", "document": SHOP}},
            {"service": {"name": "blog_db", "patch": {"replicas": 2}}},
            {"loss": ["node_0"]},
            {"stack": {"name": "shop", "document": {"services": {"web": {"image": "a", "privileged": True}}}}},
        ):
            assert server.ask(self.ci, "POST", "/clusters/0/plan", plan).status_code == 403, plan

    def test_it_only_runs_commands_in_images_that_it_could_deploy(self, server: Server) -> None:
        services = {"web": {"image": "web:1"}, "agent": {"image": "agent:1", "privileged": True}}
        assert server.ask("secret", "PUT", "/clusters/0/stacks/shop", {"services": services}).status_code == 200
        runner, runs = server.token("runner", "deploy:shop", "exec"), "/clusters/0/services/shop_{}/temporary"
        assert server.ask(runner, "POST", runs.format("web"), {"image": "web:2"}).json["spec"]["image"] == "web:2"
        for change in ({"image": "agent:2"}, {"env": {"LD_PRELOAD": "/tmp/own.so"}}):
            refused = server.ask(runner, "POST", runs.format("agent"), change)
            assert refused.status_code == 403 and "needs the right admin" in refused.text
            assert server.ask("secret", "POST", runs.format("agent"), change).status_code == 201
        assert server.ask(server.token("shell", "exec"), "POST", runs.format("web"), {"image": "a"}).status_code == 403

    def test_it_only_runs_a_service_of_a_file_that_it_could_deploy(self, server: Server) -> None:
        agent = {"image": "agent:1", "privileged": True}
        server.ask("secret", "PUT", "/clusters/0/stacks/shop", {"services": {"agent": agent}})
        runner = server.token("runner", "deploy:shop", "exec")

        def run(name: str, service: dict, token: str = runner, stack: str = "shop") -> int:
            path = f"/clusters/0/stacks/{stack}/services/{stack}_{name}/temporary"
            return server.ask(token, "POST", path, {"services": {name: service}}).status_code

        assert run("tool", {"image": "tool"}) == run("tool", agent, token="secret") == 201
        document = {"services": {"tool": {"image": "tool", "depends_on": ["db"]}, "db": {"image": "db"}}}
        path = "/clusters/0/stacks/shop/services/shop_tool/temporary"
        assert server.ask(runner, "POST", path, document).status_code == 201
        assert run("tool", agent) == run("agent", agent | {"image": "agent:2"}) == 403
        assert run("tool", {"image": "tool"}, token=self.ci) == run("tool", {"image": "tool"}, stack="blog") == 403

    def test_with_the_right_to_run_commands_it_does_so_in_its_own_stack(self, server: Server) -> None:
        self.put(server, {})
        server.run(10)
        runs = "/clusters/0/services/{}/temporary"
        refused = server.ask(self.ci, "POST", runs.format("shop_web"))
        assert refused.json["hint"].endswith("token create NAME --deploy STACK --exec")
        runner = server.token("runner", "deploy:shop", "exec")
        made = server.ask(runner, "POST", runs.format("shop_web"))
        assert made.status_code == 201, made.text
        server.run(5)
        path = f"/clusters/0/services/{made.json['name']}"
        [task] = server.get(f"{path}/tasks", runner)["results"]
        command = {"command": ["true"]}
        assert server.ask(runner, "POST", f"/clusters/0/tasks/{task['id']}/channels", command).status_code == 200
        assert server.ask(runner, "DELETE", path).status_code == 200

        for service in ("blog_db", "shop_db_db"):
            [other] = server.get(f"/clusters/0/services/{service}/tasks")["results"]
            assert server.ask(runner, "POST", runs.format(service)).status_code == 403
            assert server.ask(runner, "POST", f"/clusters/0/tasks/{other['id']}/channels", command).status_code == 403
            assert server.ask(runner, "DELETE", f"/clusters/0/services/{service}").status_code == 403
        reader = server.token("reader", "read", "exec")
        assert server.ask(reader, "POST", f"/clusters/0/tasks/{other['id']}/channels", command).status_code == 200
        assert server.ask(reader, "POST", runs.format("shop_web")).status_code == 403

    def test_a_right_concerns_one_cluster(self, server: Server) -> None:
        server.ask("secret", "POST", "/clusters", {"nodes": 1})
        server.run(3)
        assert server.ask(self.ci, "PUT", "/clusters/1/stacks/shop", SHOP).status_code == 403
        other = server.token("other", "deploy:1/shop")
        assert server.ask(other, "PUT", "/clusters/1/stacks/shop", SHOP).status_code == 200
        assert server.ask(other, "PUT", "/clusters/0/stacks/shop", SHOP).status_code == 403

    @pytest.mark.parametrize(("own", "other", "volume"), [("0", "prod", "data_prod"), ("prod", "0", "data")])
    def test_it_cannot_take_what_another_cluster_has(self, server: Server, own: str, other: str, volume: str) -> None:
        server.ask("secret", "POST", "/clusters", {"id": "prod", "nodes": 1})
        server.run(3)
        token = server.token("either", "deploy:shop", "deploy:prod/shop")

        def put(cluster: str, token: str, volume: str = "cache", **web: Any) -> Result:
            web |= {"image": "shop", "volumes": [f"{volume}:/data"]}
            document = {"services": {"web": web}, "volumes": {volume: None}}
            plan = {"stack": {"name": "shop", "document": document}}
            planned = server.ask(token, "POST", f"/clusters/{cluster}/plan", plan)
            answer = server.ask(token, "PUT", f"/clusters/{cluster}/stacks/shop", document)
            assert planned.status_code == answer.status_code
            return answer

        port, domain = {"ports": ["9000:80"]}, {"x-raftyard": {"domains": ["shop.example.com:80"]}}
        assert put(other, "secret", "data" if other == "prod" else "data_prod", **port, **domain).status_code == 200
        assert f"volume shop_{volume}, which does not belong" in put(own, token, volume).json["detail"]
        assert "port 9000/tcp" in put(own, token, **port).json["detail"]
        assert "domain shop.example.com" in put(own, token, **domain).json["detail"]
        assert put(own, token).status_code == 200
        assert put(own, "secret", **port).status_code == put(own, token, **port).status_code == 200

    def test_it_only_learns_which_volumes_of_its_own_stack_exist(self, server: Server) -> None:
        self.put(server, {"volumes": ["dir-data:/data"]}, volumes={"dir-data": None})
        server.run(5)
        asked = {"paths": ["/srv/data"], "volumes": ["dir-data", "db_data"]}
        answer = server.ask(self.ci, "POST", "/clusters/0/stacks/shop/mounts", asked)
        assert answer.json == {"refused": ["/srv/data"], "volumes": {"dir-data": ["shop_web"]}}

    def test_it_deploys_a_stack_with_backups_and_cannot_end_them(self, server: Server) -> None:
        web = {"volumes": ["data:/data"]}
        volumes = {"data": {"x-raftyard": {"backup": {"to": "/srv/backups", "password": "some-words"}}}}
        document = {"services": {"web": {"image": "shop"} | web}, "volumes": volumes}
        assert server.ask("secret", "PUT", "/clusters/0/stacks/shop", document).status_code == 200
        planned = server.ask(self.ci, "POST", "/clusters/0/plan", {"stack": {"name": "shop", "document": document}})
        assert planned.status_code == self.put(server, web | {"image": "shop:2"}, volumes=volumes).status_code == 200
        assert self.put(server, web, volumes={"data": None}).status_code == 403


def test_a_deploy_token_cannot_change_a_service_whose_mounts_control_the_machine(server: Server) -> None:
    def deploy(token: str, image: str) -> int:
        document = {"services": {"app": {"image": image, "volumes": ["/etc/cron.d:/host"]}}}
        return server.ask(token, "PUT", "/clusters/0/stacks/shop", document).status_code

    token = server.token("ci", "deploy:shop")
    deploy("secret", "app:1")

    assert (deploy(token, "app:1"), deploy(token, "app:2")) == (200, 403)


@pytest.mark.parametrize(("inner", "status"), [("/srv/other:/b", 200), ("/srv/a/b:/a/b", 200), ("/srv/a/b:/b", 403)])
def test_a_deploy_token_cannot_change_a_service_that_could_turn_a_mount_into_a_link(
    server: Server, inner: str, status: int
) -> None:
    def deploy(token: str, image: str) -> int:
        document = {"services": {"app": {"image": image, "volumes": ["/srv/a:/a", inner]}}}
        return server.ask(token, "PUT", "/clusters/0/stacks/shop", document).status_code

    token = server.token("ci", "deploy:shop")
    deploy("secret", "app:1")

    assert (deploy(token, "app:1"), deploy(token, "app:2")) == (200, status)
