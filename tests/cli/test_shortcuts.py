"""The page "Coming from Compose": each of its commands works, in the order of the page."""

import re
import shlex
import time
from pathlib import Path

import pytest
from click.testing import CliRunner

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

PAGES = [Path(__file__).parents[2] / "docs" / name for name in ("from-docker.md", "compose-differences.md")]
COMPOSE = "services: {web: {image: nginx:1.27, deploy: {update_config: {monitor: 10ms}}}}"
AS_IN_DOCKER = """
up --no-deps --scale web=2 web; ps; logs -n 5; exec web env; ls; down; service ls -q; service ps web
service inspect web -o json; service logs -n 5 web; service scale web=3; service update --image nginx:1.28 web
service update --env-add MODE=fast --publish-add 8443:443 web; service update --env-rm MODE --publish-rm 443 web
service update --force web; service rollback web; stats --no-stream; logs --since 24h web; restart web; stop web
start web; service rm web; stack deploy -c compose.yaml shop; stack ls; stack services shop; stack ps shop; node ls
volume ls; registry logout ghcr.io; events
"""
"""The page only says that these keep their names. They follow its commands."""


def test_every_command_for_a_habit_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in PAGES)
    rows = re.findall(r"^\| (`(?:docker|nomad) .*) \| (`raftyard .*) \|$", text, re.M)
    commands = [command for _, cell in rows for command in re.findall("`(raftyard [^`]+)`", cell)]
    assert len(commands) > 20
    commands += [f"raftyard {command}" for command in re.split("; |\n", AS_IN_DOCKER.strip())]
    (tmp_path / "compose.yaml").write_text(COMPOSE, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=3))
        server.start()
        client = Client(f"http://localhost:{server.open(0)}")
        monkeypatch.setenv("RAFTYARD_API", client.url)
        failed = {}
        for command in commands:
            ran = CliRunner().invoke(main, shlex.split(command)[1:], input="a password")
            if ran.exit_code:
                failed[command] = ran.output
            until_all_run(client)
        server.stop()

    assert failed == {}


def until_all_run(client: Client) -> None:
    """Simulated replicas need a moment."""
    end = time.monotonic() + 30
    while any(service["running"] < service["replicas"] for service in client.services()):
        assert time.monotonic() < end
        time.sleep(0.01)
