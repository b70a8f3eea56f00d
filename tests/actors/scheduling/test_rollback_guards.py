"""No rollback admits a visitor who is locked out, and no file has an open twin of a guarded route."""

import pytest
from control_loop import ControlLoop
from state_rules import new_state

from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.domains.kept_guards import keep_stack_guards
from raftyard.actors.state.values import commands as c

HASH = "$apr1$abcdefgh$H1Dvq9XFZuqalot7iQyDm1"


def domains(text):
    """Read `a.test a.test/admin=anna`: an open domain, and a path with a user."""
    routes = [word.partition("=") for word in text.split()]
    return [{"name": name, "password": f"{user}:{HASH}"} if user else name for name, _, user in routes]


def described(spec):
    return " ".join(
        sorted(
            route.name + route.path + "".join(f"={login.partition(':')[0]}" for login in route.password)
            for route in spec.domains
        )
    )


def deployed(first, *later):
    """Deploy one release with the first domains, and another one with each of the later ones."""
    loop = ControlLoop(1)
    for image, text in [("web:1", first), *[("web:2", text) for text in later]]:
        assert loop.put(image=image, domains=domains(text), update={"failure_action": "rollback"}).ok
    return loop


PASSED_GUARDS = {
    ("a.test=anna", "a.test=anna", "a.test"): "a.test=anna",
    ("a.test", "a.test a.test/admin=anna", "a.test", "b.test"): "a.test a.test/admin=anna",
}
"""Removing a guard is a release, too, so the guard returns with a rollback that passes it."""


@pytest.mark.parametrize("how", ["previous", "version", "automatic"])
@pytest.mark.parametrize(
    ("versions", "expected"),
    [
        (["a.test", "a.test", "a.test=anna"], "a.test=anna"),
        (["a.test=anna", "a.test=ben"], "a.test=ben"),
        (["a.test", "a.test a.test/admin=anna b.test"], "a.test a.test/admin=anna b.test"),
        (["a.test=anna a.test/public", "a.test=ben"], "a.test/public=ben a.test=ben"),
        (["a.test www.a.test", "b.test=anna"], "b.test=anna"),
        (["x.a.test=anna", "*.a.test=ben"], "*.a.test=ben x.a.test=ben"),
        (["a.test=anna a.test/x=anna", "a.test=ben"], "a.test/x=ben a.test=ben"),
        (["a.test=anna", "a.test"], "a.test=anna"),
        (["a.test=anna", "a.test=anna", "a.test"], "a.test"),
        (["a.test=anna", "a.test=ben", "b.test"], "a.test=ben"),
        (["a.test", "a.test=ben", "b.test"], "a.test=ben"),
        (["a.test a.test/admin=anna", "typo.test typo.test/admin=anna"], "a.test a.test/admin=anna"),
        (["a.test=anna a.test/x=ben", "a.test=anna"], "a.test/x=ben a.test=anna"),
        (["a.test", "b.test"], "a.test"),
        (["a.test", "a.test a.test/admin=anna", "b.test"], "a.test a.test/admin=anna"),
        (["a.test", "a.test a.test/admin=anna", "a.test", "b.test"], "a.test"),
        (["a.test", "a.test b.test=anna", "a.test"], "a.test"),
        (["a.test=anna a.test/x=anna", "a.test=ben", "b.test"], "a.test/x=ben a.test=ben"),
    ],
)
def test_a_rollback_restores_the_release_and_keeps_the_guards(versions, expected, how):
    loop = deployed(*versions)
    if how == "automatic":
        assert loop.do(c.FailUpdate(name="web", template=2, reason="no image")).ok
    else:
        assert loop.do(c.RollBackService(name="web", to_version=1 if how == "version" else None)).ok
    if how == "previous":
        expected = PASSED_GUARDS.get(tuple(versions), expected)
    service = loop.state.service("web")
    assert (service.spec.image, service.template, described(service.spec)) == ("web:1", 1, expected)


def test_a_port_that_was_public_stays_behind_the_new_guard():
    loop = ControlLoop(1)
    loop.put(image="web:1", ports=[{"published": 8080, "target": 80}])
    loop.put(image="web:2", domains=[{"name": "a.test", "allow": "10.0.0.0/8"}])
    assert loop.do(c.RollBackService(name="web")).ok
    spec = loop.state.service("web").spec
    assert (spec.image, spec.domains[0].allow) == ("web:1", ("10.0.0.0/8",))
    assert [port.host_ip for port in spec.ports] == ["127.0.0.1"]


def roll_back_under(rules, first, *later):
    """Apply the deployments of `deployed` and a rollback under older rules, and describe the resulting domains."""
    state = new_state(rules)
    for image, text in [("web:1", first), *[("web:2", text) for text in later]]:
        spec = read_spec({"image": image, "domains": domains(text), "update": {"failure_action": "rollback"}})
        assert state.apply(state.applied_index + 1, 1, c.PutService(name="web", spec=spec)).ok
    assert state.apply(state.applied_index + 1, 1, c.RollBackService(name="web")).ok
    state.check()
    return described(state.service("web").spec)


def test_a_rollback_in_an_older_log_keeps_its_meaning():
    assert roll_back_under(10, "a.test", "a.test=anna") == "a.test"


def test_a_rollback_under_rules_16_forgets_the_paths_of_skipped_versions():
    assert roll_back_under(16, "a.test", "a.test a.test/admin=anna", "b.test") == "a.test"


def put_shop(image, text):
    spec = read_spec({"image": image, "domains": domains(text)})
    return c.PutStack(name="shop", services=(("shop_web", spec),), document=text)


@pytest.mark.parametrize(
    "mistake", [put_shop("blog", ""), c.RemoveStack(name="shop"), c.RemoveService(name="shop_web")]
)
@pytest.mark.parametrize("first", ["a.test", "a.test=anna"])
def test_a_stack_keeps_the_guards_of_the_unfinished_release_that_its_rollback_skips(first, mistake):
    loop = ControlLoop(1)
    commands = put_shop("web:1", first), put_shop("web:2", "a.test=ben"), mistake, c.RollBackStack(name="shop")
    assert all(loop.do(command).ok for command in commands)
    spec = loop.state.service("shop_web").spec
    assert (spec.image, described(spec)) == ("web:1", "a.test=ben")
    assert not loop.state._tables.documents, "the old file would deploy the old guards"


def test_guards_follow_their_domain_when_a_rename_is_undone():
    restored = {"web": read_spec({"image": "web", "domains": domains("a.test=anna")})}
    current = {"site": read_spec({"image": "web", "domains": domains("a.test=ben a.test/admin=eve")})}
    assert described(keep_stack_guards(restored, current)["web"]) == "a.test/admin=eve a.test=ben"


@pytest.mark.parametrize("guarded", [0, 1])
def test_an_open_route_to_the_same_pages_is_refused(guarded):
    routes = [{"name": "a.test:80"}, {"name": "a.test/api:80", "strip_prefix": True}]
    routes[guarded]["allow"] = "10.0.0.1"
    with pytest.raises(InvalidCall, match="way around the guard"):
        read_spec({"image": "web", "domains": routes})
    routes[1]["name"] = "a.test/api:81"
    assert len(read_spec({"image": "web", "domains": routes}).ports) == 2
