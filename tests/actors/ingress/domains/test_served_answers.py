"""Compression, headers and the page for status 503, with the real HAProxy and the real proxy."""

import gzip
import socket
import ssl
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPResponse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Semaphore, Thread
from typing import Any

import pytest
from msgspec.structs import replace
from replica import Replica, published
from served_shop import GRPC_ROUTE, Shop, needs_haproxy

from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.web_server import Route
from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.parsing.domain_answers import MAX_HEADER_BYTES, MAX_PAGE_BYTES
from raftyard.actors.parsing.specs import read_spec

pytestmark = [pytest.mark.slow, needs_haproxy]
ODD = 'it\'s  "50%" #1: $HOME ${HOME} \\ \\n %[src] %ci {x} CONTROL'
HEADERS = {"Strict-Transport-Security": "max-age=60; preload", "X-Odd": ODD, "Server": "shop"}
LONG = {"Content-Security-Policy": "x" * (MAX_HEADER_BYTES - 30)}
PAGE = f"<h1>{ODD}</h1>\r\n# route \nbackend x\n\u2028\x85ü".encode().ljust(MAX_PAGE_BYTES, b"!")
PRIVATE = {"Cache-Control": "Private, max-age=60", "CDN-Cache-Control": "max-age=70", "Expires": "Friday"}
PUBLIC = {"Cache-Control": "public, max-age=60", "CDN-Cache-Control": "max-age=70"}
ALL = {"compress": True, "headers": HEADERS, "unavailable_page": PAGE.decode()}
ROUTES: dict[str, tuple[str, dict[str, Any]]] = {
    "plain.test": ("web", {}),
    "headers.test": ("web", {"headers": HEADERS | {"Cache-Control": "max-age=60"}}),
    "private.test": ("web", {"headers": PRIVATE}),
    "public.test": ("web", {"headers": PUBLIC}),
    "public-sticky.test": ("web", {"headers": PUBLIC, "sticky": True, "compress": True}),
    "unstored.test": ("web", {"headers": {"Cache-Control": "no-store"}}),
    "mixed.test": ("mixed", {}),
    "mixed-headers.test": ("mixed", {"headers": {"Cache-Control": "public, max-age=60, immutable"}}),
    "mixed-private.test": ("mixed", {"headers": PRIVATE, "compress": True}),
    "mixed-sticky.test": ("mixed", {"headers": PRIVATE, "sticky": True}),
    "mixed-unstored.test": ("mixed", {"headers": {"Cache-Control": "no-store"}}),
    "long.test": ("web", {"headers": LONG}),
    "all.test": ("web", ALL),
    "sticky.test": ("web", ALL | {"sticky": True}),
    "https.test": ("secure", ALL | {"protocol": "https"}),
    "moved.test": ("", {"headers": HEADERS, "redirect": "all.test"}),
    "office.test": ("", ALL | {"allow": "192.0.2.7"}),
    "admin.test": ("", ALL | {"password": "ops:sesame"}),
    "stopped.test": ("", ALL),
    "stopped-long.test": ("", ALL | {"headers": LONG}),
    "stopped-plain.test": ("", {}),
    "refusing.test": ("refusing", {"unavailable_page": PAGE.decode()}),
    "refusing-all.test": ("refusing", ALL),
    "closed-https.test": ("closed", ALL | {"protocol": "https"}),
}
COMPRESSING = ("all.test", "sticky.test", "https.test")
TEXT = b"a line of text\n" * 20_000


class Handler(BaseHTTPRequestHandler):
    """The path is the status, the length of the answer, and its type. A stream waits for `resumes` after each piece.
    The query is a header of the answer, or `hints`."""

    protocol_version = "HTTP/1.1"
    wbufsize = 1 << 20  # so that the headers arrive together with a full buffer of the body
    resumes = Semaphore(0)

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        status, length, kind = path[1:].split("/", 2)
        if query.startswith("hints"):
            self.wfile.write(b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n" * 2)
        if query == "hints-first":
            self.wfile.flush()
        self.send_response(int(status))
        if ":" in query:
            self.send_header(*query.split(":"))
        self.send_header("Content-Type", kind)
        if length != "stream":
            self.send_header("Content-Length", length)
            self.end_headers()
            self.wfile.write(TEXT[: int(length)])
            return
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for _ in range(2):
            self.wfile.write(b"3e8\r\n%s\r\n" % TEXT[:1_000])
            self.wfile.flush()
            self.resumes.acquire(timeout=30)
        self.wfile.write(b"0\r\n\r\n")

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def replica(tls: ssl.SSLContext | None = None) -> Iterator[Backend]:
    server: Any = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.handle_error = lambda *_: None
    if tls is not None:
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    with server.socket:
        yield Backend(host="127.0.0.1", port=server.server_address[1])
        server.shutdown()


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    shop, refusing, tls = Shop(tmp_path_factory.mktemp("shop")), Replica(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    refusing.stop()
    (shop.folder / "replica.pem").write_text(shop.certificates["plain.test"])
    tls.load_cert_chain(shop.folder / "replica.pem")
    with replica() as web, replica() as newer, replica(tls) as secure, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        named = replace(published(web), names=((web, "web.1"),))
        mixed = replace(published(web, newer, service="mixed"), versions=((web, 7, 1), (newer, 7, 2)))
        mixed = replace(mixed, names=((web, "mixed.1"), (newer, "mixed.2")))
        ports = named, mixed, published(secure, service="secure"), published(refusing.backend, service="refusing")
        try:
            numbers = {port.service: port.number for port in shop.proxy.serve(ports, True).ports}
            numbers |= {"": 0, "closed": closed.getsockname()[1]}
            shop.routes = tuple([route(name, numbers[service], more) for name, (service, more) in ROUTES.items()])
            shop.routes += (GRPC_ROUTE,)
            shop.haproxy.serve(shop.routes, shop.certificates)
            yield shop
        finally:
            shop.end()


def route(name: str, port: int, settings: dict[str, Any]) -> Route:
    (domain,) = read_spec({"image": "web", "domains": [{"name": name} | settings]}).domains
    return Route(domain=name, path="", host="127.0.0.1", port=port, settings=domain if settings else None)


@contextmanager
def ask(shop: Shop, domain: str, path: str, method: str = "GET", *, is_plain: bool = False) -> Iterator[HTTPResponse]:
    with closing(HTTPConnection("127.0.0.1", shop.http_port, timeout=20)) as connection:
        if not is_plain:
            connection.sock = shop.connect()
        connection.request(method, path, headers={"Host": domain, "Accept-Encoding": "gzip, br"})
        with connection.getresponse() as answer:
            assert "raftyard" not in str([header for header in answer.headers.items() if header[0] != "set-cookie"])
            yield answer


@pytest.mark.parametrize("domain", COMPRESSING)
@pytest.mark.parametrize("method", ["GET", "POST"])
def test_text_is_compressed(shop: Shop, domain: str, method: str) -> None:
    for kind in ("text/html;charset=utf-8", "application/json", "text/javascript"):
        with ask(shop, domain, f"/200/{len(TEXT)}/{kind}", method) as answer:
            assert (answer.headers["Content-Encoding"], answer.headers["Vary"]) == ("gzip", "Accept-Encoding")
            assert gzip.decompress(answer.read()) == TEXT


@pytest.mark.parametrize(
    ("domain", "status", "length", "kind"),
    [
        ("all.test", 200, 2, "text/html"),
        ("all.test", 200, 9_000, "image/png"),
        ("all.test", 206, 9_000, "text/plain"),
        ("plain.test", 200, 9_000, "text/html"),
        ("headers.test", 200, 9_000, "text/html"),
    ],
)
def test_other_answers_and_other_routes_are_not(shop: Shop, domain: str, status: int, length: int, kind: str) -> None:
    with ask(shop, domain, f"/{status}/{length}/{kind}") as answer:
        assert "Content-Encoding" not in answer.headers
        assert answer.read() == TEXT[:length]


@pytest.mark.parametrize("domain", COMPRESSING)
@pytest.mark.parametrize("kind", ["text/event-stream", "text/html", "application/json", "application/javascript"])
def test_each_piece_of_a_stream_arrives_before_the_next_is_sent(shop: Shop, domain: str, kind: str) -> None:
    with ask(shop, domain, f"/200/stream/{kind}") as answer:
        assert "Content-Encoding" not in answer.headers
        for _ in range(2):
            assert answer.read(1_000) == TEXT[:1_000]
            Handler.resumes.release()
        assert answer.read() == b""


@pytest.mark.parametrize(
    ("domain", "is_plain", "status"),
    [
        *[(domain, False, 200) for domain in ("headers.test", *COMPRESSING)],
        ("headers.test", True, 308),
        ("admin.test", True, 308),
        ("moved.test", False, 308),
        ("admin.test", False, 401),
        ("office.test", False, 403),
        ("stopped.test", False, 503),
        ("closed-https.test", False, 503),
    ],
)
def test_all_answers_of_a_route_have_its_headers(shop: Shop, domain: str, is_plain: bool, status: int) -> None:
    with ask(shop, domain, "/200/2/text/html?a=%20", is_plain=is_plain) as answer:
        assert answer.status == status
        assert {name: answer.headers.get_all(name) for name in HEADERS} == {name: [HEADERS[name]] for name in HEADERS}
        if is_plain:
            assert answer.headers["Location"] == f"https://{domain}:{shop.https_port}/200/2/text/html?a=%20"


@pytest.mark.parametrize("domain", ["plain.test", "unknown.test"])
@pytest.mark.parametrize("is_plain", [False, True])
def test_no_other_route_has_them(shop: Shop, domain: str, is_plain: bool) -> None:
    with ask(shop, domain, "/200/2/text/html", is_plain=is_plain) as answer:
        assert "X-Odd" not in answer.headers


def test_the_longest_headers_fit_beside_a_large_answer(shop: Shop) -> None:
    with ask(shop, "long.test", f"/200/{len(TEXT)}/text/html") as answer:
        assert answer.headers["Content-Security-Policy"] == LONG["Content-Security-Policy"]
        assert answer.read() == TEXT


@pytest.mark.parametrize(
    ("domain", "status", "own", "expected"),
    [
        ("plain.test", 200, "max-age=9", "max-age=9"),
        ("headers.test", 200, "no-cache", "max-age=60"),
        ("headers.test", 304, "", "max-age=60"),
        ("headers.test", 404, "", ""),
        ("headers.test", 500, "no-store", "no-store"),
        ("private.test", 200, "", "Private, max-age=60"),
        ("private.test", 404, "", "private"),
        ("private.test", 500, "no-store", "no-store, private"),
        ("unstored.test", 500, "max-age=9", "no-store"),
        ("mixed.test", 200, "", "no-cache"),
        ("mixed.test", 200, "private,max-age=9", "no-cache, private,max-age=9"),
        ("mixed-headers.test", 200, "max-age=9", "no-cache"),
        ("mixed-headers.test", 404, "max-age=9", "no-cache, max-age=9"),
        ("mixed-private.test", 200, "public", "no-cache, private"),
        ("mixed-sticky.test", 200, "public", "no-cache, private"),
        ("mixed-unstored.test", 200, "max-age=9", "no-store"),
    ],
)
def test_caches_keep_neither_errors_nor_what_may_be_the_wrong_version(
    shop: Shop, domain: str, status: int, own: str, expected: str
) -> None:
    with ask(shop, domain, f"/{status}/0/text/css" + (own and f"?Cache-Control:{own}")) as answer:
        assert ", ".join(answer.headers.get_all("Cache-Control", ())) == expected


@pytest.mark.parametrize(
    ("domain", "own", "expected", "for_cdns"),
    [
        ("public.test", "Cache-Control:max-age=9", "public, max-age=60", "max-age=70"),
        ("public.test", "Cache-Control:private,no-store", "private,no-store", "no-store"),
        ("public.test", "Cache-Control:max-age=9,Private", "max-age=9,Private", "no-store"),
        ("public.test", "cache-control:NO-STORE", "NO-STORE", "no-store"),
        ("public.test", "CDN-Cache-Control:private", "", "no-store"),
        ("public-sticky.test", "Cache-Control:no-store", "no-store", "no-store"),
        ("private.test", "Cache-Control:no-store", "no-store, private", "no-store"),
        ("unstored.test", "Cache-Control:private", "no-store", None),
        ("mixed-headers.test", "Cache-Control:private", "no-cache, private", None),
    ],
)
def test_a_route_never_lets_caches_store_a_private_answer(
    shop: Shop, domain: str, own: str, expected: str, for_cdns: str | None
) -> None:
    with ask(shop, domain, f"/200/0/text/css?{own}") as answer:
        assert ", ".join(answer.headers.get_all("Cache-Control", ())) == expected
        assert answer.headers["CDN-Cache-Control"] == for_cdns


@pytest.mark.parametrize(
    ("domain", "path", "expected"),
    [
        ("private.test", "/200/2/text/css", "max-age=70"),
        ("private.test", "/404/2/text/css", None),
        ("mixed-private.test", "/200/2/text/css", "no-cache"),
        ("plain.test", "/200/2/text/css?CDN-Cache-Control:max-age=9", "max-age=9"),
        ("mixed.test", f"/200/{len(TEXT)}/text/css?CDN-Cache-Control:max-age=9", None),
        ("mixed.test", "/200/2/text/css?CDN-Cache-Control:no-store", "no-store"),
    ],
)
def test_neither_do_cdns(shop: Shop, domain: str, path: str, expected: str | None) -> None:
    with ask(shop, domain, path) as answer:
        assert answer.headers["CDN-Cache-Control"] == expected
        assert answer.status == 200 or "Expires" not in answer.headers
        assert answer.read() == TEXT[: int(path.split("/")[2])]


@pytest.mark.parametrize("domain", ["plain.test", "all.test", "sticky.test", "mixed.test"])
@pytest.mark.parametrize("query", ["hints", "hints-first"])
@pytest.mark.parametrize("protocol", ["--http1.1", "--http2"])
def test_a_page_that_follows_early_hints_arrives_whole(shop: Shop, domain: str, query: str, protocol: str) -> None:
    page = shop.folder / "page"
    path = f"/200/{len(TEXT)}/text/html?{query}"
    for _ in range(3):
        assert shop.curl(domain, path, options=f"{protocol} --compressed -o {page}") == [200]
        assert page.read_bytes() == TEXT


@pytest.mark.parametrize("domain", [name for name in ROUTES if name.startswith(("stopped", "refusing", "closed"))])
def test_the_page_replaces_each_of_our_own_texts(shop: Shop, domain: str) -> None:
    with ask(shop, domain, "/", "POST") as answer:
        assert answer.status == 503
        if domain == "stopped-plain.test":
            assert answer.read() == b"No replica is running.\n"
            return
        assert answer.read() == PAGE
        assert answer.headers["Content-Type"] == "text/html; charset=utf-8"
        assert answer.headers["Cache-Control"] == "no-store"


@pytest.mark.parametrize("domain", COMPRESSING)
def test_a_replica_keeps_its_own_503(shop: Shop, domain: str) -> None:
    with ask(shop, domain, "/503/9/text/plain") as answer:
        assert (answer.status, answer.read()) == (503, TEXT[:9])


def test_the_settings_are_known_after_a_restart(shop: Shop) -> None:
    assert set(HAProxy(shop.folder, shop.addresses).served()) == set(shop.routes)
