"""Managed DNS records on hosts with a real network, at BIND and PowerDNS at once. With -s, times are printed."""

import json
import re
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from threading import Event, Thread

import pytest
from domain_visitors import REPLICA, Authority, all_answer, look
from name_servers import KEY, PIP_SETTINGS, NameServer, bind, powerdns, running, skip_without_name_servers
from network_cluster import leader_of, start_cluster, wait_for_agreement
from network_hosts import PATIENCE_S, NetworkHost, network
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("dns"), pytest.mark.timeout(900)]

PAGE = """<script type=module>
for (;;) {
  const how = {mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(10000)};
  await fetch("https://shop.wiki.test/", how).then(() => fetch("/served", {cache: "no-store"}), () => {});
  await new Promise(done => setTimeout(done, 500));
}
</script>"""


def public(host: NetworkHost, prefix: str = "203.0.113.") -> str:
    return prefix + host.address.rpartition(".")[2]


class Site:
    """Three hosts with private and public addresses. The name servers, the authority and visitors are `outside`."""

    def __init__(self, hosts: list[NetworkHost], outside: NetworkHost, servers: list[NameServer]) -> None:
        self.hosts, self.outside, self.servers = hosts, outside, servers

    def deploy(self) -> None:
        """Each zone has records for its own name, which point at the first host, and none for `shop`."""
        first, second, _ = self.hosts
        start_cluster(self.hosts)
        (replica := first.folder / "replica.py").write_text(REPLICA)
        domains = "--domain example.com" + "".join(f" --domain {name}wiki.test" for name in ("", "shop.", "mail."))
        first.shell(f"raftyard service create web --replicas 3 {domains} --wait -- python3 {replica}")
        until(lambda: "DNS sends all visitors of wiki.test to one host" in second.shell("raftyard status"), PATIENCE_S)
        for server in self.servers:
            (second.folder / "dns.env").write_text("".join(f"{k}={v}\n" for k, v in server.settings.items()))
            print(second.shell(f"raftyard dns add {server.zone} --provider {server.provider} --settings-file dns.env"))
        first.shell(f"raftyard service update web {domains} --domain shop.example.com --wait")
        all_answer(self.outside, self.hosts, "shop.example.com")
        until(lambda: self.lists(self.hosts), PATIENCE_S)
        assert not self.events("domain-failed"), "the authority is only asked once the record exists"

    def lists(self, hosts: Sequence[NetworkHost]) -> bool:
        ipv4, ipv6 = sorted(map(public, hosts)), sorted([public(host, "2001:db8::") for host in hosts])
        wanted = (("", "A", ipv4), ("shop.", "A", ipv4), ("", "AAAA", ipv6))
        return all(server.addresses(name, kind) == at for server in self.servers for name, kind, at in wanted)

    def without(self, host: NetworkHost) -> list[NetworkHost]:
        return [other for other in self.hosts if other is not host]

    def events(self, kind: str) -> int:
        return sum(host.shell(f"raftyard events --all --kind {kind} -o json").count(kind) for host in self.hosts)

    def bind_updates(self) -> int:
        return (self.outside.folder / "programs.log").read_text().count("updating zone")

    def node(self, host: NetworkHost) -> str:
        return f"node_{self.hosts.index(host)}"


def use_resolver(host: NetworkHost, address: str) -> None:
    (host.folder / "resolv.conf").write_text(f"nameserver {address}\n")
    serve, mount = host.serve, "mount --bind resolv.conf /etc/resolv.conf"
    host.serve = lambda command: serve(f"unshare --mount sh -c '{mount} && exec {command}'")


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    skip_without_name_servers()
    with network(tmp_path, 4) as made, ExitStack() as stack:
        *hosts, outside = made
        for host in made:
            host.shell(f"ip address add {public(host)}/24 dev eth0")
            host.shell(f"ip address add {public(host, '2001:db8::')}/64 dev eth0 nodad && ip route add ::/0 dev eth0")
        records = "ZONE A 203.0.113.1", "ZONE AAAA 2001:db8::1"
        starts = bind(outside, "example.com", records), powerdns(outside, "wiki.test", records)
        servers = [stack.enter_context(start) for start in starts]
        authority = Authority(outside, 90 * 86_400, "127.0.0.1:5353")
        stack.callback(authority.close)
        for host in hosts:
            host.environment |= PIP_SETTINGS | {
                "RUNTIME": "process",
                "PUBLIC_HOST": public(host),
                "CERTIFICATES": f"https://{outside.address}:14000/dir",
                "CERTIFICATES_ROOT": str(authority.root),
            }
            use_resolver(host, outside.address)
            stack.callback(host.shell, "raftyard replicas remove data --yes", code=None)
            stack.callback(host.end)
        before = [server.records() for server in servers]
        site = Site(hosts, outside, servers)
        site.deploy()
        yield site
        for server, records in zip(servers, before, strict=True):
            for line in server.records() ^ records:
                assert re.match(rf"(shop\.)?{server.zone}\. 60 IN A", line)
        assert not any(KEY in host.log() for host in hosts)


def print_time(what: str, since_s: float, condition: Callable[[], object]) -> None:
    until(condition, PATIENCE_S)
    print(f"{what} after {time.monotonic() - since_s:.1f} s")


@contextmanager
def firefox(site: Site) -> Iterator[Callable[[], int]]:
    """Firefox asks for a page twice a second, and gives each request ten seconds. Yields a count of the answers."""
    outside, folder = site.outside, site.outside.folder
    (folder / "index.html").write_text(PAGE)
    (folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    (folder / "cluster.pem").write_text(site.hosts[0].call("GET", "/certificates")["authority"])
    policies = {"Certificates": {"Install": [f"{folder}/cluster.pem"]}, "DisableTelemetry": True}
    (folder / "policies.json").write_text(json.dumps({"policies": policies}))
    browser = (
        "mount --bind resolv.conf /etc/resolv.conf && mount --bind . /usr/lib/firefox-esr/distribution && "
        "mkdir profile && exec firefox-esr --headless --profile profile http://127.0.0.1:8080/"
    )
    with running(outside, "python3 -m http.server -b 127.0.0.1 8080"):
        until(lambda: outside.shell("ss -Htln sport = 8080"))
        with running(outside, f"unshare --pid --fork --mount-proc --kill-child sh -c '{browser}'"):
            yield lambda: (folder / "programs.log").read_text().count("GET /served")


def test_firefox_is_served_again_when_its_host_leads_and_drops_all_packets(site: Site) -> None:
    with firefox(site) as count_answers:
        until(count_answers, PATIENCE_S)
        number = re.search(r"(\d):443", site.outside.shell("ss -Htn state established dport = 443"))[1]
        lost = site.hosts[int(number) - 1]
        lost.shell(f"raftyard cluster transfer {site.node(lost)}")
        until(lambda: leader_of(site.hosts) is lost)
        with lost.losing("input", "output"):
            began_s = time.monotonic()
            print_time("the leader is withdrawn", began_s, lambda: site.lists(site.without(lost)))
            answers = count_answers()
            print_time("Firefox is served", began_s, lambda: count_answers() > answers)

    print_time("the host is listed again", time.monotonic(), lambda: site.lists(site.hosts))
    lost, other = site.without(leader_of(site.hosts))
    other.shell("raftyard dns remove wiki.test")
    site.servers = site.servers[:1]
    with lost.losing("input", "output"):
        began_s, sentence = time.monotonic(), f"of shop.wiki.test and wiki.test to {public(lost)}, which does not"
        print_time("a follower is withdrawn", began_s, lambda: site.lists(site.without(lost)))
        print_time("plain records are reported", began_s, lambda: sentence in other.shell("raftyard status", None))


class Visitor(Thread):
    """Keeps each address for the whole TTL after it was last listed, and uses all of them."""

    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self._site = site
        self.is_done = Event()
        self.answers: list[str | None] = []

    def run(self) -> None:
        site, expiry_s = self._site, {}
        while not self.is_done.wait(0.3):
            expiry_s |= dict.fromkeys(site.servers[0].addresses("shop."), time.monotonic() + 60)
            for host in [host for host in site.hosts if expiry_s.get(public(host), 0) > time.monotonic()]:
                seen = look(site.outside, host, "shop.example.com")
                self.answers.append(seen and seen[1])


def test_restarts_change_no_record_and_a_reboot_after_a_drain_fails_no_request(site: Site) -> None:
    updates, visitor = site.bind_updates(), Visitor(site)
    visitor.start()
    for host in site.hosts:
        host.end(signal.SIGTERM)
        host.serve("raftyard serve")
        wait_for_agreement(site.hosts)
    with leader_of(site.hosts).killed():
        count = len(visitor.answers)
        until(lambda: len(visitor.answers) > count + 130, PATIENCE_S)  # Longer than a withdrawal takes.
    wait_for_agreement(site.hosts)
    assert site.bind_updates() == updates and site.lists(site.hosts)

    drained, began_s = leader_of(site.hosts), time.monotonic()
    printed = drained.shell(f"raftyard node drain {site.node(drained)} --wait")
    print(printed, drained.shell("raftyard dns list"), f"drained after {time.monotonic() - began_s:.1f} s", sep="\n")
    with drained.losing("input", "output"):
        count = len(visitor.answers)
        until(lambda: len(visitor.answers) > count + 50, PATIENCE_S)
    visitor.is_done.set()
    visitor.join()

    print(f"{len(visitor.answers)} requests")
    assert "can be rebooted" in printed and set(visitor.answers) == {"web"}
