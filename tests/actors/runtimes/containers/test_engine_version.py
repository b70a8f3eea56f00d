"""The first thing that an engine is asked is its version."""

import socketserver
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from threading import Thread

import pytest

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.interface import EngineRefused


class OldEngine(BaseHTTPRequestHandler):
    """Answers as Docker 19.03 does."""

    def do_GET(self) -> None:
        self.send_response_only(200)
        self.send_header("Api-Version", "1.40")
        self.send_header("Server", "Docker/19.03.15 (linux)")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"OK")

    def log_message(self, format: str, *args: object) -> None:
        pass


def test_an_engine_that_is_too_old_is_refused_by_name(tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    with socketserver.UnixStreamServer(path, OldEngine) as engine:
        Thread(target=engine.handle_request).start()
        with (
            pytest.raises(EngineRefused, match=r"Docker/19\.03\.15 \(linux\); Docker 20\.10 or Podman 4\.3 is needed"),
            EngineApi(f"unix://{path}").client(),
        ):
            pass


class NewEngine(OldEngine):
    """Answers as a future Docker does, whose oldest version is `oldest`."""

    oldest = "1.44"

    def do_GET(self) -> None:
        is_refused = self.path.startswith("/v") and self.path[2:6] < self.oldest
        body = b'{"message": "", "ServerVersion": "31.0.0", "FirewallBackend": {"Driver": "nftables"}}'
        self.send_response_only(400 if is_refused else 200)
        self.send_header("Api-Version", "1.60")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)


@pytest.mark.slow
@pytest.mark.parametrize(("oldest", "used"), [("1.44", "1.51"), ("1.55", "1.60")])
def test_a_newer_engine_is_asked_in_the_newest_known_version_if_it_has_that(
    tmp_path: Path, oldest: str, used: str
) -> None:
    path = str(tmp_path / "socket")
    with socketserver.UnixStreamServer(path, type("Engine", (NewEngine,), {"oldest": oldest})) as engine:
        Thread(target=engine.serve_forever, args=(0.01,), daemon=True).start()
        api = EngineApi(f"unix://{path}")
        with api.client() as client:
            assert (client.api_version, api.has_user_chain) == (used, False)
        engine.shutdown()
