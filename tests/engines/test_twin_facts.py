"""The twin test for a project with many settings: after a takeover, Docker describes it as it did under Compose.

bash .ci/long twin
"""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from docker_facts import list_surprises, read_facts
from twin_project import TwinProject, TwinServer

pytestmark = [pytest.mark.engines, pytest.mark.release("twin"), pytest.mark.compose, pytest.mark.timeout(600)]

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
    networks: {back: {ipv4_address: 172.29.7.10}}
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
    ipam: {config: [{subnet: 172.29.7.0/24}]}
    driver_opts: {com.docker.network.driver.mtu: "1400"}
  outside: {external: true}
volumes:
  data:
"""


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
