"""A careless operator renames, removes and rolls back Redis and PostgreSQL. No acknowledged write is lost.

RAFTYARD_SEED selects another order of the mistakes."""

import json
import os
import subprocess
from contextlib import closing
from pathlib import Path
from random import Random

import docker
import pytest
from engine_case import Raftyard
from inside_replicas import printed
from waiting import until
from yard_process import ROOT

pytestmark = pytest.mark.engines

# Redis only saves when it stops, so its successor must wait. PostgreSQL has nothing but an anonymous volume.
REDIS = {"image": "redis:7", "restart": "always", "volumes": ["data:/data"]}
POSTGRES = {
    "image": "postgres:15",
    "restart": "always",
    "profiles": ["sql"],
    "environment": {"POSTGRES_HOST_AUTH_METHOD": "trust", "POSTGRES_INITDB_ARGS": "--no-sync"},
    "volumes": ["/var/lib/postgresql/data"],
}
BLOG = {"image": "busybox:1", "restart": "always", "command": "sleep 600", "stop_signal": "SIGKILL"}
ADD_ROW = "create table if not exists orders (); insert into orders default values; select count(*) from orders"


class Operator:
    """Makes mistakes, and corrects each of them in one of the ways that the manual describes."""

    def __init__(self, raftyard: Raftyard, engine: docker.APIClient, file: Path, seed: int) -> None:
        self.raftyard, self.engine, self.file, self.random = raftyard, engine, file, Random(seed)
        self.stack, self.redis, self.orders = f"careless{raftyard.port}", "redis", 0
        self.volume = f"{self.stack}_data"

    def run(self, *words: str) -> str:
        return printed(self.raftyard.environment, *words)

    def deploy(self, services: dict | None = None, profile: str = "sql") -> None:
        services = services or {self.redis: REDIS, "db": POSTGRES}
        self.file.write_text(json.dumps({"services": services, "volumes": {"data": {}}}))
        self.run("stack", "deploy", str(self.file), self.stack, "--profile", profile)

    def undo(self) -> None:
        if self.random.random() < 0.5:
            self.deploy()
        else:
            self.run("stack", "rollback", "--yes", self.stack)

    def rename_and_forget_the_profile(self) -> None:
        self.redis = f"queue{self.orders}"
        self.deploy(profile="other")

    def deploy_the_wrong_file(self) -> None:
        self.deploy({"blog": BLOG})
        until(lambda: not self.containers("db") and not self.containers(self.redis))
        assert "removed, kept until deleted" in self.run("volume", "list")
        self.undo()

    def remove_the_stack_and_run_redis_by_hand(self) -> None:
        self.run("stack", "remove", self.stack)
        until(lambda: not self.containers("db") and not self.containers(self.redis))
        name, mounts = f"{self.stack}-by-hand", self.engine.create_host_config(binds=[f"{self.volume}:/data"])
        self.engine.start(self.engine.create_container(REDIS["image"], name=name, host_config=mounts))
        try:
            self.undo()
            until(lambda: f"`docker stop {name}`" in " ".join(self.raftyard("status").stdout.split()))
            self.engine.stop(name)
        finally:
            self.engine.remove_container(name, force=True)

    def containers(self, service: str) -> list:
        return self.engine.containers(filters={"label": f"raftyard.service={self.stack}_{service}"})

    def count_in(self, service: str, *command: str) -> int:
        """Run a command until the database answers it with a number."""
        answers = []

        def has_answered() -> bool:
            for container in self.containers(service):
                # A notice on stderr may arrive after the number, and the write would then be repeated.
                output = self.engine.exec_start(self.engine.exec_create(container, command, stderr=False)).strip()
                answers.extend([int(output.split()[-1])] if output[-1:].isdigit() else [])
            return bool(answers)

        until(has_answered, 90)
        return answers[0]

    def take_an_order(self) -> None:
        self.orders += 1
        assert self.count_in(self.redis, "redis-cli", "incr", "orders") == self.orders
        assert self.count_in("db", "psql", "-h", "127.0.0.1", "-U", "postgres", "-qAtc", ADD_ROW) == self.orders
        assert len(self.engine.containers(filters={"volume": self.volume})) == 1


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("rounds", [1, pytest.param(4, marks=pytest.mark.extended)])
def test_mistakes_cost_no_data(raftyard: Raftyard, tmp_path: Path, rounds: int) -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "1"))
    print(f"RAFTYARD_SEED={seed}")
    subprocess.run([ROOT / ".ci/engines", "import", raftyard.environment["DOCKER_HOST"], "postgres"], check=True)
    with closing(docker.APIClient(raftyard.environment["DOCKER_HOST"], version="auto")) as engine:
        operator = Operator(raftyard, engine, tmp_path / "compose.yaml", seed)
        mistakes = [
            operator.rename_and_forget_the_profile,
            operator.deploy_the_wrong_file,
            operator.remove_the_stack_and_run_redis_by_hand,
        ] * rounds
        operator.random.shuffle(mistakes)
        for step in (operator.deploy, *mistakes):
            print(step.__name__)
            step()
            operator.take_an_order()
