"""A Compose project on the machine of its server."""

import os
import shlex
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.projects import loader
from raftyard.actors.runtimes.permissions import HostAccess, read_permissions
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters


class Project:
    """The project `shop` in the current directory, and a server whose settings allow no mounts."""

    def __init__(self, client: Client, engine: SimulatedEngine, runtimes: Path) -> None:
        self.client, self._engine, self._runtimes = client, engine, runtimes
        self.is_on_server = True

    def write(self, files: dict[str, str] | None = None, **services: list[str] | dict[str, Any]) -> None:
        """Each service is its list of volumes, or its keys."""
        keys = {name: one if isinstance(one, dict) else {"volumes": one} for name, one in services.items()}
        document = {"services": {name: {"image": "app:1", "restart": "always"} | one for name, one in keys.items()}}
        for name, text in ({"compose.yaml": yaml.safe_dump(document)} | (files or {})).items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text)

    def run(self, command: str, code: int = 0, answer: str = "") -> Result:
        (self._runtimes / "id").write_text("home" if self.is_on_server else "another")
        self._engine.access = HostAccess(folder=str(self._runtimes), permissions=read_permissions(self._runtimes))
        result = CliRunner().invoke(main, shlex.split(command), input=answer, catch_exceptions=False)
        assert result.exit_code == code, result.output
        return result

    def spec(self, service: str) -> dict[str, Any]:
        return self.client.service(f"shop_{service}")["spec"]

    def sources(self, service: str) -> list[str]:
        return [mount.get("source", "").replace(os.getcwd(), ".") for mount in self.spec(service).get("volumes", ())]

    def granted(self) -> list[str]:
        return self.run("permission list shop -o name").stdout.replace(os.getcwd(), ".").split()


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    for name in ("shop", "runtimes"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")
    engine = SimulatedEngine(Random(1))
    engine.refuses_mounts = "mounting is not allowed"
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=1, engines={"container": engine}, home="home"))
        server.start()
        url = f"http://localhost:{server.open(0)}"
        monkeypatch.setenv("RAFTYARD_API", url)
        yield Project(Client(url), engine, tmp_path / "runtimes")
        server.stop()
