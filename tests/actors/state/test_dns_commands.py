"""DNS zones in the log: who may add names to them, and what a restored cluster keeps."""

import msgspec
import pytest

from raftyard.actors.state import ClusterState
from raftyard.actors.state.recovery import keep_one_host, prepare_new_machine
from raftyard.actors.state.specs.domains import Domain
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.dns import DnsState, DnsZone, WebHost

STORED = (
    ["store-dns-zone", {"name": "shop.test", "provider": "hetzner", "settings": {"TOKEN": "old"}}],
    ["claim-dns-records", "shop.test", ["shop.test"], ["192.0.2.1"]],
    ["record-web-host", {"host_id": "", "addresses": ["192.0.2.1"], "translated": ""}],
    ["store-dns-zone", {"name": "other.test", "provider": "bind", "is_private": True}],
    ["forget-dns-zone", "other.test"],
)
"""Log entries of rules 14."""


def refusal(state: ClusterState, command: c.Command) -> str:
    outcome = state.apply(state.applied_index + 1, 1, command)
    state.restore(state.snapshot())
    return "" if outcome.ok else outcome.reason


@pytest.fixture
def state() -> ClusterState:
    state = ClusterState()
    first = c.PassTime(clock_ms=1, term=1, rules=c.RULES), c.AddNode(name="node_0", host="a", port=1, capacity=9)
    for command in (*first, *[c.decode(msgspec.msgpack.encode(entry)) for entry in STORED]):
        assert not refusal(state, command)
    return state


def test_new_settings_keep_what_is_ours(state: ClusterState) -> None:
    refusal(state, c.StoreDnsZone(zone=DnsZone(name="shop.test", provider="hetzner", settings={"TOKEN": "new"})))

    [zone] = state.domains.dns().zones
    assert (zone.settings, zone.names, zone.addresses) == ({"TOKEN": "new"}, ("shop.test",), ("192.0.2.1",))
    assert state.domains.dns().hosts == (WebHost(addresses=("192.0.2.1",)),)


def test_the_token_of_a_stack_keeps_its_names_and_claims_no_others(state: ClusterState) -> None:
    def deploy(*names: str, stacks: tuple[str, ...] | None = ("shop",)) -> str:
        spec = ServiceSpec(image="web", domains=tuple([Domain(name=name) for name in names]))
        command = c.PutStack(name="shop", services=(("shop_web", spec),))
        return refusal(state, c.Authored(author="ci", command=command, stacks=stacks))

    assert not deploy("www.shop.test", stacks=None)
    assert not deploy("www.shop.test", "myshop.test")
    for name in ("shop.test", "mail.shop.test", "*.shop.test"):
        assert f"adding {name} to the managed DNS zone shop.test needs the right admin" in deploy(name)


def test_a_restored_cluster_owns_no_addresses_and_a_trial_has_no_zones(state: ClusterState) -> None:
    keep_one_host(state, ())
    prepare_new_machine(state, 0, is_trial=False)
    assert [zone.addresses for zone in state.domains.dns().zones] == [()] and not state.domains.dns().hosts

    prepare_new_machine(state, 0, is_trial=True)
    assert state.domains.dns() == DnsState()
