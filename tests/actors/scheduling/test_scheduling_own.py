"""The secrets and published ports of services: nobody can read the secrets, and no port has two services."""

import msgspec
from control_loop import ControlLoop
from scheduling_plans import plan

from raftyard.actors.leader.answers.previews.plans import plan_view
from raftyard.actors.leader.answers.questions import answer_question
from raftyard.actors.messages import Question
from raftyard.actors.parsing.specs import merge, read_spec
from raftyard.actors.scheduling.preview.plan_requests import ServicePlanRequest
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c

SECRET = {"target": "/run/secrets/db", "content": "hunter2", "mode": 256}


def shown(loop, name="web"):
    view = answer_question(loop.state, Question(about="service", name=name), lambda node: node)
    return msgspec.json.decode(msgspec.json.encode(view))


def content(loop, name="web"):
    return [secret.content for secret in loop.state.service(name).spec.secrets]


def test_answers_and_events_do_not_contain_them():
    loop = ControlLoop(1)
    events = loop.put(image="a", secrets=[SECRET]).events
    events += loop.put(image="a", secrets=[SECRET | {"content": "hunter3"}]).events
    view = shown(loop)
    assert b"hunter" not in msgspec.json.encode([view, msgspec.to_builtins(events)])
    assert view["spec"]["secrets"] == [{"target": "/run/secrets/db", "mode": 256, "is_redacted": True}]
    assert view["earlier"][0]["spec"]["secrets"] == view["spec"]["secrets"]


def test_a_displayed_spec_that_is_sent_back_keeps_the_contents_of_its_secrets():
    loop = ControlLoop(1)
    loop.put(image="a", secrets=[SECRET])
    assert loop.put(**shown(loop)["spec"]).duplicate
    loop.put(**shown(loop)["spec"] | {"image": "b"})
    patched = merge(msgspec.convert(shown(loop)["spec"], ServiceSpec), {"replicas": 2})
    loop.put(**patched)
    assert content(loop) == ["hunter2"]
    loop.do(c.PutStack(name="shop", services=(("shop_web", read_spec({"secrets": [SECRET]})),)))
    again = read_spec(shown(loop, "shop_web")["spec"] | {"image": "b"})
    assert loop.do(c.PutStack(name="shop", services=(("shop_web", again),))).ok
    assert content(loop, "shop_web") == ["hunter2"]


def test_a_secret_that_is_not_known_has_to_be_sent():
    loop = ControlLoop(1)
    loop.put(image="a", secrets=[SECRET])
    other = {"target": "/run/secrets/other", "is_redacted": True}
    refusal = loop.put(image="a", secrets=[other])
    assert (refusal.code, refusal.reason) == (
        "unknown-secret",
        "web has no secret /run/secrets/other yet; send its content",
    )
    assert loop.put("api", image="a", secrets=[other]).code == "unknown-secret"


def test_a_plan_says_that_a_secret_changes_and_not_what_it_is():
    loop = ControlLoop(1)
    loop.put(image="a", secrets=[SECRET])
    for name in ("web", "new"):
        spec = read_spec({"image": "a", "secrets": [SECRET | {"content": "hunter3"}]})
        view = msgspec.json.encode(plan_view(plan(loop, ServicePlanRequest(name=name, spec=spec)), lambda node: node))
        assert b"secrets" in view and b"hunter" not in view


def test_a_port_of_a_service_is_published_by_one_only():
    loop = ControlLoop(3)
    loop.put("web", image="a", ports=[{"published": 80}])
    refusal = loop.put("api", image="a", ports=[{"published": 80}])
    assert refusal.code == "port-taken"
    told = "port 80/tcp is published by service web; publish api on another port, or remove it from web"
    assert refusal.reason == told
    for other in ({"protocol": "udp"}, {"mode": "host"}, {"host_ip": "127.0.0.2"}):
        assert loop.put("api", image="a", ports=[{"published": 80, **other}]).ok
    assert loop.put("api", image="a", ports=[{"published": 80, "host_ip": "0.0.0.0"}]).code == "port-taken"
    assert loop.put("web", image="b", ports=[{"published": 81}]).ok
    assert loop.put("api", image="a", ports=[{"published": 80}]).ok
    assert loop.do(c.RollBackService(name="web")).code == "port-taken"


def test_a_domain_belongs_to_one_service_only():
    loop = ControlLoop(3)
    loop.put("web", image="a", domains=["shop.test"])
    refusal = loop.put("api", image="a", domains=["shop.test"])
    assert refusal.code == "domain-taken"
    told = "shop.test belongs to service web; give api another domain or path, or remove it from web"
    assert refusal.reason == told
    assert loop.put("api", image="a", domains=["shop.test/api"]).ok
    assert [site.service for site in loop.state.domains.sites()] == ["web", "api"]
    assert loop.do(c.RemoveService(name="web")).ok
    assert [site.path for site in loop.state.domains.sites()] == ["/api"]
