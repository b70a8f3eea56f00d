"""`stack deploy` builds images, and replaces replicas whenever their image has changed."""

import subprocess
import urllib.request
from pathlib import Path

import pytest
from engine_case import Raftyard
from waiting import until

pytestmark = [
    pytest.mark.engines,
    pytest.mark.timeout(300),
    pytest.mark.image_store,
    pytest.mark.release("long-engine-tests"),
]

COMPOSE = 'services: {web: {build: app, ports: ["%d:80"], stop_grace_period: 1s}}'
DOCKERFILE = 'FROM busybox:1\nCOPY index.html /www/index.html\nCMD ["httpd", "-f", "-p", "80", "-h", "/www"]\n'


def test_a_changed_image_replaces_the_replicas(raftyard: Raftyard, tmp_path: Path):
    port = raftyard.port + 50
    page = tmp_path / "app/index.html"
    page.parent.mkdir()
    (tmp_path / "compose.yaml").write_text(COMPOSE % port)
    (tmp_path / "app/Dockerfile").write_text(DOCKERFILE)
    until(lambda: raftyard("stack", "list").returncode == 0)
    versions = []
    for text in ("one", "two", "two"):
        page.write_text(text)
        deployed = raftyard("stack", "deploy", "shop", "--wait")
        assert deployed.returncode == 0, deployed.stderr
        versions.append(deployed.stdout.splitlines()[0])
        with urllib.request.urlopen(f"http://localhost:{port}", timeout=5) as answer:
            assert answer.read().decode() == text
    assert versions[0] != versions[1] == versions[2]


def test_rollbacks_return_to_earlier_builds_whatever_was_built_since(raftyard: Raftyard, tmp_path: Path):
    port, page = raftyard.port + 50, tmp_path / "app/index.html"
    page.parent.mkdir()
    (tmp_path / "compose.yaml").write_text(COMPOSE % port)

    def release(text: str, dockerfile: str = DOCKERFILE) -> bool:
        page.write_text(text)
        (tmp_path / "app/Dockerfile").write_text(dockerfile)
        return raftyard("stack", "deploy", "shop", "--wait").returncode == 0

    def roll_back(*words: str) -> str:
        undone = raftyard(*words, "--wait")
        assert undone.returncode == 0, undone.stderr
        with urllib.request.urlopen(f"http://localhost:{port}", timeout=5) as answer:
            return answer.read().decode()

    assert release("one") and release("two")
    assert not release("three", DOCKERFILE + "CMD exit 1\n")
    page.write_text("never deployed")
    builder = {} if "podman" not in raftyard.environment["DOCKER_HOST"] else {"DOCKER_BUILDKIT": "0"}
    subprocess.run(["docker", "build", "-t", "shop-web", page.parent], env=raftyard.environment | builder, check=True)
    assert roll_back("stack", "rollback", "shop") == "two"
    assert roll_back("service", "rollback", "shop_web", "--to-version", "1") == "one"
