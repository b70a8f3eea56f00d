"""Messages arrive at real servers on this machine, and errors never contain the secrets of a URL."""

import json
import socketserver
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from socket import gethostname
from threading import Thread
from types import SimpleNamespace
from typing import Any

import pytest

from raftyard.actors.messages import Deliver
from raftyard.actors.notifications.delivery import deliver
from raftyard.actors.notifications.program import DeliveryProgram

pytestmark = pytest.mark.slow

SECRET = "T0P-SECRET"


class Web(BaseHTTPRequestHandler):
    """A web server that keeps what it is sent. Its answer depends on the path."""

    def do_POST(self) -> None:
        self.server.got.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.server.authorized.append(self.headers["Authorization"])
        self.send_response(next((code for code in (302, 404) if f"/{code}/" in self.path), 200))
        self.end_headers()
        self.wfile.write(b"{}")

    def do_GET(self) -> None:
        self.server.got.append(f"GET {self.path}")
        self.send_response(next((code for code in (404, 405) if f"/{code}/" in self.path), 200))
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        """Prints nothing."""


class Moved(Web):
    """Redirects to the server's `location` with its `status`, and only keeps what arrives at /moved."""

    def do_POST(self) -> None:
        if self.path == "/moved":
            super().do_POST()
            return
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(self.server.status)
        self.send_header("Location", self.server.location)
        self.end_headers()


class Mail(socketserver.StreamRequestHandler):
    """As much of SMTP as it takes to receive an email."""

    def handle(self) -> None:
        self.wfile.write(b"220 test\r\n")
        is_text = False
        for line in self.rfile:
            text = line.decode().rstrip("\r\n")
            if is_text:
                self.server.got.append(text)
            if is_text and text != ".":
                continue
            word = text.lower()
            is_text = word == "data"
            self.wfile.write({"data": b"354 go on\r\n", "quit": b"221 bye\r\n"}.get(word, b"250 ok\r\n"))
            if word == "quit":
                return


@contextmanager
def serving(handler: type[socketserver.BaseRequestHandler]) -> Iterator[Any]:
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as server:
        server.daemon_threads, server.port = True, server.server_address[1]
        server.got, server.authorized = [], []
        thread = Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def sent(url: str, **message: Any) -> str:
    message = {"title": "web keeps crashing.", "text": "It crashed 3 times.", "json": b'{"id": "1"}'} | message
    return DeliveryProgram().deliver(Deliver(ref=1, reply_to="", url=url, **message))


def test_a_webhook_receives_json_and_its_errors_hide_the_url() -> None:
    with serving(Web) as web:
        url = f"http://me:{SECRET}@127.0.0.1:{web.port}"
        assert sent(f"{url}/hook") == ""
        assert sent(f"{url}/404/{SECRET}") == "it answers with status 404"
        assert "redirects" in sent(f"{url}/302/{SECRET}")
    assert [json.loads(body) for body in web.got] == 3 * [{"id": "1", "host": gethostname()}]
    assert web.authorized[0] == f"Basic {b64encode(f'me:{SECRET}'.encode()).decode()}"
    assert "refused" in sent(f"{url}/{SECRET}")


def test_ntfy_receives_text_without_mentions() -> None:
    pytest.importorskip("apprise", reason="needs apprise: pip install -e '.[test-all]'")
    with serving(Web) as web:
        url = f"ntfy://127.0.0.1:{web.port}"
        assert sent(f"{url}/{SECRET}", text="@everyone: it crashed") == ""
        (body,) = map(json.loads, web.got)
        assert (body["topic"], body["title"]) == (SECRET, "web keeps crashing.")
        assert "@everyone" not in body["message"] and "it crashed" in body["message"]
    problem = sent(f"{url}/{SECRET}")
    assert problem and SECRET not in problem


def test_an_email_arrives() -> None:
    pytest.importorskip("apprise", reason="needs apprise: pip install -e '.[test-all]'")
    with serving(Mail) as mail:
        assert sent(f"mailto://127.0.0.1:{mail.port}?from=raftyard@example.com&to=ops@example.com") == ""
    assert "Subject: web keeps crashing." in mail.got


def order(url: str, **fields: Any) -> dict[str, Any]:
    """For `deliver` in this process, which is faster."""
    plain = {"title": "web keeps crashing.", "text": "", "is_good": False, "is_heartbeat": False, "json": "{}"}
    return plain | {"url": url, "host": "server1"} | fields


def test_a_heartbeat_is_a_get_unless_the_monitor_refuses_that() -> None:
    with serving(Web) as web:
        problems = [
            deliver(order(f"http://127.0.0.1:{web.port}{path}", is_heartbeat=True))
            for path in ("/ping?status=up", "/405/", "/404/")
        ]
    assert problems == ["", "", "it answers with status 404"]
    assert web.got == ["GET /ping?status=up", "GET /405/", "{}", "GET /404/"]


@pytest.fixture
def requested(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """What apprise would send to public services. Nothing is sent."""
    pytest.importorskip("apprise", reason="needs apprise: pip install -e '.[test-all]'")
    requests: list[dict[str, Any]] = []

    def request(_: Any, method: str, url: str, **options: Any) -> Any:
        requests.append(options | {"url": url})
        return SimpleNamespace(status_code=200, headers={}, content=b"ok", text="ok")

    monkeypatch.setattr("requests.Session.request", request)
    return requests


DISCORD = f"https://discord.com/api/webhooks/{18 * '1'}/{64 * 'a'}"


@pytest.mark.parametrize("letter", ["a", "ä", "語", "🙂"])
def test_long_messages_fit_and_keep_the_reason_and_the_command(requested: list[dict[str, Any]], letter: str) -> None:
    long = {"title": 2_000 * letter, "text": f"It crashed.\n{40_000 * letter}\nraftyard service logs web"}
    assert deliver(order(DISCORD, **long)) == deliver(order("ntfy://127.0.0.1/topic", **long)) == ""

    discord, ntfy = [json.loads(one["data"]) for one in requested]
    assert len(discord["content"].encode("utf-16-le")) <= 2 * 2_000
    assert len(requested[1]["data"]) <= 4_096
    for text in (discord["content"], ntfy["message"]):
        assert "It crashed." in text and "raftyard service logs web" in text


MENTIONS = ("@everyone", "a@here.com", "@all", "@anna", "<@12>", "<@!12>", "<@&12>", "<!channel>", "<users/all>")


def test_no_form_of_a_mention_arrives(requested: list[dict[str, Any]]) -> None:
    text = f"{' '.join(MENTIONS)} ops@example.com web@sha256:12"
    with serving(Web) as web:
        for url in (DISCORD, f"http://127.0.0.1:{web.port}/"):
            assert deliver(order(url, title=text, text=text, json=json.dumps({"title": text, "text": text}))) == ""

    for body in (requested[0]["data"], web.got[0]):
        assert [one for one in MENTIONS if one in body] == []
        assert "ops@example.com web@sha256:12" in body


def test_discord_gets_messages_for_a_thread_and_for_its_test_builds(requested: list[dict[str, Any]]) -> None:
    assert deliver(order(f"{DISCORD.replace('//', '//ptb.')}?thread_id=42")) == ""
    assert (requested[0]["url"], requested[0]["params"]) == (DISCORD, {"thread_id": "42"})


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
@pytest.mark.parametrize("url", ["http://127.0.0.1:{}/hook", "ntfy://127.0.0.1:{}/alarms", "gotify://127.0.0.1:{}/key"])
def test_a_redirected_message_either_arrives_or_has_failed(url: str, status: int) -> None:
    pytest.importorskip("apprise", reason="needs apprise: pip install -e '.[test-all]'")
    with serving(Moved) as web:
        web.status, web.location = status, "/moved"
        problem = deliver(order(url.format(web.port), json='{"title": "web keeps crashing."}'))
    if status in (307, 308):
        assert (problem, [json.loads(body)["title"] for body in web.got]) == ("", ["web keeps crashing."])
    else:
        assert (problem, web.got) == (f"it answers with status {status}; use the URL to which it redirects", [])


@pytest.mark.parametrize(("host", "is_authorized"), [("127.0.0.1", True), ("localhost", False)])
def test_the_password_of_a_webhook_only_follows_a_redirect_on_its_own_host(host: str, is_authorized: bool) -> None:
    with serving(Moved) as web:
        web.status, web.location = 308, f"http://{host}:{web.port}/moved"
        assert deliver(order(f"http://me:{SECRET}@127.0.0.1:{web.port}/hook")) == ""
    assert [bool(header) for header in web.authorized] == [is_authorized]


def test_a_circle_of_redirects_fails() -> None:
    with serving(Moved) as web:
        web.status, web.location = 307, "/hook"
        assert "status 307" in deliver(order(f"http://127.0.0.1:{web.port}/hook"))
