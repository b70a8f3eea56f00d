"""A Compose file with relative paths runs on real engines without ALLOW_MOUNTS."""

import json
import os
import shlex
from pathlib import Path
from typing import Any

import pytest
from engine_case import Raftyard, output, wanted
from inside_replicas import printed
from waiting import until

from raftyard.actors.runtimes.containers.access import checks
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.permissions import Permission, write_permissions
from raftyard.actors.state.specs.containers import Mount, MountedFile, VolumeOwner

pytestmark = pytest.mark.engines

COMPOSE = """
services:
  app:
    image: busybox:1
    command: sleep 600
    restart: always
    stop_signal: SIGKILL
    read_only: true
    volumes: ["./app.conf:/etc/app/app.conf:ro", "./scripts:/var/spool:ro", "./rows:/rows", "./new:/new"]
"""
REPORT = """cat /etc/app/app.conf; ls /var/spool; /var/spool/bin/hello
cat /rows/link; stat -c '%u %a' /rows /rows/base/table"""


def test_the_command_in_the_refusal_deploys_the_stack_with_its_files_and_data(
    raftyard: Raftyard, tmp_path: Path
) -> None:
    files = {"compose.yaml": COMPOSE, "app.conf": "conf\n", "scripts/bin/hello": "#!/bin/sh\necho hello"}
    for name, text in (files | {"rows/base/table": "orders\n"}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "rows/link").symlink_to("base/table")
    for name, mode in (("scripts/bin/hello", 0o755), ("rows", 0o700), ("rows/base/table", 0o640)):
        (tmp_path / name).chmod(mode)
        os.chown(tmp_path / name, 999, 999)

    refused = raftyard("plan", "stack", str(tmp_path / "compose.yaml"), "paths")
    assert refused.returncode == 2, refused.stderr
    printed(raftyard.environment, *shlex.split(refused.stderr.rpartition("run: raftyard ")[2]), "--wait")

    report = printed(raftyard.environment, "exec", "paths_app.1", "sh", "-c", f"touch /new/x && {REPORT}")
    assert report.splitlines() == ["conf", "bin", "hello", "orders", "999 700", "999 640"]
    assert printed(raftyard.environment, "service", "list", "-o", "name").split() == ["paths_app"]


def test_the_command_in_the_refusal_lets_a_deployed_stack_start(raftyard: Raftyard, tmp_path: Path) -> None:
    service = {"image": "busybox:1", "command": "touch /media/photo", "volumes": [f"{tmp_path}/media:/media"]}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"app": service}}))
    refused = raftyard("stack", "deploy", "granted", "--wait")
    assert refused.returncode == 1
    command = (refused.stdout + refused.stderr).partition("sudo raftyard ")[2].partition("`")[0]

    assert "granted_app is starting" in printed(raftyard.environment, *shlex.split(command), "--yes")

    until((tmp_path / "media/photo").exists)


def test_a_config_only_hides_the_file_of_a_volume_that_has_its_owner(containers: DockerRuntime) -> None:
    volumes = (Mount(source="site", target="/var/spool", owner=VolumeOwner(uid=7, gid=8, mode=0o775)),)
    config = MountedFile(target="/var/spool/a", content="mounted\n", uid=7, mode=0o600)

    def run(script: str, **spec: Any) -> list[str]:
        id = containers.create(
            wanted(1, "sh", "-c", script, kind="container", image="busybox:1", volumes=volumes, **spec)
        )
        lines = output(containers, id)
        containers.remove(id)
        return lines

    def count_volumes() -> int:
        with containers._api.client() as client:
            return len(client.volumes()["Volumes"])

    assert run("cd /var/spool; echo own >a; stat -c '%u %g %a' .", user="9:8") == ["7 8 775"]
    before = count_volumes()
    assert run("cd /var/spool; cat a; stat -c '%u %a' a", configs=(config,), read_only=True) == [
        "mounted",
        "7 600",
    ]
    assert run("cat /var/spool/a") == ["own"]
    assert count_volumes() == before


def test_links_are_found_where_the_server_cannot_look(
    containers: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checks, "_is_hidden", lambda path: True)  # Nothing is hidden from root.
    data = f"{tmp_path}/data"
    write_permissions(tmp_path, [Permission(cluster="0", stack="shop", kind="mount", name=data, path=data)])
    spec = {
        "kind": "container",
        "image": "busybox:1",
        "volumes": (Mount(type="bind", source=data, target="/data"),),
    }
    assert output(containers, containers.create(wanted(1, "echo", "runs", **spec))) == ["runs"]

    os.rmdir(data)
    os.symlink(tmp_path / "private", data)

    with pytest.raises(EngineRefused, match=f"now leads to {tmp_path}/private"):
        containers.create(wanted(2, **spec))
