"""Which logins a download tries, and when it ends."""

import json
import socket
from base64 import urlsafe_b64decode
from contextlib import closing, nullcontext
from types import SimpleNamespace

import pytest
from fake_engine import FakeEngine

from raftyard.actors.causes.stored import decode_any
from raftyard.actors.problems.images import explained
from raftyard.actors.runtimes.containers.client import pull_stream
from raftyard.actors.runtimes.containers.client.engine_client import EngineClient
from raftyard.actors.runtimes.containers.images.downloads import Downloads
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values.registry_logins import RegistryLogin

IMAGE = "registry.example/app:1"
OWN = {"auths": {"registry.example": {"auth": "dTpw"}}}
DENIED, NEEDED = "denied: Your authorization token has expired", "unauthorized: authentication required"


@pytest.fixture(autouse=True)
def own_settings(tmp_path, monkeypatch):
    (tmp_path / "config.json").write_text("{}")
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "answers", "error"),
    [
        (OWN, {"ci": ""}, ""),
        (OWN, {"ci": DENIED, "u": ""}, ""),
        (OWN, {"ci": DENIED, "u": NEEDED, None: ""}, ""),
        ({"credsStore": "not-installed"}, {"ci": DENIED, None: ""}, ""),
        (OWN, {"ci": "toomanyrequests"}, "cannot be pulled: toomanyrequests"),
        ({}, {"ci": DENIED, None: NEEDED}, f"as ci was refused, and image {IMAGE} cannot be pulled: it needs a valid"),
    ],
)
@pytest.mark.filterwarnings("ignore:docker-credential")
def test_a_refused_login_is_followed_by_the_next(tmp_path, config, answers, error):
    (tmp_path / "config.json").write_text(json.dumps(config))
    users, told = [], ""

    def answer(asked):
        header = asked.headers.get("x-registry-auth")
        users.append(header and json.loads(urlsafe_b64decode(header))["username"])
        return (500, {"message": answers[users[-1]]}) if answers[users[-1]] else (200, {"status": "done"})

    with FakeEngine(tmp_path) as engine:
        engine.answers["POST /images/create"] = answer
        images = engine.runtime().images
        images.use_logins({"registry.example": RegistryLogin(registry="registry.example", username="ci", password="x")})
        try:
            images.pin(ServiceSpec(image=IMAGE, pull_policy="always"), lambda _: None)
        except EngineRefused as refusal:
            told = explained(decode_any(str(refusal)))
    assert users == list(answers)
    assert error in told and bool(error) == bool(told)


def layer(status, current=0):
    return {"id": "a", "status": status, "progressDetail": {"current": current, "total": 100}}


@pytest.mark.parametrize(
    ("is_podman", "lines", "stalls"),
    [
        (False, [{}] * 9, True),
        (False, [layer("Pulling fs layer")] + [{}] * 9, True),
        (False, [layer("Downloading", 5)] * 9, True),
        (False, [layer("Downloading", current) for current in range(99)], False),
        (False, [layer("Downloading", 5), layer("Download complete")] + [{}] * 99, False),
        (True, [layer("Pulling fs layer")] + [{}] * 99, False),
        (True, [layer("Pulling fs layer")] + [{}] * 199, True),
    ],
)
def test_a_download_may_be_slow_but_must_not_stall(is_podman, lines, stalls):
    reports = []  # Each takes ten seconds.
    api = SimpleNamespace(is_podman=is_podman, follow_pull=lambda *_, **__: (line for line in lines))
    with pytest.raises(EngineRefused, match="no progress") if stalls else nullcontext():
        Downloads(api, lambda: 10 * len(reports)).pull(IMAGE, "", {}, reports.append)


@pytest.mark.slow
def test_ending_a_pull_closes_its_connection(monkeypatch):
    monkeypatch.setattr(pull_stream, "PAUSE_S", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = EngineClient(f"tcp://127.0.0.1:{server.getsockname()[1]}", version="1.41")
        client.trust_env = False
        lines = pull_stream.stream_pull(client, {"fromImage": "app"}, None)
        assert next(lines) == {}
        with closing(client), server.accept()[0] as connection, connection.makefile("rb") as received:
            connection.settimeout(30)
            connection.sendall(b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n{"id":"a"}\r\n')
            assert next(filter(None, lines)) == {"id": "a"}
            lines.close()
            assert received.read().startswith(b"POST /v1.41/images/create")
