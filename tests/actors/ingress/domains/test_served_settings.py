"""The settings of domains as visitors see them, from the spec to one real HAProxy on loopback."""

import os
import shutil
import socket
import ssl
import subprocess
import time
from base64 import b64encode
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPResponse
from pathlib import Path
from threading import Thread
from typing import Any, NamedTuple

import msgspec
import pytest
from yard_process import free_base

from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.haproxy_backends import MOST_ATTEMPTS
from raftyard.actors.ingress.domains.haproxy_config import PROOF, WebAddresses
from raftyard.actors.ingress.domains.inherited_guards import inherited_sites
from raftyard.actors.ingress.domains.strict_routes import beside_guards, with_strictness
from raftyard.actors.ingress.domains.web_server import Route, WebServerAway
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.programs.proxy.agreed import SOURCES
from raftyard.actors.state.specs.domains import sites_of

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"]) is None, reason="apt-get install haproxy"
    ),
]
ODD = 'it\'s "50%" #1: $HOME \\ %[src] ü'
LONG = 'a long password with "#%ü'
URL = 'https://b.test/it\'s"50%25"%[src]$HOME\\?a=b#top'
BALANCER, OFFICE = "127.0.0.9", "127.0.1.7"
# The hashes are from crypt(3) for `sesame`, and from `openssl passwd -apr1` for LONG.
LOGINS = [
    f"ops:{ODD}",
    "bcrypt:$2y$04$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW",
    "apr1:$apr1$abcdefgh$H1Dvq9XFZuqalot7iQyDm1",
]
SERVICES: dict[str, list[Any]] = {
    "plain": ["plain.test", "*.any.test", {"name": "plain.test/v1.0", "strip_prefix": True}],
    "hook": [{"name": "hook.test/hook", "match": "exact"}],
    "admin": [{"name": "admin.test", "password": LOGINS}, "admin.test/public", "other.test/public"],
    "second": [{"name": "second.test", "password": "ops:other"}],
    "office": [{"name": "office.test", "allow": ["127.0.1.0/24", "192.0.2.7", "2001:db8::/32"]}],
    "shop": [
        "shop.test",
        {"name": "shop.test/admin", "allow": OFFICE},
        {"name": "shop.test/wp-login", "allow": OFFICE, "match": "prefix"},
        "*.shop.test",
        {"name": "eu.shop.test/admin", "allow": OFFICE},
    ],
    "blog": [
        *("blog.test", "www.blog.test", "blog.test/admin/ajax", "inside.test", "inside.test/admin"),
        {"name": "blog.test/admin", "allow": OFFICE},
        {"name": "blog.test/api", "strip_prefix": True},
        {"name": "blog.test/v2", "strip_prefix": True, "match": "prefix"},
    ],
    "moved": [
        {"name": "www.plain.test", "redirect": "plain.test"},
        {"name": "old.test/blog", "redirect": "https://blog.test", "strip_prefix": True},
        {"name": "odd.test", "redirect": URL, "temporary": True},
    ],
    "sticky": [{"name": "sticky.test", "sticky": True}],
    "https": [{"name": "https.test", "protocol": "https"}],
    "grpc": [{"name": "grpc.test", "protocol": "grpc"}],
}
ANY = ssl.create_default_context()
ANY.check_hostname, ANY.verify_mode = False, ssl.CERT_NONE


def replica(tls: ssl.SSLContext | None = None) -> int:
    """The port of a server that answers each request with its client's address, and with the request."""
    listener = socket.create_server(("127.0.0.1", 0))

    def answer(connection: socket.socket, client: Any) -> None:
        with suppress(OSError), connection if tls is None else tls.wrap_socket(connection, server_side=True) as secured:
            while asked := read_request(secured):
                if asked.startswith(b"PRI * HTTP/2.0"):
                    answer_with_http2(secured, asked[24:])
                    return
                cookie = b"Set-Cookie: a=%s\r\n" % (b"x" * 32_000) * (b"/large" in asked)
                body = client[0].encode() + b"\n" + asked
                head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n" % len(body)
                secured.sendall(head + cookie + b"\r\n" + body)

    def accept() -> None:
        while True:
            Thread(target=answer, args=listener.accept(), daemon=True).start()

    Thread(target=accept, daemon=True).start()
    return int(listener.getsockname()[1])


def read_request(connection: socket.socket) -> bytes:
    asked = b""
    while b"\r\n\r\n" not in asked and (part := connection.recv(65_536)):
        asked += part
    return asked


def answer_with_http2(connection: socket.socket, received: bytes) -> None:
    """Status 204 for the first stream."""
    connection.sendall(bytes.fromhex("000000 04 00 00000000  000000 04 01 00000000"))
    while len(received) < 9 or received[3] != 1:
        size = 9 + int.from_bytes(received[:3])
        received = received[size:] if len(received) >= size else received + connection.recv(65_536)
    connection.sendall(bytes.fromhex("000001 01 05") + received[5:9] + b"\x89")
    while connection.recv(65_536):
        pass


class Page(NamedTuple):
    status: int
    headers: Any
    text: str


class Web:
    """HAProxy with the domains of SERVICES."""

    def __init__(self, folder: Path, trusted: tuple[str, ...]) -> None:
        self.http_port = free_base()
        self.https_port = self.http_port + 1
        self.addresses = WebAddresses(http_port=self.http_port, https_port=self.https_port, trusted_proxies=trusted)
        self.folder = folder
        self.program = HAProxy(folder, self.addresses)
        self.certificates = {"plain.test": issue(new_authority(time.time()), "plain.test", time.time())}
        (folder / "replica.pem").write_text(self.certificates["plain.test"])
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "replica.pem")
        self._port, self._tls_port = replica(), replica(tls)

    def routes(self, services: dict[str, list[Any]]) -> tuple[Route, ...]:
        sites = sites_of([(name, read_spec({"image": "web", "domains": one})) for name, one in services.items()])
        sites = (*sites, *inherited_sites(sites))
        ports = {"https": self._tls_port, "moved": 0}
        routes = [
            Route(domain=one.domain, path=one.path, host="127.0.0.1", port=port, settings=one.settings)
            for one in sites
            for port in [ports.get(one.service, self._port)]
        ]
        routes.append(Route(domain=PROOF, path="", host="127.0.0.1", port=self._port))
        return tuple(sorted(with_strictness(routes, beside_guards(sites))))

    def connect(self, source: str = "127.0.0.1", *, is_plain: bool = False) -> socket.socket:
        port = self.http_port if is_plain else self.https_port
        connection = socket.create_connection(("127.0.0.1", port), 20, (source, 0))
        return connection if is_plain else ANY.wrap_socket(connection, server_hostname="plain.test")

    def get(self, host: str, path: str = "/", *headers: str, source: str = "127.0.0.1", is_plain: bool = False) -> Page:
        with self.connect(source, is_plain=is_plain) as connection:
            return ask(connection, host, path, *headers)


def ask(connection: socket.socket, host: str, path: str = "/", *headers: str) -> Page:
    connection.sendall("\r\n".join((f"GET {path} HTTP/1.1", f"Host: {host}", *headers, "", "")).encode())
    response = HTTPResponse(connection)
    response.begin()
    return Page(response.status, response.headers, response.read().decode())


def login(text: str) -> str:
    return f"Authorization: Basic {b64encode(text.encode()).decode()}"


def started(folder: Path, services: dict[str, list[Any]], trusted: tuple[str, ...] = ()) -> Iterator[Web]:
    made = Web(folder, trusted)
    try:
        made.program.serve(made.routes(services), made.certificates)
        yield made
    finally:
        made.program.end()
        made.program.close()


@pytest.fixture(scope="module")
def web(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Web]:
    yield from started(tmp_path_factory.mktemp("web"), SERVICES)


@pytest.fixture(scope="module")
def balanced(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Web]:
    services = {name: SERVICES[name] for name in ("plain", "office")}
    yield from started(tmp_path_factory.mktemp("balanced"), services, (f"{BALANCER}/32", "10.0.0.0/8"))


def test_only_the_right_password_of_a_user_opens_a_domain(web: Web) -> None:
    assert web.get("admin.test").headers["WWW-Authenticate"] == 'Basic realm="admin.test"'
    for right in (f"ops:{ODD}", "bcrypt:sesame", f"apr1:{LONG}"):
        assert [web.get("admin.test", "/", login(right)).status for _ in range(2)] == [200, 200]
        assert web.get("second.test", "/", login(right)).status == 401
    for wrong in ("ops:sesame", "apr1:sesame", "apr1:", f"other:{ODD}", f"ops:{LONG}", ":", LOGINS[1]):
        assert [web.get("admin.test", "/", login(wrong), source="127.0.0.2").status for _ in range(2)] == [401, 401]
    assert web.get("admin.test", "/", "Authorization: Bearer x").status == 401


def test_guessing_is_slowed_down_but_users_are_not(web: Web) -> None:
    def status(password: str) -> int:
        return web.get("admin.test", "/", login(f"bcrypt:{password}"), source="127.0.0.3").status

    assert {status("sesame") for _ in range(MOST_ATTEMPTS + 5)} == {200}
    assert 429 in (status(str(number)) for number in range(10 * MOST_ATTEMPTS))
    assert status("sesame") == 200


def test_other_routes_to_a_guarded_path_have_its_guard(web: Web) -> None:
    for host, path in [("www.blog.test", "/"), ("blog.test", "/api/"), ("blog.test", "/v2/"), ("blog.test", "/v2")]:
        assert web.get(host, f"{path}admin/users").status == 403
        assert "GET /admin/users " in web.get(host, f"{path}admin/users", source=OFFICE).text
        for page in ("/admin", "ADMIN", "%61dmin", "x/../admin"):
            assert web.get(host, path + page).status in (400, 403)
        assert {web.get(host, path + page).status for page in ("posts", "admin/ajax", "administration")} == {200}
    assert web.get("inside.test", "/admin/users").status == 200


def test_only_allowed_addresses_open_a_domain(web: Web) -> None:
    assert web.get("office.test", source=OFFICE).status == 200
    assert web.get("office.test", "/", f"X-Forwarded-For: {OFFICE}", f"X-Real-IP: {OFFICE}").status == 403


@pytest.mark.parametrize(
    "path",
    [
        *("/admin", "/admin/x?y", "/ADMIN", "/%61dmin", "/%2561dmin", "//admin", "/./admin", "/x/../admin", "/admin;x"),
        *("/x/%2e%2e/admin", "/x/..%2fadmin", "/x/..;/admin", "/;x/admin", "/;x%2fy/admin", "/admin%2fx", "/admin."),
        *("/admin%20", "/admin%00", "/admin%3f", "/admin#x", "/\\admin", "/%5cadmin", "/%u0061dmin", "admin"),
        *("https://shop.test/admin", "/wp-login.php", "/WP-login.php"),
    ],
)
def test_no_spelling_of_a_path_avoids_its_guard(web: Web, path: str) -> None:
    assert web.get("shop.test", path).status in (400, 403)


@pytest.mark.parametrize(
    ("host", "path"),
    [
        *[(host, "/") for host in ("ADMIN.test", "admin.test:1", "admin.test.", "admin.test/public", "~admin.test")],
        *[(host, "/public") for host in ("admin.test,other.test", "other.test:1,admin.test", "other.test:@admin.test")],
        ("admin.test", "/public/../x"),
        ("other.test", "/public/%2E%2E/x"),
        ("eu.shop.test", "/%61dmin"),
        ("eu.shop.test.", "/admin"),
    ],
)
def test_no_open_route_leads_around_a_guard(web: Web, host: str, path: str) -> None:
    assert web.get(host, path).status in (400, 401, 403, 404, 503)


def test_usual_requests_beside_a_guard_arrive_unchanged(web: Web) -> None:
    for path in ("/", "/administrator", "/Caf%C3%A9/a%2Fb//50%25;v=1.", "/.well-known/x?next=/../admin%zz"):
        assert f"GET {path} HTTP" in web.get("shop.test:443", path).text
    assert "/admin" not in web.get("shop.test", "/", "X-Original-URL: /admin", "X-Rewrite-URL: /admin").text
    assert web.get("shop.test", "/admin/x", source=OFFICE).status == 200
    assert [web.get(*one).status for one in (("admin.test", "/public/x"), ("eu.shop.test", "/x"))] == [200, 200]


def test_an_acme_authority_gets_its_proof_despite_guards_and_redirects(web: Web) -> None:
    for host in ("admin.test", "office.test", "www.plain.test"):
        assert "x-raftyard-forwarded: 1" in web.get(host, "/.well-known/acme-challenge/x", is_plain=True).text


def test_a_redirect_keeps_the_path_unless_it_has_one_and_needs_no_replica(web: Web) -> None:
    pages = [web.get(host, "/blog/a%20b?c=%23") for host in ("www.plain.test:8443", "old.test", "odd.test")]
    assert [(one.status, one.headers["Location"]) for one in pages] == [
        (308, "https://plain.test:8443/blog/a%20b?c=%23"),
        (308, "https://blog.test/a%20b?c=%23"),
        (307, URL),
    ]


@pytest.mark.parametrize(
    ("path", "seen"),
    [("/v1.0", "/"), ("/v1.0?a=/v1.0", "/?a=/v1.0"), ("/v1.0/'%23\"%0A", "/'%23\"%0A"), ("/v1x0/a", "/v1x0/a")],
)
def test_a_prefix_is_stripped(web: Web, path: str, seen: str) -> None:
    text = web.get("plain.test", path).text
    assert f"GET {seen} HTTP" in text
    assert ("x-forwarded-prefix: /v1.0\r\n" in text) == (path != seen)


def test_an_exact_path_has_nothing_below_it(web: Web) -> None:
    paths = ("/hook", "/hook/?a", "/hook/a", "/hooks", "/")
    assert [web.get("hook.test", path).status for path in paths] == [200, 200, 404, 404, 404]


def test_a_wildcard_stands_for_one_label(web: Web) -> None:
    hosts = ("a.any.test", "B-2.any.test:443", "any.test", "a.b.any.test", "many.test")
    assert [web.get(host).status for host in hosts] == [200, 200, 404, 404, 404]


def test_replicas_can_speak_https_or_http2(web: Web) -> None:
    assert "GET /x HTTP/1.1" in web.get("https.test", "/x").text
    assert web.get("grpc.test").status == 204


def test_a_cookie_keeps_a_visitor_in_one_group(web: Web) -> None:
    first, second = web.get("sticky.test"), web.get("sticky.test")
    cookie = f"Cookie: {first.headers['Set-Cookie'].partition(';')[0]}"
    groups = [page.text.split()[0] for page in (first, web.get("sticky.test", "/", cookie), second)]
    assert groups[0] == groups[1] != groups[2]
    assert groups[0].startswith(SOURCES)
    assert web.get("sticky.test", "/", "Cookie: raftyard-sticky=\"%'#").headers["Set-Cookie"]


FORGED = [
    *[f"X-Forwarded-{name}: forged" for name in ("For", "Host", "Port", "Prefix")],
    *[f"{name}: forged" for name in ("X_Forwarded_For", "X-Real-IP", "X_Real_IP", "Forwarded")],
]


def test_headers_of_proxies_are_dropped_unless_they_come_from_a_trusted_one(web: Web, balanced: Web) -> None:
    for server in (web, balanced):
        text = server.get("plain.test", "/", *FORGED).text
        assert "forged" not in text
        assert "x-forwarded-for: 127.0.0.1\r\n" in text
        assert server.get("plain.test", "/", "X-Forwarded-Proto: https", is_plain=True).status == 308
        assert server.get("office.test", "/", "X-Forwarded-For: 192.0.2.7").status == 403


def test_a_trusted_proxy_can_end_tls(balanced: Web) -> None:
    def get(*headers: str) -> Page:
        return balanced.get("plain.test", "/x", *headers, source=BALANCER, is_plain=True)

    text = get("X-Forwarded-Proto: https", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Host: cdn.test").text
    assert {"x-forwarded-for: 192.0.2.1", "x-real-ip: 192.0.2.1", "x-forwarded-host: cdn.test"} < set(text.splitlines())
    assert get("X-Forwarded-Proto: http").headers["Location"] == "https://plain.test/x"
    assert get().status == 308


@pytest.mark.parametrize(
    ("chain", "status"),
    [
        *[(one, 200) for one in ("192.0.2.7", "x, 192.0.2.7, 10.1.1.1", "192.0.2.7:5000", "[2001:db8::1]:5000")],
        *[(one, 403) for one in ("192.0.2.7, 192.0.2.8", "192.0.2.7, unknown", "192.0.2.7, '%#'", "10.1.1.1")],
        ("192.0.2.7\r\nX-Forwarded-For: 192.0.2.8", 403),
        ("2001:db8::1", 200),
    ],
)
def test_the_visitor_is_the_last_address_that_is_not_trusted(balanced: Web, chain: str, status: int) -> None:
    assert balanced.get("office.test", "/", f"X-Forwarded-For: {chain}", source=BALANCER).status == status


def test_headers_can_have_32_kib(web: Web, tmp_path: Path) -> None:
    cookie = f"Cookie: a={'x' * 32_700}"
    assert cookie[8:] in web.get("plain.test", "/", cookie).text
    assert len(web.get("plain.test", "/large").headers["Set-Cookie"]) > 32_000
    if shutil.which("curl"):
        place = ["--resolve", f"plain.test:{web.https_port}:127.0.0.1", f"https://plain.test:{web.https_port}/large"]
        command = ["curl", "-qsk", "--noproxy", "*", "-H", cookie, "-o", tmp_path / "page", "-w", "%{http_code}"]
        assert subprocess.run([*command, *place], capture_output=True, check=False).stdout == b"200"


def test_http2_lets_visitors_upload_megabytes_in_one_round_trip(web: Web) -> None:
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    plain = socket.create_connection(("127.0.0.1", web.https_port), 20)
    with context.wrap_socket(plain, server_hostname="plain.test") as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000 04 00 00000000"))
        assert b"\0\4" + (4 << 20).to_bytes(4) in connection.recv(65_536), "the initial window"


def test_guards_are_known_after_a_restart(web: Web) -> None:
    assert tuple(sorted(HAProxy(web.folder, web.addresses).served())) == web.routes(SERVICES)


def test_a_new_guard_holds_for_open_connections_and_if_haproxy_cannot_be_replaced(tmp_path: Path) -> None:
    for web in started(tmp_path, {"web": ["a.test", "b.test"], "other": ["c.test"]}):
        guarded = web.routes({"web": [{"name": "a.test", "allow": OFFICE}, "b.test"], "other": ["c.test"]})
        with web.connect() as connection:
            assert ask(connection, "a.test").status == 200
            with socket.create_server(("127.0.0.1", 0)) as taken:
                addresses = msgspec.structs.replace(web.addresses, http_port=taken.getsockname()[1])
                with pytest.raises(WebServerAway):
                    HAProxy(tmp_path, addresses).serve(guarded, web.certificates)
            assert [web.get(host).status for host in ("a.test", "c.test")] == [503, 200]
            web.program.serve(guarded, web.certificates)
            assert ask(connection, "a.test").status == 503
        assert [web.get(host).status for host in ("a.test", "b.test")] == [403, 200]
