"""`pre_start` steps have the volumes, secrets and networks of their service, and never run beside its replica."""

import shlex
from pathlib import Path

import pytest
from engine_case import Raftyard
from inside_replicas import printed

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

COMPOSE = """
services:
  db: {image: "busybox:1", command: httpd -f -h /etc, stop_signal: SIGKILL, healthcheck: {test: "true", interval: 1s}}
  web:
    image: busybox:1
    user: "1000"
    restart: always
    environment: {V: VERSION}
    secrets: [key]
    volumes: ["data:/data"]
    working_dir: /data
    depends_on: {db: {condition: service_healthy}}
    deploy: {update_config: {monitor: 1s}}
    command: sh -c 'trap "sleep 1; echo stop-$$V >>log; exit" TERM; echo start-$$V >>log; sleep 600 & wait'
    pre_start:
      - {user: root, command: chown 1000 /data}
      - command: sh -ec 'wget -O- db/hostname; cat /run/secrets/key; echo migrate-$$V >>log; test $$V = good'
  cache:
    image: redis:7
    command: [sleep, "600"]
    stop_signal: SIGKILL
    volumes: ["programs:/usr/bin"]
    pre_start: [{image: "busybox:1", command: [test, -e, /usr/bin/redis-cli]}]
volumes: {data: {}, programs: {}}
secrets: {key: {file: ./key}}
"""


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_a_failed_step_keeps_its_version_from_starting_and_the_advice_helps(raftyard: Raftyard, tmp_path: Path) -> None:
    (tmp_path / "key").write_text("secret")
    for version, code in (("good", 0), ("bad", 1)):
        (tmp_path / "compose.yaml").write_text(COMPOSE.replace("VERSION", version))
        deployed = raftyard("up", "-p", "steps", "--yes")
        assert deployed.returncode == code, deployed.stdout + deployed.stderr
    assert "roll back their stack" in raftyard("service", "rollback", "steps_web-pre_start-1").stderr

    advice = raftyard("status").stdout.partition("  raftyard ")[2].partition("\n")[0]
    printed(raftyard.environment, *shlex.split(advice), "--yes")

    log = printed(raftyard.environment, "exec", "steps_web.1", "cat", "/data/log")
    assert log.split() == ["migrate-good", "start-good", "stop-good", "migrate-bad", "migrate-good", "start-good"]
