"""Which route's front page is requested, and what a replica gets."""

import socket
from concurrent.futures import Future
from types import SimpleNamespace

import pytest

from raftyard.actors.ingress.ports.front_pages import MAX_REQUESTS_AT_ONCE, FrontPages
from raftyard.actors.ingress.ports.page_request import request_in_background
from raftyard.actors.ingress.ports.proxy_interface import Backend, PublishedPort
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.specs.domains import DEFAULT_PORT, find_front_page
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
    ],
    ids=str,
)
def test_only_a_route_that_anybody_could_visit_is_requested(keys, expected):
    found = find_front_page(read_spec({"image": "shop"} | keys))
    assert (found and found[1].name + found[1].path) == expected


def exchange(route, response):
    """Return the request that a replica gets, and the status that its response counts as."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        status = request_in_background(Backend(host="127.0.0.1", port=server.getsockname()[1]), route)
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


def port_of(number):
    backend = Backend(host="10.0.0.1", port=number)
    replicas = {"backends": (backend,), "versions": ((backend, number, 1),)}
    pages = ((backend, Domain(name="shop.test")),)
    return PublishedPort(cluster="0", service="web", port=DEFAULT_PORT, front_pages=pages, **replicas)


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

    pages = FrontPages(SimpleNamespace(request_page=request))
    pages.set_replicas([port_of(1)], 0)
    for now_s in (*range(1, 130), *(2**power for power in range(8, 20))):
        pages.send_due_requests(now_s)
    assert len(asked) == expected


def test_a_host_with_many_sites_asks_a_few_at_a_time():
    asked = []
    pages = FrontPages(SimpleNamespace(request_page=lambda *_: asked.append(Future()) or asked[-1]))
    pages.set_replicas([port_of(number) for number in range(1, 500)], 0)
    assert len(asked) == MAX_REQUESTS_AT_ONCE
    asked[0].set_result(200)
    pages.send_due_requests(1)
    assert len(asked) == MAX_REQUESTS_AT_ONCE + 1
