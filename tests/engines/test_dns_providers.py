"""octoDNS as a server installs and runs it, against real BIND and PowerDNS, and a stand-in for Cloudflare's API."""

import json
import os
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from name_servers import KEY, PIP_SETTINGS, NameServer, bind, powerdns, skip_without_name_servers
from network_hosts import NetworkHost

from raftyard.actors.dns.live import LiveDns
from raftyard.actors.dns.plans import RecordSet
from raftyard.actors.dns.providers import PROVIDERS, read_zone
from raftyard.actors.state.values.dns import DnsZone

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests"), pytest.mark.timeout(300)]
ONE, TWO = "203.0.113.1", "203.0.113.2"


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> LiveDns:
    return LiveDns(tmp_path_factory.mktemp("data"), "0.0.0.0", 80, "")


@pytest.fixture(autouse=True)
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[NetworkHost]:
    """The test runs in a network that has only loopback."""
    skip_without_name_servers()
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name, value in PIP_SETTINGS.items():
        monkeypatch.setenv(name, value)
    made = NetworkHost(1, tmp_path / "host")
    made.run("ip", "address", "add", made.address, "dev", "lo")
    with made.entered():
        yield made
    made.close()


@pytest.fixture(params=[bind, powerdns])
def server(host: NetworkHost, request: pytest.FixtureRequest) -> Iterator[NameServer]:
    with request.param(host, "shop.test", [f"ZONE A {ONE}", "Big.ZONE AAAA 2001:DB8:0::1"]) as started:
        yield started


def zone_at(server: NameServer, name: str = "shop.test", **settings: str) -> DnsZone:
    return read_zone(name, server.provider, server.settings | settings, is_private=False)


def record(name: str, *addresses: str) -> RecordSet:
    return RecordSet(name=f"{name}shop.test", type="AAAA" if ":" in addresses[0] else "A", addresses=addresses)


def test_only_the_given_sets_change(world: LiveDns, server: NameServer) -> None:
    zone, before = zone_at(server), server.records()
    read = world.exchange(zone, (), ())
    assert record("big.", "2001:db8::1") in read.records
    changes = record("", ONE, TWO), record("*.apps.", TWO), record("new.", "2001:db8::2")

    answer = world.exchange(zone, read.records, changes)

    assert (answer.problem, answer.written) == ("", changes)
    assert answer.records == world.exchange(zone, (), ()).records
    added = {f"shop.test. 60 IN A {TWO}", f"*.apps.shop.test. 60 IN A {TWO}", "new.shop.test. 60 IN AAAA 2001:db8::2"}
    assert server.records() == before | added
    assert not world.exchange(zone, read.records, [record("", TWO)]).written, "the zone has changed since it was read"


def test_wrong_settings_are_explained(world: LiveDns, server: NameServer) -> None:
    secret = next(name for name, value in server.settings.items() if value == KEY)
    wrong = zone_at(server, **{secret: "d3Jvbmc="}), zone_at(server, "other.test"), zone_at(server, PORT="9")

    key, zone, port = [world.exchange(zone, (), ()).problem for zone in wrong]

    assert "signature" in key or "unauthorized" in key
    assert "NOTAUTH" in zone or "no such zone" in zone
    assert port == "Connection refused"


def test_a_refused_name_fails_alone(world: LiveDns, host: NetworkHost) -> None:
    with bind(host, "shop.test") as server:
        records = world.exchange(zone_at(server), (), ()).records
        answer = world.exchange(zone_at(server), records, [record("denied.", ONE), record("", ONE)])

        assert answer.problem == "denied.shop.test cannot be written: Unable to perform update: REFUSED"
        assert server.addresses("") == [ONE]


def test_a_failed_installation_is_tried_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    world = LiveDns(tmp_path, "0.0.0.0", 80, "")
    zone = read_zone("shop.test", "powerdns", {"HOST": "127.0.0.1", "API_KEY": KEY}, is_private=False)
    with monkeypatch.context() as offline:
        offline.delenv("PIP_FIND_LINKS")
        assert "pip cannot install octodns_powerdns (No matching" in world.exchange(zone, (), ()).problem

    assert world.exchange(zone, (), ()).problem == "Connection refused"
    monkeypatch.delenv("PIP_FIND_LINKS")
    assert LiveDns(tmp_path, "0.0.0.0", 80, "").exchange(zone, (), ()).problem == "Connection refused"


class CloudflareApi(BaseHTTPRequestHandler):
    """Only knows zones and records, like a token without access to page rules."""

    server: Any

    def answer(self) -> None:
        records, name = self.server.records, self.path.partition("?")[0].rpartition("/")[2]
        body, found = self.rfile.read(int(self.headers.get("Content-Length", 0))), []
        if self.command == "GET":
            listed = [one | {"id": id} for id, one in records.items()]
            found = {"zones": [{"id": "z", "name": "shop.test"}], "dns_records": listed}[name]
        elif self.command == "DELETE":
            del records[name]
        else:
            records["new" if self.command == "POST" else name] = json.loads(body)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"result": found, "result_info": {"count": len(found), "per_page": 50}}).encode())

    do_GET = do_POST = do_PUT = do_DELETE = answer


def test_cloudflare_keeps_its_proxy_and_gets_a_short_ttl(world: LiveDns, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PROVIDERS["cloudflare"].defaults, "api_url", "http://127.0.0.1:8080")
    zone = read_zone("shop.test", "cloudflare", {"TOKEN": KEY}, is_private=False)
    proxied = {"name": "shop.test", "type": "A", "ttl": 1, "proxied": True, "comment": "ours", "tags": ["a:b"]}
    with HTTPServer(("127.0.0.1", 8080), CloudflareApi) as api:
        Thread(target=api.serve_forever, daemon=True).start()
        api.records = {}
        assert world.exchange(zone, (), ()).records == ()
        api.records = {"1": proxied | {"content": ONE}, "2": proxied | {"content": TWO}}
        answer = world.exchange(zone, [record("", ONE, TWO)], [record("", TWO), record("new.", TWO)])
        api.shutdown()

    new = {"name": "new.shop.test", "type": "A", "ttl": 60, "proxied": False, "content": TWO}
    assert (answer.problem, api.records) == ("", {"2": proxied | {"content": TWO}, "new": new})
