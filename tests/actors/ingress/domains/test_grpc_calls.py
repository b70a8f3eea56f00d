"""A real gRPC client and server, with HAProxy and the proxy between them."""

import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from queue import SimpleQueue
from typing import Any

import pytest
from replica import published
from served_shop import Shop, haproxy_version, needs_haproxy
from waiting import until
lazy import grpc

from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.web_server import Route
from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.requests.reading import read_page
from raftyard.actors.messages.request_log import ReadRequests
from raftyard.actors.state.specs.service import Domain
from raftyard.actors.state.values.certificates import without_key

pytestmark = [pytest.mark.slow, needs_haproxy]
WAIT_S = 20


@contextmanager
def served_orders(folder: Path, replicas: int = 1, **settings: Any) -> Iterator[Any]:
    """Yield a channel to the domain of `grpc_orders.py`."""
    grpc = pytest.importorskip("grpc")
    authority = new_authority(time.time())
    certificate = issue(authority, "orders.test", time.time())
    command = [sys.executable, Path(__file__).with_name("grpc_orders.py"), folder / "record"]
    if settings["protocol"] == "https":
        (folder / "orders.pem").write_text(certificate)
        command.append(folder / "orders.pem")
    shop = Shop(folder)
    with ExitStack() as stack:
        stack.callback(shop.end)
        backends = []
        for _ in range(replicas):
            server = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            stack.callback(server.kill)
            backends.append(Backend(host="127.0.0.1", port=int(server.stdout.readline())))
        (port,) = shop.proxy.serve((published(*backends),), True).ports
        domain = Domain(name="orders.test", **settings)
        route = Route(domain=domain.name, path="", host="127.0.0.1", port=port.number, settings=domain)
        shop.haproxy.serve((route,), {domain.name: certificate})
        credentials = grpc.ssl_channel_credentials(without_key(authority).encode())
        options = [("grpc.ssl_target_name_override", domain.name), ("grpc.enable_http_proxy", 0)]
        yield stack.enter_context(grpc.secure_channel(f"127.0.0.1:{shop.https_port}", credentials, options))


@pytest.fixture(
    scope="module",
    params=[{"protocol": "grpc"}, {"protocol": "https"}, {"protocol": "grpc", "sticky": True}],
    ids=["grpc", "https", "sticky"],
)
def channel(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    with served_orders(tmp_path_factory.mktemp("orders"), **request.param) as opened:
        yield opened


def outcome(call: Callable[[], Any]) -> list[bytes | str]:
    """Return the messages of a call, followed by its status if it has failed."""
    messages: list[bytes | str] = []
    try:
        answer = call()
        messages += [answer] if isinstance(answer, bytes) else answer
    except grpc.RpcError as error:
        messages.append(error.code().name)
    return messages


@pytest.mark.parametrize(
    ("kind", "method", "sent", "expected"),
    [
        ("unary_unary", "Get", b"7", [b"7"]),
        ("unary_unary", "Refuse", b"7", ["NOT_FOUND"]),
        ("unary_unary", "Unknown", b"7", ["UNIMPLEMENTED"]),
        ("unary_stream", "List", b"7 8", [b"7", b"8"]),
        ("unary_stream", "List", b"", []),
        ("unary_stream", "FailLater", b"7", [b"7", "DATA_LOSS"]),
        ("stream_unary", "Upload", [b"7", b"8"], [b"78"]),
        ("stream_stream", "Chat", [b"7", b"8"], [b"7", b"8"]),
    ],
)
def test_a_call_gets_its_messages_and_status(channel: Any, kind: str, method: str, sent: Any, expected: list) -> None:
    call = getattr(channel, kind)(f"/Orders/{method}")
    for _ in range(20):
        assert outcome(lambda: call(sent if isinstance(sent, bytes) else iter(sent), timeout=WAIT_S)) == expected


def test_a_stream_that_is_refused_ends_while_its_client_could_still_send(channel: Any) -> None:
    # HAProxy 2.6 takes the reset that follows the status for an error, and usually cancels the stream.
    statuses = [["NOT_FOUND"]] if haproxy_version() >= (3, 0) else [["NOT_FOUND"], ["CANCELLED"]]
    call = channel.stream_stream("/Orders/RefuseChat")
    for _ in range(20):
        unsent: SimpleQueue[bytes | None] = SimpleQueue()
        unsent.put(b"7")
        result = outcome(lambda unsent=unsent: call(iter(unsent.get, None), timeout=WAIT_S))
        unsent.put(None)
        assert result in statuses


def test_only_a_stream_that_ends_without_its_status_is_logged_as_broken_off(tmp_path: Path) -> None:
    if haproxy_version() < (3, 0):
        pytest.skip("HAProxy 2.6 breaks both streams off")

    def read_statuses() -> dict[str, str]:
        page = read_page(tmp_path / ".domains/requests", ReadRequests(ref=0, reply_to="", name="", cluster="0"))
        return dict(line.split()[-4:-2] for line in page["lines"])

    with served_orders(tmp_path, protocol="grpc") as channel, ExitStack() as stack:

        def open_stream(method: str) -> Any:
            unsent: SimpleQueue[bytes | None] = SimpleQueue()
            unsent.put(b"7")
            stack.callback(unsent.put, None)
            return channel.stream_stream(method)(iter(unsent.get, None), timeout=WAIT_S)

        assert outcome(lambda: open_stream("/Orders/RefuseChat")) == ["NOT_FOUND"]
        chat = open_stream("/Orders/Chat")
        assert next(chat) == b"7"
        outcome(lambda: channel.unary_unary("/Orders/Die")(b"7", timeout=WAIT_S))
        until(lambda: len(read_statuses()) == 3)
    assert read_statuses() == {"/Orders/RefuseChat": "200", "/Orders/Chat": "502", "/Orders/Die": "502"}


@pytest.mark.parametrize("protocol", ["grpc", "https"])
def test_a_call_whose_replica_dies_is_executed_once(tmp_path: Path, protocol: str) -> None:
    with served_orders(tmp_path, replicas=2, protocol=protocol) as channel:
        assert channel.unary_unary("/Orders/Get")(b"7", timeout=WAIT_S) == b"7"
        with pytest.raises(Exception, match="UNAVAILABLE") as failure:
            channel.unary_unary("/Orders/Die")(b"7", timeout=WAIT_S)
    assert (tmp_path / "record").read_text() == "executed\n"
    if haproxy_version() >= (3, 0):
        assert "502" in failure.value.details(), "other clients repeat a call whose stream was refused"
