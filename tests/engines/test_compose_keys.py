"""Settings of a Compose file take effect inside the containers, each of which checks them itself."""

import json
from pathlib import Path

import pytest
from engine_case import Raftyard, ask_engine
from waiting import until

pytestmark = pytest.mark.engines

COMPOSE = """
services:
  init:
    image: busybox:1
    command: sh -c "sleep 1; echo done > /shared/init"
    volumes: [shared:/shared]
    restart: "no"
  db:
    image: busybox:1
    container_name: the-db
    command: sh -c "sleep 1; touch /tmp/up; exec sleep 1000"
    healthcheck: {test: test -f /tmp/up, interval: 0.5s}
    expose: ["5432"]
    stop_grace_period: 0s
  web:
    image: busybox:1
    command: |
      sh -exc "grep done /shared/init; nslookup the-db; nslookup db; test -t 1; ulimit -n | grep 512
      grep s3cret /run/secrets/password; grep 'listen 80' /etc/site.conf; echo $$FROM_FILE | grep yes
      hostname | grep shop; grep 99 /proc/sys/net/core/somaxconn; echo checked; exec sleep 1000"
    depends_on:
      init: {condition: service_completed_successfully}
      db: {condition: service_healthy}
    tty: true
    hostname: shop
    env_file: web.env
    secrets: [password]
    configs: [{source: site, target: /etc/site.conf}]
    volumes: [shared:/shared:ro]
    sysctls: [net.core.somaxconn=99]
    ulimits: {nofile: 512, nproc: 1000}
    pids_limit: 50
    logging: {options: {max-size: 1m}}
    stop_grace_period: 0s
  beside:
    image: busybox:1
    network_mode: service:web
    command: sh -exc "grep 99 /proc/sys/net/core/somaxconn; exec sleep 1000"
    stop_grace_period: 0s
  debug:
    image: busybox:1
    command: "false"
    profiles: [debug]
volumes: {shared: }
secrets: {password: {file: password.txt}}
configs: {site: {content: "listen 80"}}
"""


def test_all_containers_are_as_the_file_says(raftyard: Raftyard, tmp_path: Path):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "web.env").write_text("FROM_FILE=yes\n")
    (tmp_path / "password.txt").write_text("s3cret")
    deployed = raftyard("stack", "deploy", "keys", "--wait", "--timeout", "60")
    assert deployed.returncode == 0, deployed.stdout + deployed.stderr
    told = {line.split()[0]: line for line in deployed.stdout.splitlines()[1:]}
    assert "completed" in told["init"]
    assert "1 of 1 running" in told["web"]
    assert "debug" not in told


def test_a_service_without_a_restart_policy_runs_once_even_if_it_fails(raftyard: Raftyard, tmp_path: Path):
    (tmp_path / "compose.yaml").write_text(
        """
        services:
          web: {image: "busybox:1", command: sleep 1000, stop_grace_period: 0s}
          init: {image: "busybox:1", command: sh -c "echo run >> /shared/runs; exit 3", volumes: ["shared:/shared"]}
          count: {image: "busybox:1", command: sh -c "sleep 5; grep -c run /shared/runs", volumes: ["shared:/shared"]}
        volumes: {shared: }
        """
    )
    deployed = raftyard("stack", "deploy", "setup", "--wait", "--timeout", "60")
    assert deployed.returncode == 0, deployed.stdout + deployed.stderr
    assert "exited (3)" in deployed.stdout
    assert "1\n" in raftyard("service", "logs", "setup_count").stdout


def test_a_service_that_was_given_up_ends_the_wait_with_its_output(raftyard: Raftyard, tmp_path: Path):
    (tmp_path / "compose.yaml").write_text(
        """services: {web: {image: "busybox:1", command: sh -c "echo no database; exit 3", restart: "on-failure:1"}}"""
    )
    deployed = raftyard("stack", "deploy", "broken", "--wait", "--timeout", "60")
    assert deployed.returncode == 1, deployed.stdout + deployed.stderr
    assert "exit code 3.\n  | no database" in deployed.stderr


@pytest.mark.release("other-engines")
def test_a_sidecar_follows_the_owner_of_its_network_and_both_are_removed(raftyard: Raftyard, tmp_path: Path):
    """Podman only removes a container after those that use its network."""
    engine = raftyard.environment["DOCKER_HOST"]
    service = {"image": "busybox:1", "command": "sleep 1000", "stop_grace_period": "0s", "restart": "always"}
    for version in ("one", "two"):
        owner = {"command": f"sh -c 'echo {version} >/tmp/index.html; httpd -f -h /tmp'", "container_name": "pair-vpn"}
        services = {"vpn": service | owner, "app": service | {"network_mode": "service:vpn"}}
        (tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
        deployed = raftyard("stack", "deploy", "pair", "--wait", "--timeout", "60")
        assert deployed.returncode == 0, deployed.stdout + deployed.stderr
    until(lambda: raftyard("exec", "pair_app", "--", "wget", "-qO-", "127.0.0.1").stdout == "two\n")
    assert raftyard("stack", "remove", "pair").returncode == 0
    until(lambda: not ask_engine(engine, "ps", "--all", "--quiet", "--filter", "name=pair"))
