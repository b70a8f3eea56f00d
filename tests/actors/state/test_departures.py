"""Who has the domains and ports of a service that has left its stack, and what is stored about it."""

import pytest
from recorded_states import restore_upgraded
from released_stack import ReleasedStack

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.releases.exclusive_resources import NamedSpec, list_conflicts
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.departures import Leaver

SITE = {"image": "web", "domains": ["shop.example.com"], "ports": [{"published": 8080, "target": 80}]}


def rename(successor, author=None):
    """Replace web by app, which has not started yet."""
    shop = ReleasedStack()
    first = c.PutStack(name="shop", services=(("shop_web", read_spec(SITE, name="shop_web")),))
    second = c.PutStack(
        name="shop", services=(("shop_app", read_spec(successor, name="shop_app")),), leavers=(Leaver(name="shop_web"),)
    )
    for command in (first, second):
        shop.finish()
        assert shop.do(command if author is None else c.Authored(author=author, stacks=("shop",), command=command)).ok
    return shop


def take_step(state):
    web = state.service_table().known("shop_web")
    step = state.choose_departure_step(web, state.clock_ms())
    return c.AdvanceDeparture(name="shop_web", chosen_at=state.find_last_decision(web), departure=step)


def holders(state):
    withheld = [name for name, _ in state.service_table().withheld_ports()]
    return [site.service for site in state.domains.sites()], withheld


@pytest.mark.parametrize("author", [None, "token"])
def test_the_domain_and_the_port_move_together_once_the_successor_runs(author):
    shop = rename(SITE, author)
    shop.do(take_step(shop.state))
    assert holders(shop.state) == (["shop_web"], ["shop_app"])
    shop.settle()
    shop.report(shop._list_news())
    shop.do(take_step(shop.state))
    assert holders(shop.state) == (["shop_app"], ["shop_web"])
    shop.finish()
    shop.do(take_step(shop.state))
    assert (holders(shop.state), [*shop.images()]) == ((["shop_app"], []), ["shop_app"])


def test_a_new_guard_does_not_wait_for_the_successor():
    shop = rename({"image": "web", "domains": [{"name": "shop.example.com", "allow": ["192.0.2.0/24"]}]})
    [site] = shop.state.domains.sites()
    assert (site.service, site.settings.allow) == ("shop_web", ("192.0.2.0/24",))


def test_the_successor_can_be_changed_but_no_other_service_gets_the_port():
    shop = rename(SITE)
    assert shop.do(c.PutService(name="shop_app", spec=read_spec(SITE | {"replicas": 2}, name="shop_app"))).ok
    assert shop.do(c.RemoveService(name="shop_app")).ok
    assert shop.do(c.PutService(name="other", spec=read_spec(SITE, name="other"))).code == "domain-taken"
    assert take_step(shop.state).departure is not None


def test_a_decision_that_a_deployment_has_overtaken_is_ignored():
    shop = rename(SITE)
    shop.finish()
    removal = take_step(shop.state)
    spec = read_spec(SITE | {"image": "bad"}, name="shop_app")
    shop.do(c.PutStack(name="shop", services=(("shop_app", spec),), leavers=(Leaver(name="shop_web"),)))
    assert removal.departure is None and shop.do(removal).duplicate
    assert "shop_web" in shop.images()


def test_a_departure_that_was_stored_with_rules_19_continues():
    state = restore_upgraded("recorded_departure.base64")
    assert holders(state) == (["shop_web"], ["shop_app"])
    assert [*state.newest_release("shop").services] == ["shop_app"]
    web = state.service_table().known("shop_web")
    removal = c.AdvanceDeparture(name="shop_web", chosen_at=state.find_last_decision(web))
    assert state.apply(state.applied_index + 1, 1, removal).ok
    assert holders(state) == (["shop_app"], [])
    state.check()


def mount(source, **keys):
    return {"volumes": [{"type": "bind" if source[0] == "/" else "volume", "source": source, "target": "/d"} | keys]}


def network(name="back", **keys):
    return {"networks": {name: keys}}


def port(mode):
    return {"ports": [{"published": 80, "mode": mode}]}


SUBNET = {"subnets": [{"subnet": "10.5.0.0/24"}]}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (mount("data"), mount("data"), "data"),
        (mount("/srv/shop"), mount("/srv/shop/db"), "data"),
        (mount("data"), mount("data", read_only=True), None),
        (mount("data", shared=True), mount("data", shared=True), None),
        (port("ingress"), port("ingress"), None),
        (port("ingress"), port("host"), "port"),
        ({"network_mode": "host"}, {"network_mode": "host"}, "port"),
        ({}, network("default", aliases=["old"]), "name"),
        (network(aliases=["db"]), network("front", aliases=["db"]), None),
        (network(ipv4_address="10.5.0.2", **SUBNET), network(ipv4_address="10.5.0.2", **SUBNET), "address"),
        (network(**SUBNET), network("front", **SUBNET), "subnet"),
        ({"devices": ["/dev/ttyUSB0:/dev/a:rwm"]}, {"devices": ["/dev/ttyUSB0:/dev/b:rwm"]}, "device"),
    ],
)
def test_what_two_services_cannot_both_have(old, new, expected):
    old, new = [
        NamedSpec(name, read_spec({"image": "app"} | keys, name=name))
        for name, keys in (("shop_old", old), ("shop_new", new))
    ]
    assert [resource for resource, _ in list_conflicts("shop", old, new)] == ([expected] if expected else [])
