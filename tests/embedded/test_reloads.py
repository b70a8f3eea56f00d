"""A Yard hands its data over to the process that replaces it, as in a reload of a web server."""

import os
import signal
import socket
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from wsgiref.util import setup_testing_defaults

import pytest
from waiting import PATIENCE_S, until

from raftyard import Yard
from raftyard.actors.storage.folder import DataFolder
from raftyard.embedded import yard as yard_module
from raftyard.server.errors import CannotStart

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform == "win32", reason="gunicorn needs Unix")]

HOLDER = "import sys, raftyard; yard = raftyard.Yard(1, data=sys.argv[1]); print(flush=True); sys.stdin.read()"
SITE = """
import os
from raftyard import Yard

yard = Yard(nodes=1, data="state")
if not yard.services():
    yard.update({"web": {"image": str(os.getpid())}}, within="60s")

def app(environ, start_response):
    if environ["PATH_INFO"] != "/pid":
        return yard.wsgi_app(environ, start_response)
    start_response("200 OK", [])
    return [f"{os.getpid()} {yard.service('web')['spec']['image']}".encode()]
"""


@pytest.fixture
def holder(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Another process that has the data until its input is closed."""
    command = [sys.executable, "-c", HOLDER, str(tmp_path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        yield process


def test_a_site_survives_reloads_of_gunicorn_while_streams_are_open(tmp_path: Path):
    pytest.importorskip("gunicorn")
    (tmp_path / "shop.py").write_text(SITE)
    listener = socket.create_server(("127.0.0.1", 0))
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    # The old worker would wait for the streams longer than the new one waits for the data.
    options = ["--bind", f"fd://{listener.fileno()}", "--threads", "4", "--graceful-timeout", "600", "--timeout", "600"]

    def fetch(path: str, accept: str = "*/*"):
        request = urllib.request.Request(url + path, headers={"Accept": accept})
        return urllib.request.urlopen(request, timeout=PATIENCE_S)

    def read_processes() -> list[bytes]:
        with fetch("/pid") as response:
            return response.read().split()

    environment = os.environ | {"HOME": str(tmp_path), "XDG_RUNTIME_DIR": str(tmp_path)}  # For its control socket.
    command = [sys.executable, "-m", "gunicorn", *options, "shop:app"]
    with listener, subprocess.Popen(command, cwd=tmp_path, env=environment, pass_fds=[listener.fileno()]) as server:
        try:
            for _ in range(2):
                worker, founder = read_processes()
                with (
                    fetch("/events", "text/event-stream") as events,
                    fetch("/clusters/0/services/web/logs?follow=true"),
                ):
                    server.send_signal(signal.SIGHUP)
                    events.read()
                    until(lambda worker=worker: read_processes()[0] != worker)
                assert read_processes()[1] == founder
        finally:
            server.send_signal(signal.SIGQUIT)


def test_a_yard_waits_for_the_data_and_says_so(tmp_path: Path, holder, caplog):
    with ThreadPoolExecutor(1) as pool:
        starting = pool.submit(Yard, 1, data=tmp_path)
        until(lambda: "waiting up to 70 s for the data" in caplog.text)
        holder.stdin.close()

        with starting.result() as yard:
            assert len(yard.nodes()) == 1


def test_a_yard_does_not_wait_forever(tmp_path: Path, holder, monkeypatch):
    monkeypatch.setattr(yard_module, "LOCK_WAIT_S", 0.4)

    with pytest.raises(CannotStart, match=rf"is in use by another raftyard \(process {holder.pid}\)"):
        Yard(1, data=tmp_path)


def test_a_yard_does_not_wait_for_its_own_process(tmp_path: Path, caplog):
    with Yard(1, data=tmp_path), pytest.raises(CannotStart, match="is in use"):
        Yard(1, data=tmp_path)

    assert "waiting" not in caplog.text


def test_a_second_server_does_not_wait(tmp_path: Path, holder):
    command = [Path(sys.executable).with_name("raftyard"), "serve", "--data", str(tmp_path)]

    refused = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    assert refused.returncode and "is in use by another raftyard" in refused.stderr
    assert "waiting" not in refused.stdout + refused.stderr


def test_a_knock_only_ends_the_streams_of_the_web_server(tmp_path: Path):
    environ = {"PATH_INFO": "/events", "HTTP_ACCEPT": "text/event-stream"}
    setup_testing_defaults(environ)
    with ThreadPoolExecutor(2) as pool, Yard(1, data=tmp_path) as yard:
        yard.update({"web": {"replicas": 1}}, within="60s")
        own = pool.submit(list, yard.logs("web", follow=True))

        for _ in range(2):
            served = pool.submit(list, yard.wsgi_app(dict(environ), lambda *_: None))
            until(lambda served=served: DataFolder(tmp_path).knock() or served.done())

        assert not own.done()
