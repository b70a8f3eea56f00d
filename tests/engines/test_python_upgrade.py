"""Three installed hosts of 0.9.0 move from Debian 12's Python to ours. The tests follow each other."""

from collections.abc import Iterator

import pytest
from network_hosts import skip_without_namespaces
from python_mirror import DOWNLOADED, MAKE_ENVIRONMENT, MIRROR
from rented_servers import PACKAGES, SERVERS, Rented, rented_servers
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.story, pytest.mark.release("upgrades"), pytest.mark.timeout(1800)]
PATIENCE_S = 120.0
SHOP = """
name: shop
services:
  web:
    image: traefik/whoami
    init: true
    ports: ["8080:80"]
    deploy: {replicas: 3}
  db:
    image: redis:7
    volumes: ["data:/data"]
    secrets: [key]
    configs: [{source: motto, mode: 0444}]
secrets:
  key: {file: key.txt}
configs:
  motto: {content: tea}
volumes:
  data:
    x-raftyard:
      backup:
        schedule: "30 3 1 1 *"
        to: s3:http://s3.example.com:9000/shop-backups
        password: teapot
        environment: {AWS_ACCESS_KEY_ID: ACCESS-KEY-ID, AWS_SECRET_ACCESS_KEY: SECRET-ACCESS-KEY}
"""
UPGRADE = ".venv/bin/raftyard upgrade --user root"
REDIS = "raftyard exec shop_db -- redis-cli"
REPLICAS = (
    "docker ps --quiet --filter label=raftyard.stack=shop | sort | xargs docker inspect -f '{{.Id}} {{.State.Pid}}'"
)
SERVICE = "readlink /opt/raftyard/current; systemctl show --property MainPID raftyard"
PYTHON = "realpath /opt/raftyard/current/bin/python"
IN_SITE = "docker exec $(docker ps -qf label=raftyard.service=shop_web | head -n 1)"
DB_ANSWERS = IN_SITE + " sh -c '{ echo PING; sleep 1; } | nc db 6379'"


@pytest.fixture(scope="module")
def rented(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rented]:
    """A cluster of the release with a shop, and the new version in a virtual environment on the first host."""
    skip_without_namespaces()
    if not PACKAGES.is_dir():
        pytest.skip("needs the packages that .ci/long downloads")
    with rented_servers(tmp_path_factory.mktemp("rented"), suite="bookworm") as rented:
        first, *others = SERVERS
        for name in SERVERS:
            rented.machines[name].use_earlier_wheels("bookworm")
        rented.machines[first].apt("install python3-venv")
        typed(rented, first, "python3 -m venv .venv && .venv/bin/pip install -q /srv/debian/bookworm/earlier.tar")
        typed(rented, first, ".venv/bin/raftyard install --yes")
        for name in others:
            typed(rented, first, f"raftyard install root@{SERVERS[name]} --yes")
        rented.machines[first].write("/home/root/compose.yaml", SHOP)
        rented.machines[first].write("/home/root/key.txt", "oolong")
        typed(rented, first, f"raftyard up && {REDIS} set order teapot")
        wait_until_well(rented)

        for name in SERVERS:
            rented.machines[name].use_packages_of("bookworm")
        rented.machines[first].apt("install pipx")
        typed(rented, first, f"{MAKE_ENVIRONMENT} && .venv/bin/pip install -q raftyard")
        yield rented


def typed(rented: Rented, name: str, command: str) -> str:
    ran = rented.type(name, command)
    print(f"{name}$ {command}\n{ran.stdout[-3_000:]}{ran.stderr}", flush=True)
    assert ran.returncode == 0, command
    return ran.stdout


def ask_all(rented: Rented, command: str) -> list[str]:
    return [rented.machines[name].shell(command) for name in SERVERS]


def wait_until_well(rented: Rented) -> None:
    """Wait until each host reports no problem, and its site reaches the database."""
    for name in SERVERS:
        machine = rented.machines[name]
        until(lambda: machine.run("raftyard status --exit-code").returncode == 0, PATIENCE_S)  # noqa: B023
        until(lambda: "PONG" in machine.run(DB_ANSWERS).stdout, PATIENCE_S)  # noqa: B023


def test_no_host_is_upgraded_if_one_cannot_get_python(rented: Rented) -> None:
    last = rented.machines["server3"]
    before, files = ask_all(rented, f"{SERVICE}; {REPLICAS}"), last.shell("ls -A /opt/raftyard")
    last.shell(f"mv /{MIRROR}/python.tar.zst /srv")

    refused = rented.type("server1", UPGRADE)

    print(refused.stdout)
    assert refused.returncode == 1
    assert "server3 has no Python" in refused.stdout and "All hosts keep their version" in refused.stdout
    assert ask_all(rented, f"{SERVICE}; {REPLICAS}") == before
    assert last.shell("ls -A /opt/raftyard") == files
    last.shell(f"mv /srv/python.tar.zst /{MIRROR}")


def test_all_hosts_are_upgraded_without_a_restarted_replica_or_a_lost_request(rented: Rented) -> None:
    assert set(ask_all(rented, PYTHON)) == {"/usr/bin/python3.11\n"}
    replicas, outside = ask_all(rented, REPLICAS), rented.outside
    sites = " ".join(f"http://{address}:8080" for address in SERVERS.values())
    visit = f"until [ -e /srv/enough ]; do curl -fsS -m 20 {sites}; sleep 0.1; done >/srv/visits 2>&1"
    outside.path("/srv/visit").write_text(visit)
    outside.shell("systemd-run --unit visitors sh /srv/visit")

    printed = typed(rented, "server1", UPGRADE)

    wait_until_well(rented)
    outside.path("/srv/enough").touch()
    until(lambda: outside.run("systemctl is-active visitors").returncode, PATIENCE_S)
    visits = outside.path("/srv/visits").read_text().splitlines()
    print(f"{len(visits)} requests")
    assert visits and [visit for visit in visits if not visit.startswith("Hostname: ")] == []
    assert printed.count(": upgraded") == len(SERVERS)
    assert all(python.startswith(DOWNLOADED) for python in ask_all(rented, PYTHON))
    assert ask_all(rented, REPLICAS) == replicas
    typed(rented, "server1", "raftyard up")
    assert ask_all(rented, REPLICAS) == replicas


def test_helper_containers_work_with_the_downloaded_python(rented: Rented) -> None:
    target = next(name for name in SERVERS if not rented.machines[name].shell("docker volume ls -qf name=shop_data"))

    typed(rented, "server1", f"{REDIS} save && raftyard volume move shop_data --to {target}")
    until(lambda: "teapot" in rented.type("server1", f"{REDIS} get order").stdout, PATIENCE_S)
    typed(rented, "server1", f"raftyard volume backup shop_data && {REDIS} del order")
    typed(rented, "server1", "raftyard volume restore shop_data --yes")

    until(lambda: "teapot" in rented.type("server1", f"{REDIS} get order").stdout, PATIENCE_S)
