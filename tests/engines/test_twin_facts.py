"""The twin tests for projects with many settings: Docker describes them as it does under Compose.

The files in `support/twin_keys` have each key of Compose's schema that `support/compose_keys.py` does not list.

bash .ci/long twin
"""

import json
import re
import shutil
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from shlex import quote

import pytest
from compose_keys import DIFFERENCES, TWIN_FILES
from docker_facts import list_surprises, read_facts
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.timeout(600)]

FILE = """
x-base: &base {image: "busybox:1", command: sleep 1d, stop_signal: SIGKILL, restart: unless-stopped}
services:
  web:
    <<: *base
    command: httpd -f
    ports:
      - "22080:80"
      - "127.0.0.1:22081:80"
      - "22053:53/udp"
      - "22100-22101:100-101"
      - "0.0.0.0:22443:443"
      - "[::]:22443:443"
    env_file: settings.env
    depends_on: [db]
    networks: {default: {aliases: [site]}, back: {}, outside: {}}
    logging: {driver: json-file, options: {max-size: 5m, max-file: "2", tag: shop}}
    volumes: ["./public:/public:ro"]
    labels: {team: shop}
    dns: [192.0.2.53]
    cap_drop: [NET_RAW]
    sysctls: {net.core.somaxconn: 1024}
    tmpfs: [/run]
  db:
    image: redis:7
    restart: always
    container_name: shop-database
    networks: {back: {ipv4_address: 10.214.7.10}}
    healthcheck: {test: redis-cli ping, interval: 2s}
    mem_limit: 200m
    mem_reservation: 50m
    cpus: 0.5
    volumes: ["data:/data"]
  worker:
    <<: *base
    scale: 2
    logging: {driver: local}
    extra_hosts: ["host.docker.internal:host-gateway"]
  # Nothing listens on its port.
  bridged: {<<: *base, network_mode: bridge, container_name: bridged, ports: ["22090:80"]}
networks:
  back:
    internal: true
    ipam: {config: [{subnet: 10.214.7.0/24}]}
    driver_opts: {com.docker.network.driver.mtu: "1400"}
  outside: {external: true}
volumes:
  data:
"""


@pytest.mark.release("twin")
def test_docker_says_the_same_after_a_takeover_and_a_release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PUBLISH_HOST", "0.0.0.0")  # As on an installed host.
    with closing(TwinServer(tmp_path / "server")) as server:
        with closing(TwinProject("raftyard", tmp_path / "shop", server.environment)) as shop:
            shop.write(FILE)
            shop.write("MODE=live\n", "settings.env")
            (shop.folder / "public").mkdir()
            shop.run("docker network create outside")
            shop.run("docker compose up -d --wait")
            before = read_facts(shop)

            shop.up()
            assert list_surprises(before, read_facts(shop)) == {}
            assert "raftyard" not in shop.run("docker ps --format {{.Names}}"), "no helper runs"
            assert "is up to date" in shop.run("raftyard up")
            shop.up("--force-recreate web bridged")
            assert list_surprises(before, read_facts(shop)) == {}
        shop.run("docker network rm outside")


LOOK_INSIDE = """
exec 2>/dev/null
ip -o link | grep -o '^[0-9]*: [a-z0-9]*\\|ether 02:00:00:00:00:..' | cut -d' ' -f2 | sort
ip route | grep -c 'default via 10.214.8.1 '
grep -E ' /(spool|scratch|flat|public|uploads) ' /proc/mounts | cut -d' ' -f2- | sort
ls /usr /uploads
cat /proc/self/oom_score_adj /etc/hook /etc/motto /colour /settings /run/secrets/*
stat -c '%n %u %g %a' /etc/motto /colour /run/secrets/colour
"""
"""Prints what Docker does not describe, or describes in several notations."""
NOT_COMPARED = (
    r"\.Mounts\[/cache\]\.(Name|Source)$",  # Anonymous volumes have random names.
    # Docker selects the subnets of these networks, from pools of two sizes.
    r"(default|back|shop_front)\.(IPAM\.Config|Gateway$|IPPrefixLen$)",
    r"Mounts\[/scratch\]|Tmpfs\./scratch",  # Docker has two notations for a tmpfs.
    r"^shop[-_][a-z]+\.Labels\.com\.docker\.compose\.",  # Compose marks the volumes and networks that it creates.
)


@pytest.fixture
def shop(server: TwinServer, tmp_path: Path) -> Iterator[TwinProject]:
    """The project with all keys, and the external network and volume that it needs."""
    disk = next(path for path in sorted(Path("/dev").iterdir()) if path.is_block_device())
    variables = {"DISK": str(disk), "WEB_PORT": str(server.port + 20), "COLOUR": "red"}
    folder = shutil.copytree(TWIN_FILES, tmp_path / "shop")
    (folder / "public").mkdir()
    project = TwinProject("raftyard", folder, server.environment | variables)
    project.run("docker network create shop-outside")
    project.run("docker run --rm --network none -v shop-outside:/data busybox:1 mkdir -p /data/uploads/photos")
    yield project
    project.close()
    project.run("docker network rm shop-outside")
    project.run("docker volume rm shop-outside")


def observe(shop: TwinProject, volumes: tuple[str, ...]) -> dict[str, object]:
    """Return what Docker says about the project, and what its containers see."""
    facts = read_facts(shop, volumes)
    for name in shop.run("docker ps -f label=com.docker.compose.project=shop --format {{.Names}}").split():
        facts[f"{name} sees"] = shop.start(f"docker exec {name} sh -c {quote(LOOK_INSIDE)}").communicate()[0]
    return facts


def compare_deployments(shop: TwinProject, *volumes: str) -> dict[str, tuple[object, object]]:
    """Deploy the project from scratch with each program, and return the differences that are not intended."""
    shop.run("docker compose up -d --wait")
    under_compose = observe(shop, volumes)
    shop.run("docker compose down --volumes --timeout 0")
    output = shop.run("raftyard up --wait --yes")
    assert "ignored" not in output
    intended = [difference.facts for difference in DIFFERENCES if difference.facts]
    surprises = list_surprises(under_compose, observe(shop, volumes), *intended, *NOT_COMPARED)
    print(*surprises.items(), sep="\n")  # pytest shortens them.
    return surprises


@pytest.mark.image_store
def test_the_keys_of_the_schema_give_the_same_containers_mounts_and_networks(shop: TwinProject) -> None:
    assert compare_deployments(shop, "shop-data", "shop_empty") == {}


@pytest.mark.image_store
@pytest.mark.release("twin")
def test_the_newest_keys_are_equal_or_refused_before_a_container_stops(shop: TwinProject) -> None:
    file = (shop.folder / "newest.yaml").read_text()
    version = shop.run("docker version --format {{.Server.Version}}")
    if tuple(map(int, re.findall(r"\d+", version)[:2])) >= (28, 1):
        shop.write(file)
        assert compare_deployments(shop, "shop-outside") == {}
        return
    shop.write(re.sub("interface_name: lan0|subpath: uploads|recursive: readonly", "", file))
    shop.up()
    assert "`networks.gw_priority` needs Docker 28" in shop.start("raftyard status").communicate()[0]
    assert "02:00:00:00:00:02" in shop.run("docker exec shop-recent-1 ip link")
    before = shop.inspect("shop-recent-1")["State"]

    shop.write(file)

    assert "needs Docker" in shop.run("raftyard up --wait --yes", code=1)
    assert shop.inspect("shop-recent-1")["State"]["Pid"] == before["Pid"]


@pytest.mark.image_store
@pytest.mark.release("twin")
def test_keys_for_special_hardware_get_the_same_container_or_the_same_refusal(shop: TwinProject) -> None:
    shop.write((shop.folder / "hardware.yaml").read_text())
    refusals, settings = {}, {}
    for service in shop.run("docker compose config --services").split():
        output = shop.start(f"docker compose create {service}").communicate()[0]
        if refused := re.search("Error response from daemon: (.*)", output):
            refusals[service] = refused[1].strip()
        else:
            settings[service] = read_hardware(shop, service)
    shop.run("docker compose down")

    shop.run("raftyard up --no-wait --yes")

    assert {service: until(partial(read_hardware, shop, service), PATIENCE_S) for service in settings} == settings
    for refusal in refusals.values():
        until(lambda refusal=refusal: refusal in shop.run("raftyard ps --json"), PATIENCE_S)


def read_hardware(shop: TwinProject, service: str) -> dict[str, object]:
    """Return the settings of a service's container that concern hardware. Empty while there is no container."""
    config = shop.inspect(f"shop-{service}-1").get("HostConfig", {})
    hardware = {name: config[name] or None for name in config if re.match("Blkio|CpuReal|StorageOpt|Priv", name)}
    if requests := config.get("DeviceRequests"):
        hardware["DeviceRequests"] = sorted(
            json.dumps({key: part or None for key, part in request.items()}) for request in requests
        )
    return hardware
