"""The examples of docs/prepare-your-application.md do what the page says, with simulated containers.

tests/engines/test_applications.py runs them with real Django, Celery and nginx.
"""

import re
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from prepared_application import PAGE, read_example
from served_simulation import ServedSimulation, served_simulation

from raftyard.actors.projects import loader

pytestmark = pytest.mark.slow

SITE = {"image": "shop:1", "restart": "unless-stopped", "x-raftyard": {"domains": ["shop.example.com:8000"]}}


@pytest.fixture
def served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ServedSimulation]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "shop")
    Path("nginx.conf").write_text(read_example("Behind your own nginx", "nginx"))
    with served_simulation() as running:
        yield running


def complete_example(example: str) -> dict:
    """Make a Compose file of an example, which may only be a service or some of its keys. Nothing is built here, and
    only Docker Compose reads an `env_file`."""
    document = yaml.safe_load(textwrap.dedent(example))
    if example.startswith("    "):
        document = {"services": {"web": SITE | document}}
    elif example.startswith("  "):
        document = {"services": document}
    for service in document["services"].values():
        service.pop("env_file", None)
        if service.pop("build", None):
            service["image"] = "shop:1"
    return document


def run(served: ServedSimulation, command: str) -> str:
    result = served.run(*command.split())
    assert result.exit_code == 0, result.output
    return result.output


def deploy(served: ServedSimulation, document: dict) -> str:
    Path("compose.yaml").write_text(yaml.safe_dump(document))
    return run(served, "up --yes")


def test_every_compose_example_is_accepted_with_all_its_keys(served: ServedSimulation) -> None:
    examples = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)
    assert len(examples) > 10
    for example in examples:
        Path("compose.yaml").write_text(yaml.safe_dump(complete_example(example)))
        assert "ignored" not in run(served, "plan up"), example


@pytest.mark.parametrize(
    ("heading", "removed", "service", "order"),
    [
        ("A complete example", "", "web", "start-first"),
        ("A complete example", "", "worker", "stop-first"),
        ("Let two versions run side by side", "", "web", "stop-first"),
        ("Uploaded files", "", "web", "start-first"),
        ("Uploaded files", "x-raftyard: {shared: true}", "web", "stop-first"),
    ],
)
def test_a_service_is_updated_in_the_order_that_the_page_says(
    served: ServedSimulation, heading: str, removed: str, service: str, order: str
) -> None:
    deploy(served, complete_example(read_example(heading).replace(removed, "")))
    assert served.client.service(f"shop_{service}")["replacement"]["order"] == order


def test_a_file_under_configs_is_applied_by_up_and_undone_by_a_rollback(served: ServedSimulation) -> None:
    def read_configs() -> object:
        return served.client.service("shop_nginx")["spec"]["configs"]

    deploy(served, complete_example(read_example("Change variables and files")))
    first = read_configs()
    Path("nginx.conf").write_text("server {}")

    run(served, "up")
    assert read_configs() != first
    run(served, "rollback --yes")
    assert read_configs() == first


def test_the_worker_finishes_its_task_after_the_stop_signal() -> None:
    command = [sys.executable, "-c", read_example("Write your own worker", "python")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
        assert worker.stdout.readline() == "task started\n"
        worker.terminate()
        assert worker.stdout.read().endswith("task finished\n")
    assert worker.returncode == 0
