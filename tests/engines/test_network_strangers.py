"""Real nginx and PostgreSQL, which only admit private addresses, refuse a stranger and admit a neighbour: through every
host, during a release, after a prune, and after the address for strangers was lost."""

import os
import re
import socket
import struct
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.error import HTTPError

import pytest
from engine_case import ask_engine
from network_hosts import PATIENCE_S, skip_without_namespaces
from shared_cluster import print_logs
from waiting import until
from yard_process import ROOT

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host, three_hosts
from raftyard.actors.programs.proxy.agreed import PROVIDE_STRANGER

pytestmark = [pytest.mark.engines, pytest.mark.release("visitors"), pytest.mark.timeout(600)]
STRANGER, NEIGHBOUR = "198.51.100.2", "10.0.0.254"
PRIVATE = ("127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")
WEB_PORT, DATABASE_PORT = 8080, 5432
ALLOW = " ".join(f"allow {network};" for network in PRIVATE)
NGINX = f"events {{}} http {{ server {{ listen 80; {ALLOW} deny all; root /etc/nginx; index nginx.conf; }} }}"
HBA = "local all all trust\n" + "".join(f"host all all {network} trust\n" for network in PRIVATE)
NGINX_FILES = re.compile(
    r"\./(lib|lib64|run|etc/(passwd|group)|usr/sbin/nginx|var/(lib|log)/nginx"
    r"|usr/lib(64|/[^/]+)?/(ld-linux[^/]+|lib(c|crypt|crypto|pcre2-8|ssl|z)\.so[.0-9]+))"
)
EXPECTED = {STRANGER: (403, "refused"), NEIGHBOUR: (200, "admitted")}


def write_file(release: int) -> dict:
    """The site is also in an internal network, whose name comes first."""
    web = {
        "image": "plain-nginx",
        "environment": {"RELEASE": str(release)},
        "ports": [f"{WEB_PORT}:80"],
        "networks": ["backend", "default"],
        "configs": [{"source": "nginx", "target": "/etc/nginx/nginx.conf"}],
        "deploy": {"update_config": {"order": "start-first", "monitor": "1s"}},
    }
    db = {
        "image": "postgres:15",
        "command": "postgres -c hba_file=/etc/pg_hba.conf",
        "environment": {"POSTGRES_PASSWORD": "unused", "RELEASE": str(release)},
        "ports": [f"{DATABASE_PORT}:5432"],
        "configs": [{"source": "hba", "target": "/etc/pg_hba.conf"}],
        "volumes": ["data:/var/lib/postgresql/data"],
    }
    return {
        "services": {"web": web, "db": db},
        "configs": {"nginx": {"content": NGINX}, "hba": {"content": HBA}},
        "networks": {"backend": {"internal": True}},
        "volumes": {"data": None},
    }


def request_page(host: Host, visitor: str) -> int:
    with closing(HTTPConnection(host.address, WEB_PORT, timeout=20, source_address=(visitor, 0))) as connection:
        try:
            connection.request("GET", "/")
            return connection.getresponse().status
        except OSError:
            return 0


def log_in(host: Host, visitor: str) -> str:
    """Send PostgreSQL's startup message. Returns an empty string if the database is not running."""
    startup = struct.pack(">I", 3 << 16) + b"user\0postgres\0\0"
    try:
        with socket.create_connection((host.address, DATABASE_PORT), 20, (visitor, 0)) as connection:
            connection.sendall(struct.pack(">I", 4 + len(startup)) + startup)
            answer = connection.recv(1_000)
    except OSError:
        return ""
    if b"no pg_hba.conf entry" in answer:
        return "refused"
    return "admitted" if answer.startswith(b"R") else ""


def visit(host: Host) -> dict[str, tuple[int, str]]:
    """Visit both services as a stranger and as a neighbour. Whatever else happens, the stranger must not get in."""
    answers = {visitor: (request_page(host, visitor), log_in(host, visitor)) for visitor in EXPECTED}
    assert set(answers[STRANGER]).isdisjoint(EXPECTED[NEIGHBOUR]), f"a stranger got in through {host.address}"
    return answers


def wait_until_expected(hosts: list[Host]) -> None:
    until(lambda: all(visit(host) == EXPECTED for host in hosts), PATIENCE_S)


def pack_nginx(image: Path) -> None:
    """Copy nginx out of the shop's files, which take a minute to load on each host."""
    files = ROOT / "build" / "engines" / "shop.tar"
    assert files.exists(), "run tests/engines/month/build-images first"
    with tarfile.open(files) as shop, tarfile.open(image, "w") as packed:
        for member in shop:
            if NGINX_FILES.fullmatch(member.name):
                packed.addfile(member, shop.extractfile(member) if member.isfile() else None)


@pytest.fixture(scope="module")
def images(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, ...]:
    skip_without_namespaces()
    image, engine = tmp_path_factory.mktemp("nginx") / "nginx.tar", os.environ["RAFTYARD_TEST_DOCKER"]
    pack_nginx(image)
    ask_engine(engine, "import", "--change", 'CMD ["nginx", "-g", "daemon off;"]', str(image), "plain-nginx")
    subprocess.run([ROOT / ".ci" / "engines", "import", engine, "postgres"], check=True)
    return "plain-nginx", "postgres:15", "traefik/whoami"


@pytest.fixture(params=[1, 3], ids=["one-host", "three-hosts"])
def hosts(request: pytest.FixtureRequest, images: tuple[str, ...]) -> Iterator[list[Host]]:
    with three_hosts(*images, count=request.param) as hosts:
        subprocess.run(["ip", "address", "add", f"{STRANGER}/32", "dev", "lan"], check=True)
        for host in hosts:
            host.run("ip", "route", "add", STRANGER, "dev", "lan")
        yield hosts
        print_logs(hosts)


def test_a_stranger_is_refused_and_a_neighbour_admitted(hosts: list[Host]) -> None:
    cluster, first = HostCluster(hosts), hosts[0]
    cluster.ask(first, "PUT", "stacks/shop", write_file(1))
    wait_until_expected(hosts)

    def list_containers() -> set[str]:
        return {id for host in hosts for id in host.docker("ps", "-q", "--filter", "label=raftyard.service").split()}

    def is_released() -> bool:
        pages.update((visitor, page) for host in hosts for visitor, (page, _) in visit(host).items())
        running = list_containers()
        return len(running) == len(old) and running.isdisjoint(old)

    old, pages = list_containers(), set()
    cluster.ask(first, "PUT", "stacks/shop", write_file(2))
    until(is_released, PATIENCE_S)
    assert pages == {(STRANGER, 403), (NEIGHBOUR, 200)}
    wait_until_expected(hosts)

    for host in hosts:
        host.docker("system", "prune", "--all", "--force")
    assert [visit(host) for host in hosts] == [EXPECTED] * len(hosts)

    for host in hosts:
        host.run(*PROVIDE_STRANGER.replace("replace", "delete").split())
    wait_until_expected(hosts)


def test_a_guarded_port_stays_closed_to_strangers(hosts: list[Host]) -> None:
    cluster, guarding = HostCluster(hosts), hosts[-1]
    guarding.run(*f"iptables -I DOCKER-USER -i lan ! -s {NEIGHBOUR} -p tcp --dport 80 -j REJECT".split())
    file = {"services": {"web": {"image": "traefik/whoami", "ports": [f"{WEB_PORT}:80"]}}}
    cluster.ask(hosts[0], "PUT", "stacks/shop", file)
    until(lambda: request_page(guarding, NEIGHBOUR) == 200, PATIENCE_S)
    assert [request_page(host, STRANGER) for host in hosts] == [0] * len(hosts)
    with pytest.raises(HTTPError) as refusal:
        cluster.ask(hosts[0], "PATCH", "services/shop_web", {"replicas": 2})
    with refusal.value:
        assert b"direct_ports: false" in refusal.value.read()
