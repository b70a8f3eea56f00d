"""Logs, swap, image names and hashes of containers that are like Compose's, with the real Docker and Compose."""

import os
import shutil
from pathlib import Path

import pytest
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.timeout(300), pytest.mark.release("twin")]

FILE = """
x-usual: &usual {image: "busybox:1", init: true, command: "sh -c 'echo hello; exec sleep 999'", restart: always}
services:
  plain: {<<: *usual, mem_limit: 64m, env_file: settings.env}
  local: {<<: *usual, mem_limit: 64m, memswap_limit: 96m, logging: {driver: local, options: {max-size: 200k}}}
  silent: {<<: *usual, logging: {driver: none}}
"""
OLDER_COMPOSE = """#!/bin/sh
case " $* " in
    " version --short ") echo 2.40.3 ;;
    *" --hash "*) exec {compose} "$@" --no-env-resolution ;;
    *) exec {compose} "$@" ;;
esac
"""
"""Like Compose 2.22 to 5.4, it leaves `env_file` out of `config --hash`."""


def test_settings_reach_docker_and_an_older_compose_replaces_nothing(server: TwinServer, tmp_path: Path) -> None:
    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "docker-compose").write_text(OLDER_COMPOSE.format(compose=shutil.which("docker-compose")))
    (programs / "docker-compose").chmod(0o755)
    shop = TwinProject("raftyard", tmp_path / "settings", server.environment)
    shop.environment["PATH"] = f"{programs}{os.pathsep}{shop.environment['PATH']}"
    shop.write(FILE)
    shop.write("PRICE='5$'\n", "settings.env")
    try:
        shop.up()
        plain, local, silent = [shop.inspect(f"settings-{name}-1") for name in ("plain", "local", "silent")]
        assert plain["Config"]["Image"] == "busybox:1"
        assert plain["HostConfig"]["LogConfig"]["Config"] == {"max-size": "10m", "max-file": "3"}
        assert local["HostConfig"]["LogConfig"] == {"Type": "local", "Config": {"max-size": "200k"}}
        if shop.run("docker info --format {{.SwapLimit}}") == "true":
            assert [container["HostConfig"]["MemorySwap"] >> 20 for container in (plain, local)] == [128, 96]
        assert "hello" in shop.run("raftyard logs local")
        assert "hello" in shop.run("raftyard logs"), "a driver that cannot be read hides no other service"

        shop.run("docker kill settings-silent-1")
        ended = 0, silent["State"]["Pid"]
        until(lambda: shop.inspect("settings-silent-1")["State"]["Pid"] not in ended, PATIENCE_S)

        shop.run("docker-compose up -d")
        assert shop.inspect("settings-plain-1")["Id"] == plain["Id"]
    finally:
        shop.try_to("raftyard down")
