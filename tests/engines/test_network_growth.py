"""A project that was taken over on one server gets a domain, more replicas and two more hosts, while people use it."""

import os
import subprocess
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event

import pytest
from moving_project import MovingProject
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [
    pytest.mark.engines,
    pytest.mark.compose,
    pytest.mark.timeout(900),
    pytest.mark.release("long-host-tests"),
]

FILE = """
x-server: &server
  image: busybox:1
  init: true
  restart: unless-stopped
  command: sh -c 'echo hello >/tmp/index.html && exec httpd -f -p 3000 -h /tmp'
services:
  editor: {<<: *server, ports: ["1880:3000"]}
  api: {<<: *server, ports: ["8080:3000"], depends_on: [db]}
  db: {image: "redis:7", command: redis-server --appendonly yes, restart: always, volumes: ["data:/data"]}
volumes:
  data:
"""
OWNER, STRANGER = "10.0.0.253", "10.0.0.254"
GUARD = f"iptables -I DOCKER-USER -i lan -p tcp -m conntrack --ctorigdstport 1880 --ctdir ORIGINAL ! -s {OWNER} -j DROP"
DOMAIN = "editor: {x-raftyard: {domains: [editor.test]}}"
SCALED = "api: {scale: 3, x-raftyard: {direct_ports: false}}"
COUNT = "raftyard exec api.1 -- sh -c '(echo INCR visits; sleep 0.5) | nc -w 5 db 6379'"


def is_served(host: Host, port: int, source: str) -> bool:
    connection = HTTPConnection(host.address, port, timeout=1, source_address=(source, 0))
    with suppress(OSError, HTTPException), closing(connection):
        connection.request("GET", "/")
        return connection.getresponse().status == 200
    return False


@contextmanager
def visitors(hosts: list[Host]) -> Iterator[Counter[tuple[str, bool]]]:
    """Count by source whether the editor has answered. The stranger tries all hosts."""
    answers: Counter[tuple[str, bool]] = Counter()
    is_over = Event()

    def keep_visiting(host: Host, source: str) -> None:
        while not is_over.wait(0.1):
            answers[source, is_served(host, 1880, source)] += 1

    with ThreadPoolExecutor(len(hosts) + 1) as threads:
        visits = [(hosts[0], OWNER), *[(host, STRANGER) for host in hosts]]
        visiting = [threads.submit(keep_visiting, *visit) for visit in visits]
        try:
            yield answers
        finally:
            is_over.set()
    for thread in visiting:
        thread.result()


def list_replicas(host: Host) -> list[str]:
    return sorted(host.docker("ps", "--quiet", "--filter", "label=raftyard.stack=shop").split())


@pytest.mark.parametrize("new_hosts", [("redis:7",)], indirect=True)
def test_an_address_that_docker_user_blocks_is_refused_throughout(new_hosts: list[Host], tmp_path: Path) -> None:
    first, *others = new_hosts
    cluster = SharedCluster([first])
    server = {"RAFTYARD_API": f"http://{first.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PLAIN_HTTP": "1"}
    shop = MovingProject(tmp_path / "shop", os.environ | server | {"DOCKER_HOST": first.engine_url})
    shop.write(FILE)
    shop.run("docker compose up -d")
    subprocess.run(["ip", "address", "add", f"{OWNER}/24", "dev", "lan"], check=True)
    first.run(*GUARD.split())
    until(lambda: is_served(first, 1880, OWNER), PATIENCE_S)

    def release(*services: str, code: int = 0) -> str:
        shop.write(f"services: {{{', '.join(services)}}}", "compose.override.yaml")
        return shop.run("raftyard up", code=code)

    with visitors(new_hosts) as answers:
        shop.run("raftyard up --yes")
        assert shop.run(COUNT) == ":1"
        release(DOMAIN)
        visit = f"curl -ksf -m 3 --noproxy * --resolve editor.test:443:{first.address} https://editor.test"
        until(lambda: shop.start(visit).communicate()[0] == "hello\n", PATIENCE_S)

        assert "DOCKER-USER" in shop.run("raftyard scale api=3", code=1)
        assert "direct_ports: false" in release(DOMAIN, "api: {scale: 3}", code=1)
        assert "move from Docker to Raftyard's proxy" in release(DOMAIN, SCALED)
        assert not first.docker("ps", "--quiet", "--filter", "name=raftyard-connector")

        replicas, failures = list_replicas(first), answers[OWNER, False]
        for host in others:
            cluster.join(host)
        [node] = cluster.ask(first, "GET", "permissions")["host"]["nodes"]
        assert "shop_api stays on this host: its stack has Docker's networks" in shop.run(f"raftyard node drain {node}")
        assert "Docker publishes its ports there" in shop.run(f"raftyard node drain {node} --wait")
        shop.start("raftyard status").communicate()
        shop.run(f"raftyard node activate {node}")
        assert [list_replicas(host) for host in new_hosts] == [replicas, [], []]
        assert answers[OWNER, False] == failures

        output = release(DOMAIN, SCALED)
        assert "restart once" in output and "keeps its containers" not in output
        assert all(map(list_replicas, new_hosts)) and shop.run(COUNT) == ":2"
        until(lambda: all(is_served(host, 8080, STRANGER) for host in new_hosts), PATIENCE_S)
        assert shop.run("docker run --rm --network shop_default redis:7 redis-cli -h db get visits") == "2"
        assert "is up to date" in release(DOMAIN, SCALED)
        assert is_served(first, 1880, OWNER)
        cluster.wait_until_well()
    assert answers[STRANGER, False] and not answers[STRANGER, True]
