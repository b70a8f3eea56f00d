"""A download that its replica breaks off looks broken to the visitor, whichever version HAProxy has."""

import socket
import ssl
import subprocess
from collections.abc import Iterator

import pytest
from msgspec.structs import replace
from served_shop import GRPC_ROUTE, Handler, Shop, haproxy_version, needs_haproxy, served_shop

pytestmark = [pytest.mark.slow, needs_haproxy]
BROWSER = ["h2", "http/1.1"]
PARTIAL_FILE, STREAM_ERROR = 18, 92
"""The exit codes of curl."""


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    with served_shop(tmp_path_factory.mktemp("shop")) as shop:
        yield shop


def negotiate(shop: Shop, name: str, protocols: list[str]) -> str | None:
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(protocols)
    plain = socket.create_connection(("127.0.0.1", shop.https_port), 20)
    with context.wrap_socket(plain, server_hostname=name) as connection:
        return connection.selected_alpn_protocol()


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
@pytest.mark.parametrize("path", ["/export", "/half"])
@pytest.mark.parametrize("domain", ["plain.test", "sticky.test", "compressed.test", "https.test"])
def test_the_client_reports_an_error(shop: Shop, domain: str, path: str, version: str) -> None:
    command = [*shop.curl_command("plain.test", domain, path), "--no-buffer", version]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as curl:
        beginning = curl.stdout.read(2)
        Handler.breaks_off.release()
    assert beginning == b"ok"
    assert curl.returncode in (PARTIAL_FILE, STREAM_ERROR)


def test_browsers_get_http2_where_it_is_safe_and_grpc_always_does(shop: Shop) -> None:
    assert negotiate(shop, "plain.test", BROWSER) == ("h2" if haproxy_version() >= (3, 0) else "http/1.1")
    assert negotiate(shop, "plain.test", ["h2"]) == "h2"
    assert negotiate(shop, "grpc.test", BROWSER) == "h2"


def test_a_certificate_that_arrives_later_gets_http2_for_the_grpc_of_its_wildcard(shop: Shop) -> None:
    routes = (*shop.routes, replace(GRPC_ROUTE, domain="*.api.test"))
    shop.haproxy.serve(routes, shop.certificates)
    pid = shop.haproxy.pid()
    assert not shop.haproxy.serve(routes, shop.certificates | {"eu.api.test": shop.certificates["grpc.test"]})
    assert (negotiate(shop, "eu.api.test", BROWSER), shop.haproxy.pid()) == ("h2", pid)
