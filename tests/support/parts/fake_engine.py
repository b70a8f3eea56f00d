"""A container engine in memory, behind a Unix socket. It answers as Docker's API documents, or as Podman does.

with FakeEngine(tmp_path, podman="5.4.0") as engine:
    engine.answers["POST /containers/.+/rename"] = 500, {"message": "…"}
    engine.runtime().create(wanted(…))
    engine.asked("POST /containers/create")      # the requests with this method and path
"""

import json
import re
import socketserver
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from threading import Thread
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.state.specs.service import ServiceSpec

Answer = tuple[int, Any]


class Asked(NamedTuple):
    """`body` is parsed if it is JSON."""

    call: str
    query: dict[str, str]
    headers: dict[str, str]
    body: Any


class FakeEngine:
    def __init__(self, folder: Path, *, podman: str = "", api: str = "1.44") -> None:
        """podman: its version. Empty: this is Docker."""
        self._folder = folder
        self._podman, self._api = podman, api
        self._containers: dict[str, dict[str, Any]] = {}
        self._created = 0
        self.warnings: list[str] = []
        """What it says about each new container."""
        self.requests: list[Asked] = []
        self.answers: dict[str, Answer | Callable[[Asked], Answer]] = {}
        """(status, body as bytes or for JSON) by a regular expression for the method and the path."""

    def __enter__(self) -> FakeEngine:
        engine = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def answer(self) -> None:
                engine._answer(self)

            do_GET = do_POST = do_PUT = do_DELETE = answer

            def log_message(self, format: str, *args: object) -> None:
                pass

        class Server(socketserver.ThreadingUnixStreamServer):
            daemon_threads = True

            def handle_error(self, request: object, client_address: object) -> None:
                """A client may disconnect before the end of an answer."""

        self._server = Server(str(self._folder / "engine.sock"), Handler)
        Thread(target=self._server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def runtime(self, policy: Policy | None = None) -> DockerRuntime:
        return DockerRuntime(f"unix://{self._folder}/engine.sock", "home1", self._folder / "data", policy)

    def asked(self, call: str) -> list[Asked]:
        return [one for one in self.requests if re.fullmatch(call, one.call)]

    def created(self) -> dict[str, Any]:
        """The body of the latest request for a container."""
        body: dict[str, Any] = self.asked("POST /containers/create")[-1].body
        return body

    def _answer(self, request: BaseHTTPRequestHandler) -> None:
        parts = urlsplit(request.path)
        path = unquote(re.sub(r"^/v[\d.]+(?=/)", "", parts.path))
        raw = request.rfile.read(int(request.headers.get("Content-Length") or 0))
        is_json = request.headers.get("Content-Type") == "application/json"
        asked = Asked(
            f"{request.command} {path}",
            dict(parse_qsl(parts.query)),
            {name.lower(): value for name, value in request.headers.items()},
            json.loads(raw) if raw and is_json else raw,
        )
        self.requests.append(asked)
        found = next((answer for call, answer in self.answers.items() if re.fullmatch(call, asked.call)), self._usual)
        status, body = found(asked) if callable(found) else found
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        request.send_response_only(status)
        request.send_header("Api-Version", self._api)
        if self._podman:
            request.send_header("Libpod-Api-Version", self._podman)
        if status != 204:
            request.send_header("Content-Length", str(len(data)))
        request.end_headers()
        request.wfile.write(data if status != 204 else b"")

    def _usual(self, asked: Asked) -> Answer:
        match asked.call.split("/"):
            case ["GET ", "_ping"]:
                return 200, b"OK"
            case ["GET ", "info"]:
                version = self._podman or "29.0.0"
                return 200, {"Name": "fake", "ServerVersion": version, "DefaultRuntime": "runc"}
            case ["GET ", "images", *name, "json"]:
                return 200, {"Id": f"sha256:{'ab' * 32}", "RepoTags": ["/".join(name)], "Config": {}}
            case ["GET ", "libpod", "images", *_]:
                return 200, {}
            case ["GET ", "containers", "json"]:
                filters = json.loads(asked.query.get("filters", "{}"))
                return 200, [row for id in self._containers if _has(row := self.row(id), filters.get("label", []))]
            case ["POST ", "containers", "create"]:
                self._created += 1
                id = f"{self._created:064x}"
                self._containers[id] = {"name": asked.query["name"], "state": "created", "body": asked.body}
                return 201, {"Id": id, "Warnings": self.warnings}
            case ["DELETE ", "containers", id]:
                del self._containers[id]
                return 204, None
            case ["POST ", "containers", id, "rename"]:
                self._containers[id]["name"] = asked.query["name"]
                return 204, None
            case ["POST ", "containers", id, "start"]:
                self._containers[id]["state"] = "running"
                return 204, None
            case ["GET ", "networks"]:
                return 200, []
            case ["POST ", "networks", "create"]:
                return 201, {"Id": "n1"}
            case ["POST ", "networks", _, "connect"] | ["PUT ", "containers", _, "archive"]:
                return 200, None
            case ["POST ", "volumes", "create"]:
                return 201, {"Name": asked.body["Name"], "Labels": asked.body.get("Labels")}
        return 404, {"message": f"no answer to {asked.call}"}

    def set_state(self, id: str, state: str) -> None:
        self._containers[id]["state"] = state

    def row(self, id: str, **addresses: str) -> dict[str, Any]:
        """A container in the engine's list, with its address in each network."""
        container = self._containers[id]
        return {
            "Id": id,
            "Names": ["/" + container["name"]],
            "State": container["state"],
            "Labels": container["body"]["Labels"],
            "HostConfig": {"NetworkMode": container["body"]["HostConfig"]["NetworkMode"]},
            "NetworkSettings": {"Networks": {name: {"IPAddress": address} for name, address in addresses.items()}},
        }


def _has(row: dict[str, Any], labels: list[str]) -> bool:
    found = {*row["Labels"], *(f"{name}={value}" for name, value in row["Labels"].items())}
    return found.issuperset(labels)


def wanted(devices: tuple[int, ...] = (), service: str = "shop_web", task: int = 1, **spec: Any) -> DesiredReplica:
    """A replica of a service with this spec."""
    return DesiredReplica(
        key=ReplicaKey("home1", "0", task),
        kind="container",
        node="node_0",
        service=service,
        stack="shop",
        slot=1,
        version=1,
        spec=ServiceSpec(image="busybox:1", **spec),
        image="busybox:1",
        digest="d1",
        devices=devices,
    )
