"""The health URL on three hosts, and the recipe for keepalived in docs/visitors.md. Prints how long visitors wait."""

import re
import signal
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPException

import pytest
from network_cluster import start_cluster
from network_hosts import PATIENCE_S, NetworkHost, network, skip_without_namespaces
from waiting import until
from yard_process import ROOT

from raftyard.actors.ingress.domains.readiness import READY_PATH

pytestmark = [pytest.mark.engines, pytest.mark.release("visitors"), pytest.mark.timeout(600)]
FLOATING, DOMAIN = "10.0.0.100", "shop.example.com"


class Site:
    def __init__(self, hosts: list[NetworkHost], visitor: NetworkHost) -> None:
        self.hosts, self._visitor = hosts, visitor

    def get(self, address: str, port: int, path: str) -> tuple[int, str]:
        try:
            with self._visitor.entered(), closing(HTTPConnection(address, port, timeout=1)) as connection:
                connection.connect()
                if port == 443:
                    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                    connection.sock = context.wrap_socket(connection.sock, server_hostname=DOMAIN)
                connection.request("GET", path, headers={"Host": DOMAIN})
                response = connection.getresponse()
                return response.status, response.read().decode().strip()
        except OSError, HTTPException:
            return 0, ""

    def is_served(self, address: str) -> bool:
        return self.get(address, 443, "/")[0] == 200

    def expect(self, *answers: str) -> None:
        wanted = [(200 if word in ("ready", "alone") else 503 if word else 0, word) for word in answers]
        until(lambda: [self.get(host.address, 80, READY_PATH) for host in self.hosts] == wanted, PATIENCE_S)

    def holders(self) -> list[NetworkHost]:
        return [host for host in self.hosts if FLOATING in host.shell("ip -br address")]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    skip_without_namespaces()
    with network(tmp_path_factory.mktemp("visitors"), 4) as (*hosts, visitor):
        for host in hosts:
            host.environment |= {"RUNTIME": "process", "WEB_HOST": "0.0.0.0"}
        try:
            start_cluster(hosts)
            command = "sh -c 'exec python3 -m http.server $PORT'"
            hosts[0].shell(f"raftyard service create web --replicas 3 --domain {DOMAIN} --wait -- {command}")
            yield Site(hosts, visitor)
        finally:
            for host in hosts:
                host.end()
            for host in hosts:
                host.shell("raftyard replicas remove data --yes", code=None)


def test_the_last_survivor_keeps_its_visitors(site: Site) -> None:
    first, second, third = site.hosts
    site.expect("ready", "ready", "ready")
    with second.losing("input", "output"), third.losing("input", "output"):
        site.expect("alone", "", "")
        assert site.is_served(first.address)
    site.expect("ready", "ready", "ready")


def test_a_host_behind_a_wrong_firewall_leaves_its_visitors_to_the_majority(site: Site) -> None:
    rules = "type filter hook input priority 0; tcp dport 7998-7999 drop; tcp sport 7998-7999 drop;"
    site.hosts[0].run("nft", "-f", "-", text=f"table inet wrong {{\nchain input {{ {rules} }}\n}}\n")
    site.expect("cut-off", "ready", "ready")
    site.hosts[0].run("nft", "delete", "table", "inet", "wrong")
    site.expect("ready", "ready", "ready")


@contextmanager
def keepalived(host: NetworkHost, peers: list[NetworkHost]) -> Iterator[None]:
    config = re.search(r"global_defs[^`]*", (ROOT / "docs/visitors.md").read_text())[0]
    for number, address in ((2, peers[0].address), (3, peers[1].address), (100, FLOATING)):
        config = config.replace(f"203.0.113.{number}", address)
    file = host.folder / "keepalived.conf"
    file.write_text(config)
    command = host.inside("keepalived", "-nlGP", "-f", str(file), "-p", f"{file}.pid", "-r", f"{file}.vrrp")
    with subprocess.Popen(command, env=host.environment) as process:
        try:
            yield
        finally:
            process.terminate()


@contextmanager
def dropped_packets(host: NetworkHost) -> Iterator[None]:
    host.run("tc", "qdisc", "add", "dev", "eth0", "root", "pfifo", "limit", "0")  # Also those of ARP.
    with host.losing("input"):
        yield
    host.run("tc", "qdisc", "delete", "dev", "eth0", "root")


@contextmanager
def hung_proxy_without_server(host: NetworkHost) -> Iterator[None]:
    host.end(signal.SIGTERM)
    host.shell("kill -STOP $(cat data/.proxy/lock)")
    yield
    host.shell("kill -CONT $(cat data/.proxy/lock)")
    host.serve("raftyard serve")


@contextmanager
def drain(host: NetworkHost) -> Iterator[None]:
    host.shell(f"raftyard node drain {host.address}")
    yield
    host.shell(f"raftyard node activate {host.address}")


def test_a_floating_address_leaves_a_host_that_should_not_have_visitors(site: Site) -> None:
    with ExitStack() as stack:
        for host in site.hosts:
            stack.enter_context(keepalived(host, [other for other in site.hosts if other is not host]))
        for fault in (dropped_packets, dropped_packets, hung_proxy_without_server, drain):
            site.expect("ready", "ready", "ready")
            until(lambda: len(site.holders()) == 1 and site.is_served(FLOATING), PATIENCE_S)
            [holder] = site.holders()
            with fault(holder):
                began_s = time.monotonic()
                until(lambda old=holder: set(site.holders()) - {old} and site.is_served(FLOATING), PATIENCE_S)
                print(f"{fault.__name__}: served by another host after {time.monotonic() - began_s:.1f} s")
