"""After the loss of all hosts, new ones continue with the backups of the cluster and of its volumes."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from waiting import until

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("long-host-tests")]

PATIENCE_S = 120.0
SQL = ("psql", "-U", "postgres", "-tAc")


def stack(backups: Path) -> dict[str, object]:
    backup = {"to": str(backups), "password": "secret", "pause": True}
    db = {
        "image": "postgres:15",
        "environment": {"POSTGRES_PASSWORD": "secret"},
        "volumes": ["data:/var/lib/postgresql/data"],
    }
    return {"services": {"db": db}, "volumes": {"data": {"x-raftyard": {"backup": backup}}}}


def raftyard(host: Host, *words: str) -> str:
    """What a command prints on this host."""
    program = str(Path(sys.executable).with_name("raftyard"))
    settings = [f"DEFAULT_HOST={host.address}", "TOKEN=benchmark", "DATA_DIR=data-8000"]
    command = host.inside("env", f"--chdir={host.folder}", *settings, program, *words)
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, f"{words}: {ran.stdout}{ran.stderr}"
    return ran.stdout


def query(hosts: list[Host], sql: str) -> str:
    """What the database answers. Empty if it does not."""
    for host in hosts:
        for id in host.docker("ps", "--quiet", "--filter", "label=raftyard.service=shop_db").split():
            command = ["docker", "--host", host.engine_url, "exec", id, *SQL, sql]
            return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
    return ""


def replace_disk(host: Host) -> None:
    """Nothing is left of what Raftyard and the engine had there."""
    for kind, words in {"container": ("rm", "--force", "--volumes"), "volume": ("volume", "rm")}.items():
        found = host.docker(kind, "ls", "--quiet", *(["--all"] if kind == "container" else [])).split()
        if found:
            host.docker(*words, *found)
    host.docker("network", "prune", "--force")
    shutil.rmtree(host.folder / "data-8000")
    (host.folder / "raftyard-8000.log").unlink()


@pytest.mark.parametrize("new_hosts", [["postgres:15"]], indirect=True, ids=["postgres"])
def test_three_new_machines_continue_with_the_backups(new_hosts: list[Host], tmp_path: Path) -> None:
    """By the commands in docs/recovery.md."""
    hosts = first, second, _ = new_hosts
    cluster = HostCluster(hosts, ALLOW_MOUNTS=str(tmp_path))
    cluster.ask(first, "PUT", "stacks/shop", stack(tmp_path / "volumes"))
    until(lambda: query(hosts, "CREATE TABLE orders AS SELECT 42 AS number"), PATIENCE_S)
    until(lambda: cluster.ask(first, "GET", "volumes/shop_data")["nodes"], PATIENCE_S)
    raftyard(second, "volume", "backup", "shop_data")
    raftyard(second, "backup", str(tmp_path / "monday.raftyard"))
    for host in hosts:
        cluster.kill(host)
        replace_disk(host)

    raftyard(first, "restore", str(tmp_path / "monday.raftyard"), "--data", "data-8000")
    cluster = HostCluster(hosts, ALLOW_MOUNTS=str(tmp_path))

    def commands() -> list[str]:
        problems = cluster.ask(first, "GET", "health")["problems"]
        return [problem["command"] for problem in problems if problem["severity"] != "notice"]

    until(lambda: commands() == ["raftyard volume restore shop_data --to NODE"], PATIENCE_S)
    assert query(hosts, "SELECT 1") == ""
    until(lambda: "MiB" in raftyard(first, "volume", "backups", "shop_data"), PATIENCE_S)
    raftyard(first, "volume", "restore", "shop_data", "--to", "node_0")
    until(lambda: query(hosts, "SELECT number FROM orders") == "42", PATIENCE_S)
