"""Lets a released server run a shop with real volumes and automatic rollbacks, and leaves its data and a backup:

.ci/engines run .venv/bin/python tests/released/write_shop.py RAFTYARD FOLDER

RAFTYARD is the release's command, and FOLDER must not exist. The last release of each stack fails, so that a replay
that loses a rollback ends with the bad image.
"""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

IMAGES = {
    "shop:1": "echo 1 >>/uploads/versions; exec httpd -f -p 80",
    "shop:2": "echo 2 >>/uploads/versions; exec httpd -f -p 80",
    "shop:bad": "echo no database; exit 1",
}
ROLLS_BACK = {"failure_action": "rollback", "monitor": "3s"}


def describe_shop(image: str, *, has_cache: bool) -> dict:
    """Describe a stack with named and anonymous volumes, whose services ask for rollbacks."""
    common = {"image": image, "restart": "always", "stop_grace_period": "1s"}
    services = {
        "db": {"image": "redis:7", "restart": "always", "volumes": ["data:/data"]},
        "web": common | {"volumes": ["uploads:/uploads"], "deploy": {"update_config": ROLLS_BACK}},
        "worker": common | {"deploy": {"replicas": 2, "update_config": ROLLS_BACK | {"order": "start-first"}}},
    }
    # The mode is the default, which the digest of a replica only includes if it is stated.
    services["worker"]["configs"] = [{"source": "motto", "target": "/motto", "mode": 0o444}]
    if has_cache:
        services["cache"] = {"image": "redis:7", "restart": "always"}
    configs = {"motto": {"content": "Open all day"}}
    return {"services": services, "volumes": {"data": None, "uploads": None}, "configs": configs}


def describe_blog(image: str) -> dict:
    """Describe a stack that leaves its update policy to Raftyard."""
    web = {"image": image, "restart": "always", "stop_grace_period": "1s", "ports": ["8080:80"]}
    return {"services": {"web": web, "cache": {"image": "redis:7", "restart": "always"}}}


def build_images() -> None:
    for name, script in IMAGES.items():
        dockerfile = f"FROM busybox:1\nRUN mkdir /uploads\nCMD {json.dumps(['sh', '-c', script])}\n"
        subprocess.run(["docker", "build", "--quiet", "--tag", name, "-"], input=dockerfile, text=True, check=True)


def run_command(raftyard: str, project: Path, *words: str, exit_code: int = 0) -> None:
    ran = subprocess.run([raftyard, *words], cwd=project, stdin=subprocess.DEVNULL, check=False)
    assert ran.returncode == exit_code, f"`{words[0]}` in {project.name} ended with {ran.returncode}"


def write_project(project: Path, document: dict) -> None:
    project.mkdir(exist_ok=True)
    (project / "compose.yaml").write_text(json.dumps(document))


def deploy(raftyard: str, project: Path, document: dict, *options: str, exit_code: int = 0) -> None:
    write_project(project, document)
    run_command(raftyard, project, "up", "--yes", "--wait-timeout", "60", *options, exit_code=exit_code)


def run_shop(raftyard: str, folder: Path) -> None:
    build_images()
    deploy(raftyard, folder / "shop", describe_shop("shop:1", has_cache=True))
    deploy(raftyard, folder / "blog", describe_blog("shop:1"))
    deploy(raftyard, folder / "shop", describe_shop("shop:2", has_cache=False))
    deploy(raftyard, folder / "shop", describe_shop("shop:bad", has_cache=False), exit_code=1)
    deploy(raftyard, folder / "blog", describe_blog("shop:bad"), exit_code=1)
    for words in (["service", "list"], ["volume", "list"]):
        run_command(raftyard, folder, *words)


def run_server(raftyard: str, folder: Path, use_server: Callable[[str, Path], None], **settings: str) -> None:
    """Run a server with these further settings while `use_server` works with it."""
    os.environ.update(
        DOCKER_HOST=os.environ["RAFTYARD_TEST_DOCKER"],
        DOCKER_BUILDKIT="0",
        RAFTYARD_API="http://127.0.0.1:8000",
        RUNTIME="container",
        NODES="3",
        TOKEN="not-a-secret",
        **settings,
    )
    with subprocess.Popen([raftyard, "serve"], cwd=folder, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert any("leads cluster 0" in line for line in server.stdout), "the server did not start"
            use_server(raftyard, folder)
        finally:
            server.terminate()
            server.communicate()


def write_data(raftyard: str, folder: Path, use_server: Callable[[str, Path], None], **settings: str) -> None:
    """Work with a new server, and then back up its data."""
    folder.mkdir()
    run_server(raftyard, folder, use_server, **settings)
    run_command(raftyard, folder, "backup", "backup.raftyard")


if __name__ == "__main__":
    write_data(sys.argv[1], Path(sys.argv[2]).absolute(), run_shop)
