"""A Yard runs containers inside another program."""

import socket
import threading
from pathlib import Path
from urllib.request import urlopen

import pytest
from click.testing import CliRunner
from engine_case import ENGINES, engine_socket

from raftyard import Yard
from raftyard.cli import main

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

COMPOSE = """
services:
  web:
    image: busybox:1
    command: httpd -f -h /site
    ports: ["${PORT_OF_SHOP}:80"]
    volumes: ["./site:/site:ro"]
    stop_grace_period: 0s
    deploy: {update_config: {monitor: 500ms}}
"""


@pytest.mark.parametrize("engine", ENGINES)
def test_a_site_outlives_its_yard_but_no_thread_does(engine: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("DOCKER_HOST", engine_socket(engine))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    monkeypatch.setenv("PORT_OF_SHOP", str(port))
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "site").mkdir()
    (tmp_path / "site/index.html").write_text("open")
    threads = set(threading.enumerate())
    try:
        with Yard(1, runtime="container", data=tmp_path / "state") as yard:
            yard.deploy(tmp_path / "compose.yaml", name="shop", within="60s")
        assert set(threading.enumerate()) - threads == set()
        with urlopen(f"http://127.0.0.1:{port}", timeout=30) as page:
            assert page.read() == b"open"
    finally:
        removed = CliRunner().invoke(main, ["replicas", "remove", str(tmp_path / "state"), "--yes"])
    assert removed.exit_code == 0, removed.output
