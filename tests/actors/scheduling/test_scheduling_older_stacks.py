"""Stacks from release 0.5 keep their ports, networks and domains. Never record their snapshots again."""

from base64 import b64decode
from copy import deepcopy
from pathlib import Path

import pytest
from control_loop import ControlLoop

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.networking import Destination
from raftyard.actors.problems.networking.missing_settings import find_missing_settings
from raftyard.actors.problems.networking.published_ports import list_published_ports
from raftyard.actors.state.specs.service import has_docker_networks
from raftyard.actors.state.values import commands as c

pytestmark = pytest.mark.slow

NETWORKS = {
    "local": {"driver_opts": {"com.docker.network.bridge.host_binding_ipv4": "127.0.0.1"}},
    "vault": {"internal": True},
}
STACKS = {
    # It was taken over. `many` and `late` were added afterwards.
    "shop": {
        "web": {"ports": ["8080:80"], "labels": {"traefik.http.routers.web.rule": "Host(`shop.test`)"}},
        "admin": {"ports": ["8081:80"], "networks": ["local"]},
        "pair": {"ports": ["0.0.0.0:8082:80", "[::]:8082:80"], "network_mode": "bridge"},
        "many": {"ports": ["8083:80"], "scale": 2},
        "late": {"network_mode": "bridge"},
    },
    "blog": {
        "admin": {"ports": ["9081:80"], "networks": ["local"]},
        "db": {"ports": ["9082:80"], "networks": ["vault"]},
    },
}


def write_file(stack, **changes):
    services = {name: {"image": "app"} | keys | changes.get(name, {}) for name, keys in STACKS[stack].items()}
    return deepcopy({"services": services, "networks": NETWORKS})


def upgrade(rules=17):
    loop = ControlLoop()
    loop.state.restore(b64decode(Path(__file__).with_name(f"recorded_networking_{rules}.base64").read_text()))
    loop.index = 100
    loop.upgrade()
    return loop


def deploy(loop, stack, file):
    """Return the stored specs, and the lines that the file lacks."""
    read = read_stack(stack, file, destination=Destination(loop.state.recall_stack(stack), ("n0",)))
    outcome = loop.do(c.PutStack(name=stack, services=read.services, like_compose=True))
    assert outcome.ok, outcome.reason
    specs = loop.state.recall_stack(stack).services
    return specs, find_missing_settings(stack, read, specs, "0.0.0.0")


@pytest.mark.parametrize("rules", [17, 18])
@pytest.mark.parametrize("stack", STACKS)
def test_the_same_file_changes_no_spec_also_after_down(stack, rules):
    loop = upgrade(rules)
    before = loop.state.recall_stack(stack).services
    assert deploy(loop, stack, write_file(stack))[0] == before
    loop.do(c.RemoveStack(name=stack))
    assert deploy(loop, stack, write_file(stack))[0] == before


@pytest.mark.parametrize("stack", STACKS)
def test_the_missing_lines_reproduce_them(stack):
    def describe(spec):
        return list_published_ports(spec, stack, "0.0.0.0"), spec.domains, spec.network_mode, has_docker_networks(spec)

    old, missing = deploy(upgrade(), stack, write_file(stack))
    new, _ = deploy(ControlLoop(1), stack, missing | write_file(stack, **missing["services"]))
    assert [*map(describe, new.values())] == [*map(describe, old.values())]


def test_nothing_opens_later():
    labels = {"traefik.http.routers.web.rule": "Host(`shop.test`) || Host(`private.test`)"}
    file = write_file("shop", web={"labels": labels}, admin={"x-raftyard": {"direct_ports": False}})
    specs, _ = deploy(upgrade(), "shop", file)
    assert [domain.name for domain in specs["shop_web"].domains] == ["shop.test"]
    assert [(port.mode, port.host_ip) for port in specs["shop_admin"].ports] == [("ingress", "127.0.0.1")]
