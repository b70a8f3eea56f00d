"""Which DNS records are ours, which addresses they get, and which settings are accepted."""

import configparser
from pathlib import Path

import pytest

from raftyard.actors.dns.addresses import select_addresses
from raftyard.actors.dns.plans import RecordSet, plan_zone
from raftyard.actors.dns.providers import OCTODNS, PROVIDERS, hide_credentials, read_zone
from raftyard.actors.dns.verdicts import Observation, merge_verdicts
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.state.values.dns import DnsZone, WebHost

ZONE = DnsZone(name="z", provider="bind", names=("former.z", "deleted.z"), addresses=("removed",))
READY = {"1": "ready", "2": "ready", "::1": "ready", "::2": "ready"}


def sets(text: str) -> tuple[RecordSet, ...]:
    rows = [part.split() for part in text.split(",") if part]
    return tuple([RecordSet(name=name, type=kind, addresses=tuple(addresses)) for name, kind, *addresses in rows])


@pytest.mark.parametrize(
    ("domain", "records", "changes"),
    [
        ("z", "z NS, z MX, *.z A other", "z A 1 2"),
        ("a.z", "a.z A 1, a.z AAAA ::2, ssh.z A 1", "a.z A 1 2, a.z AAAA ::1 ::2"),
        ("a.z", "a.z A 1 2 removed", "a.z A 1 2"),
        ("a.z", "former.z A removed", "former.z A 1 2, a.z A 1 2"),
        ("a.z", "a.z A 1 other", ""),
        ("a.z", "a.z AAAA ::other", ""),
        ("a.z", "a.z CNAME", ""),
        ("z", "z ALIAS", ""),
        ("b.a.z", "a.z NS", ""),
        ("*.a.z", "", "*.a.z A 1 2"),
        ("b.a.z", "*.z A other", ""),
        ("a.z", "*.z CNAME", ""),
        ("a.z", "*.z A 1", "*.z A 1 2"),
        ("a.z", "*.z A other, _acme.a.z TXT", "a.z A 1 2"),
    ],
)
def test_only_our_sets_and_missing_ones_are_written(domain: str, records: str, changes: str) -> None:
    assert plan_zone(ZONE, [domain], sets(records), READY).changes == sets(changes)


@pytest.mark.parametrize(
    ("listed", "verdicts", "wanted"),
    [
        ("1 2", "ready failing", "1 2"),
        ("1 2", "ready down", "1"),
        ("1 2", "down failing", "1 2"),
        ("1", "ready returning", "1"),
        ("1", "ready failing", "1"),
        ("1", "down returning", "2"),
        ("removed", "down down", "removed"),
    ],
)
def test_a_set_follows_the_verdicts_and_is_never_emptied(listed: str, verdicts: str, wanted: str) -> None:
    plan = plan_zone(ZONE, ["z"], sets(f"z A {listed}"), READY | dict(zip("12", verdicts.split(), strict=True)))
    assert plan.entries[0].wanted == tuple(wanted.split())


def test_only_aliases_for_other_names_are_looked_up() -> None:
    records = [RecordSet(name=name, type="CNAME", target=target) for name, target in (("www.z", "z"), ("a.z", "cdn"))]
    assert plan_zone(ZONE, ["z", "www.z", "a.z"], records, READY).aliases == ["a.z"]


def test_hosts_with_only_ipv6_get_aaaa_records() -> None:
    assert plan_zone(ZONE, ["z"], (), {"::1": "ready"}).changes == sets("z AAAA ::1")


def test_names_and_addresses_are_forgotten_once_no_record_of_ours_has_them() -> None:
    assert plan_zone(ZONE, [], sets("former.z A removed"), {"1": "ready"})[1:] == (("former.z",), ("1", "removed"))
    assert plan_zone(ZONE, [], sets("former.z A other"), {"1": "ready"})[1:] == ((), ("1",))


def test_an_address_is_down_after_ten_seconds_and_back_after_sixty_without_a_failure() -> None:
    seen, changes = Observation(), {}
    for now_s in range(0, 130, 2):
        before, seen = seen, seen.after_probe(now_s, now_s, is_ready=now_s not in (*range(7), *range(20, 40), 50))
        changes |= {now_s: seen.verdict} if seen.verdict != before.verdict else {}
    assert list(changes) == [0, 8, 20, 28, 40, 50, 52, 112]
    assert " ".join(changes.values()) == "failing ready failing down returning down returning ready"


@pytest.mark.parametrize(
    ("reached", "ready"),
    [
        ({"a": "a", "b": "bc", "c": "bc"}, "bc"),  # The first host has lost its public network.
        ({"a": "ab", "b": "abc", "c": "bc"}, "abc"),
        ({"a": "a", "b": "b"}, "ab"),  # A firewall only admits a CDN.
        ({"a": "ab"}, "ab"),
    ],
)
def test_an_address_works_if_another_host_reaches_it(reached: dict[str, str], ready: str) -> None:
    reports = {host: {at: "ready" if at in seen else "down" for at in "abc"} for host, seen in reached.items()}
    merged = merge_verdicts({at: at for at in "abc"}, reports)
    assert "".join([at for at, verdict in merged.items() if verdict == "ready"]) == ready


def test_private_and_shared_addresses_are_not_published() -> None:
    hosts = [
        WebHost(host_id="a", addresses=("192.0.2.9", "192.0.2.1", "192.0.2.2", "10.0.0.1", "2001:db8::1")),
        WebHost(host_id="b", addresses=("192.0.2.9", "127.0.0.1")),
    ]
    assert select_addresses(hosts, private=False) == {"192.0.2.1": "a", "2001:db8::1": "a"}
    assert select_addresses(hosts, private=True) == {"10.0.0.1": "a", "127.0.0.1": "b"}


@pytest.mark.parametrize(
    "wrong", [{"API_KEY": ""}, {"TOKEN": "hunter2"}, {"HOST": "http://ns"}, {"PORT": "x"}, {"API_KEY": "hunter2\nx"}]
)
def test_wrong_settings_are_named_without_their_values(wrong: dict[str, str]) -> None:
    with pytest.raises(InvalidCall, match=next(iter(wrong))) as raised:
        read_zone("z", "powerdns", {"HOST": "ns", "API_KEY": "hunter2"} | wrong, is_private=False)
    assert "hunter2" not in str(raised.value)


def test_errors_of_providers_lose_their_credentials() -> None:
    zone = read_zone("Example.COM.", "powerdns", {"host": "ns", "api_key": "hunter2"}, is_private=False)
    assert (zone.name, hide_credentials("ns refuses hunter2", zone)) == ("example.com", "ns refuses ***")


def test_the_extra_has_the_packages_that_servers_install() -> None:
    setup = configparser.ConfigParser()
    setup.read(Path(__file__).parents[4] / "setup.cfg", encoding="utf-8")
    assert setup["options.extras_require"]["dns"].split() == [OCTODNS, *[one.requirement for one in PROVIDERS.values()]]
