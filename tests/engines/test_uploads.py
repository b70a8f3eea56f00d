"""`up` on a laptop, whose engine is not the server's, through a real SSH server."""

import os
import re
import shutil
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import Raftyard, engine_socket
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300)]

COMPOSE = """
name: shop
services:
  web:
    build: .
    image: shop-app
    pull_policy: build
    ports: ["%d:80"]
    init: true
    deploy: {update_config: {monitor: 0s}}
  worker: {image: "shop-app:latest", command: sleep 999, init: true}
"""
DOCKERFILE = 'FROM busybox:1\nCOPY index.html /www/\nCMD ["httpd", "-f", "-p", "80", "-h", "/www"]\n'


@pytest.fixture
def laptop(raftyard: Raftyard, tmp_path: Path) -> Iterator[Raftyard]:
    """Has the other engine, and knows neither the server's port nor its token."""
    ssh, project = tmp_path / "ssh", tmp_path / "project"
    for folder in (ssh, project):
        folder.mkdir()
    for key in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", ssh / key], check=True)
    port, path = raftyard.port + 60, f"{Path(sys.executable).parent}:/usr/bin:/bin"
    (ssh / "server.conf").write_text(
        f"ListenAddress 127.0.0.1:{port}\nHostKey {ssh}/host\nAuthorizedKeysFile {ssh}/user.pub\nPidFile none\n"
        f"StrictModes no\nDisableForwarding yes\nSetEnv PATH={path} PORT={raftyard.port} TOKEN=secret\n"
    )
    (ssh / "client.conf").write_text(
        f"Host Server\nHostname 127.0.0.1\nPort {port}\nIdentityFile {ssh}/user\nUserKnownHostsFile {ssh}/known\n"
    )
    (ssh / "known").write_text(f"[127.0.0.1]:{port} {(ssh / 'host.pub').read_text()}")
    (ssh / "ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {ssh}/client.conf "$@"\n')
    (ssh / "ssh").chmod(0o755)
    other = engine_socket("docker" if "podman" in raftyard.environment["DOCKER_HOST"] else "podman")
    own = {"PATH": f"{ssh}:{os.environ['PATH']}", "RAFTYARD_API": "ssh://root@Server", "DOCKER_HOST": other}
    with subprocess.Popen([shutil.which("sshd"), "-D", "-e", "-f", ssh / "server.conf"]) as sshd:
        try:
            until(lambda: subprocess.run([ssh / "ssh", "root@Server", "true"], check=False).returncode == 0)
            yield Raftyard(project, os.environ | own | {"PORT": "3000", "TOKEN": "of the application"})
        finally:
            sshd.terminate()


@pytest.mark.release("long-engine-tests")
def test_a_build_reaches_the_server_without_a_registry(raftyard: Raftyard, laptop: Raftyard, tmp_path: Path):
    project, port = tmp_path / "project", raftyard.port + 50
    (project / "compose.yaml").write_text(COMPOSE % port)
    (project / "Dockerfile").write_text(DOCKERFILE)

    def run(*words: str) -> str:
        ran = laptop(*words)
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return ran.stdout + ran.stderr

    def visit() -> str:
        with urllib.request.urlopen(f"http://localhost:{port}", timeout=5) as answer:
            return answer.read().decode()

    try:
        for text in ("one", "two"):
            (project / "index.html").write_text(text)
            printed = run("up")
            assert visit() == text
        assert re.search(r"uploaded shop-app: 1 of 2 layers, (\d+ B|\d\d?\.\d KiB)", printed)
        assert run("exec", "worker", "cat", "/www/index.html") == "two"
        named = subprocess.run(["docker", "inspect", "shop-app"], env=raftyard.environment, check=False)
        assert named.returncode, "an upload gives no name a meaning"

        laptop.environment["RAFTYARD_TOKEN"] = run("token", "create", "ci", "--deploy", "shop").split()[0]
        assert "uploaded" not in run("up")
        run("stack", "rollback", "shop", "--wait")
        assert visit() == "one", "the last deployment has changed nothing"
        assert "ci only has deploy:shop" in laptop("up", "-p", "blog").stderr
    finally:
        raftyard("down", "-p", "shop", "--yes")
