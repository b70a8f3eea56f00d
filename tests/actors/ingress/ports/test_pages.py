"""Which pages are requested, what a replica gets, and how often."""

import socket
from concurrent.futures import Future
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.page_request import request_in_background
from raftyard.actors.ingress.ports.page_visits import MAX_REQUESTS_AT_ONCE, PageVisits
from raftyard.actors.ingress.ports.site_replicas import ReplicaPage, SiteReplica, SiteReplicas
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.rollouts.pages import REDIRECT_LOOP
from raftyard.actors.state.specs.pages import find_front_page, list_check_pages
from raftyard.actors.state.specs.service import Domain

SHOP = {"name": "shop.test"}
GUARD = {"allow": ["192.0.2.1"]}


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({"domains": ["shop.test/api", "shop.test"]}, "shop.test"),
        ({"domains": [SHOP | {"sticky": True}]}, "shop.test"),
        ({"domains": [SHOP | GUARD]}, None),
        ({"domains": [SHOP | GUARD | {"path": "/cron"}]}, None),
        ({"domains": [SHOP | GUARD, "shop.test/public"]}, "shop.test/public"),
        ({"domains": [{"name": "www.shop.test", "redirect": "shop.test"}, "shop.test/api"]}, "shop.test/api"),
        ({"domains": ["*.shop.test"]}, None),
        ({"domains": [SHOP | {"protocol": "https"}]}, None),
        ({"domains": [SHOP | {"protocol": "grpc"}]}, None),
        ({"domains": ["shop.test"], "healthcheck": {"http": "/"}}, None),
        ({"domains": ["shop.test"], "update": {"max_failure_ratio": 1}}, None),
        ({"domains": ["shop.test"], "check_pages": []}, None),
    ],
    ids=str,
)
def test_only_a_route_that_anybody_could_visit_is_requested(keys, expected):
    found = find_front_page(read_spec({"image": "shop"} | keys))
    assert (found and found[1].name + found[1].path) == expected


@pytest.mark.parametrize(
    ("pages", "expected"),
    [
        ("/login", [("shop.test/login", 0)]),
        (["/", {"/login": 200}], [("shop.test/", 0), ("shop.test/login", 200)]),
        ({"/a": "401", "/b": None}, [("shop.test/a", 401), ("shop.test/b", 0)]),
        (["https://Admin.test/", "x.blogs.test/feed?p=1"], [("admin.test/", 0), ("x.blogs.test/feed?p=1", 0)]),
        (["/über"], [("shop.test/%C3%BCber", 0)]),
        ([{"path": "/up", "status": 204}], [("shop.test/up", 204)]),
    ],
    ids=str,
)
def test_pages_can_be_listed_in_short_forms(pages, expected):
    domains = ["*.blogs.test", "shop.test", {"name": "admin.test"} | GUARD]
    spec = read_spec({"image": "shop", "domains": domains, "healthcheck": {"http": "/"}, "check_pages": pages})
    assert [(route.name + page.path, page.status) for _, route, page in list_check_pages(spec)] == expected


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ({"domains": ["shop.test"], "check_pages": ["login"]}, "not the path of a page"),
        ({"domains": ["shop.test"], "check_pages": ["/login 200"]}, "not the path of a page"),
        ({"domains": ["shop.test"], "check_pages": ["/a\r\nHost: b c"]}, "not the path of a page"),
        ({"domains": ["shop.test"], "check_pages": {"/": 20}}, "not the status of a page"),
        ({"domains": ["shop.test"], "check_pages": 11 * ["/"]}, "11 pages"),
        ({"domains": ["shop.test/api"], "check_pages": ["/login"]}, "no HTTP request for /login"),
        ({"domains": ["shop.test"], "check_pages": ["other.test/"]}, "no HTTP request for other.test/"),
        ({"check_pages": ["/"]}, "neither a domain nor a published TCP port"),
    ],
    ids=str,
)
def test_a_page_that_could_not_be_requested_is_refused(keys, error):
    with pytest.raises(InvalidCall, match=error):
        read_spec({"image": "shop"} | keys)


def exchange(route, response):
    """Return the request that a replica gets, and the status that its response counts as."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        backend = Backend(host="127.0.0.1", port=server.getsockname()[1])
        status = request_in_background(ReplicaPage(backend=backend, route=route, path=route.path or "/", expected=200))
        with server.accept()[0] as connection:
            request = connection.recv(10_000).decode()
            connection.sendall(response)
            if response:
                status.result()  # The connection stays open, as with a stream.
        return request, status.result()


@pytest.mark.parametrize(
    ("response", "status"),
    [
        (b"HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n", 302),
        (b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n", 200),
        (b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 500 Error\r\n\r\n", 500),
        (b"SSH-2.0-OpenSSH\r\n", 0),
        (b"", 0),
    ],
)
def test_the_first_final_status_counts(response, status):
    assert exchange(Domain(name="shop.test"), response)[1] == status


@pytest.mark.parametrize(("strip_prefix", "path"), [(False, "/api"), (True, "/")])
def test_the_request_looks_like_a_visitors(strip_prefix, path):
    request, _ = exchange(Domain(name="shop.test", path="/api", strip_prefix=strip_prefix), b"")
    assert request.startswith(f"GET {path} HTTP/1.1\r\n")
    assert "Host: shop.test\r\n" in request and "X-Forwarded-Proto: https\r\n" in request
    assert "Accept-Language: " in request


@contextmanager
def serve_site(answers):
    """Yield a backend, and the URLs that it gets. An answer is a status, or the location of a redirect."""
    asked = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.headers["Host"] + self.path)
            answer = 200 if "seen=1" in self.headers.get("Cookie", "") else answers[self.path]
            self.send_response_only(answer if isinstance(answer, int) else 302)
            self.send_header("Location", str(answer))
            self.send_header("Set-Cookie", "seen=1; Path=/" if self.path == "/cookie" else "other=1")
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.001,)).start()
        try:
            yield Backend(host="127.0.0.1", port=server.server_port), asked
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("answers", "status", "last"),
    [
        ({"/": "/login?next=/", "/login?next=/": 500}, 500, "shop.test/login?next=/"),
        ({"/": "https://www.shop.test/a", "/a": 500}, 500, "www.shop.test/a"),
        ({"/": "/login", "/login": 404}, 302, "shop.test/login"),
        ({"/": "/auth/start"}, 302, "shop.test/"),
        ({"/": "https://login.test/"}, 302, "shop.test/"),
        ({"/": "http://[broken"}, 302, "shop.test/"),
        ({"/": "/"}, REDIRECT_LOOP, "shop.test/"),
        ({"/": "/cookie", "/cookie": "/b"}, 200, "shop.test/b"),
        ({"/": "/1", "/1": "/2", "/2": "/3", "/3": "/4"}, 302, "shop.test/3"),
    ],
    ids=str,
)
def test_redirects_are_followed_as_long_as_they_stay_with_the_service(answers, status, last):
    own, others = (Domain(name="shop.test"), Domain(name="www.shop.test")), (Domain(name="shop.test", path="/auth"),)
    with serve_site(answers) as (backend, asked):
        page = ReplicaPage(backend=backend, route=own[0], path="/", own_routes=own, other_routes=others)
        assert (request_in_background(page).result(), asked[-1]) == (status, last)


def sites_of(*numbers):
    page = ReplicaPage(backend=Backend(host="10.0.0.1", port=80), route=Domain(name="shop.test"), path="/")
    return SiteReplicas(serving=tuple(SiteReplica(id=str(n), version=("0", n, 1), pages=(page,)) for n in numbers))


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [([200], 1), (100 * [None] + [200], 101), (100 * [500], 14), (100 * [0], 14)],
    ids=["works", "starts slowly", "fails", "hangs up"],
)
def test_a_version_is_asked_until_it_works_and_less_and_less_often(statuses, expected):
    asked = []

    def request(*_):
        asked.append(Future())
        asked[-1].set_result(statuses[len(asked) - 1])
        return asked[-1]

    pages = PageVisits(request)
    pages.set_replicas(sites_of(1), 0, {})
    for now_s in (*range(1, 130), *(2**power for power in range(8, 20))):
        pages.send_due_requests(now_s)
    assert len(asked) == expected


def test_a_host_with_many_sites_asks_a_few_at_a_time():
    asked = []
    pages = PageVisits(lambda _: asked.append(Future()) or asked[-1])
    pages.set_replicas(sites_of(*range(1, 500)), 0, {})
    assert len(asked) == MAX_REQUESTS_AT_ONCE
    asked[0].set_result(200)
    pages.send_due_requests(1)
    assert len(asked) == MAX_REQUESTS_AT_ONCE + 1
