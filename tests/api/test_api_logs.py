"""Logs over REST: as a list, as text, and as a stream that goes on until the service is gone."""

import http.client
import json
import socket
import time

import pytest

from raftyard.api import create_server


def test_the_last_lines_of_a_service_are_listed(ask, clusters):
    clusters.output["web"] = [(1, "a"), (2, "b"), (3, "c")]
    shown = ask("GET", "/clusters/0/services/web/logs?tail=2")
    assert shown.status_code == 200
    assert shown.json["metadata"] == {"count": 2, "replicas": 1, "is_complete": True}
    assert [line["text"] for line in shown.json["results"]] == ["b", "c"]


def test_text_tells_the_replicas_apart(ask, clusters):
    clusters.output["web"] = [(1, "GET /")]
    shown = ask("GET", "/clusters/0/services/web/logs", headers={"Accept": "text/plain"})
    assert shown.text == "web.1 | GET /\n"


def test_since_is_a_duration_or_a_time(ask, clusters):
    ask("GET", "/clusters/0/tasks/7/logs?since=2027-01-31T12:00:00Z")
    _, _, query = clusters.asked[-1]
    assert (query.task, query.service, query.since_ns) == (7, None, 1_801_396_800 * 10**9)
    before = time.time_ns()
    ask("GET", "/clusters/0/tasks/7/logs?since=1h")
    assert clusters.asked[-1][2].since_ns >= before - 3_600 * 10**9


def test_output_is_searched_beyond_the_last_lines(ask, clusters):
    clusters.output["web"] = [(1, "GET /one"), (2, "get /two"), (3, "GET /three"), (4, "POST /"), (5, "POST /")]

    def found(query):
        return [line["text"] for line in ask("GET", f"/clusters/0/services/web/logs?{query}").json["results"]]

    assert found("search=Get&tail=2") == ["get /two", "GET /three"]
    assert found("search=get&slot=2") == []
    assert found("slot=1&tail=1") == ["POST /"]


@pytest.mark.parametrize(
    ("query", "with_ended", "is_previous"),
    [("tail=5", False, False), ("since=1h", True, False), ("search=x", True, False), ("previous=true", False, True)],
)
def test_stored_output_is_only_read_if_it_is_asked_for(ask, clusters, query, with_ended, is_previous):
    clusters.output["web"] = []
    ask("GET", f"/clusters/0/services/web/logs?{query}")
    asked = clusters.asked[-1][2]
    assert (asked.with_ended, asked.is_previous, asked.stacks) == (with_ended, is_previous, None)


@pytest.mark.parametrize(
    ("query", "status"),
    [
        ("tail=x", 400),
        ("tail=10001", 200),
        ("tail=all", 200),
        ("since=7d", 200),
        ("since=1h30m", 200),
        ("since=yesterday", 400),
        ("follow=1", 400),
        ("slot=x", 400),
        ("previous=1", 400),
        ("previous=true&follow=true", 400),
        ("previous=true", 200),
        ("tail=0", 200),
    ],
)
def test_invalid_log_parameters_are_refused(ask, query, status):
    assert ask("GET", f"/clusters/0/services/web/logs?{query}").status_code == status


def test_a_task_without_a_number_and_an_unknown_service_are_not_found(ask):
    assert ask("GET", "/clusters/0/tasks/web/logs").status_code == 404
    assert ask("GET", "/clusters/0/services/api/logs").status_code == 404


@pytest.mark.slow
def test_a_stream_tells_each_line_once_and_ends_with_its_service(clusters):
    clusters.output["web"] = [(1, "a"), (2, "b")]
    server = create_server(clusters)
    server.start()
    connection = http.client.HTTPConnection("127.0.0.1", server.open(0), timeout=20)
    try:
        connection.request("GET", "/clusters/0/services/web/logs?follow=true&tail=1")
        response = connection.getresponse()
        assert response.getheader("Content-Type") == "application/jsonl"
        assert json.loads(response.readline())["text"] == "b"
        clusters.output["web"].append((3, "c"))
        assert json.loads(response.readline())["text"] == "c"
        del clusters.output["web"]
        assert response.read() == b""
    finally:
        connection.close()
        server.stop()


@pytest.mark.slow
def test_a_stream_is_searched_too(clusters):
    clusters.output["web"] = [(1, "GET /"), (2, "POST /")]
    server = create_server(clusters)
    server.start()
    connection = http.client.HTTPConnection("127.0.0.1", server.open(0), timeout=20)
    try:
        connection.request("GET", "/clusters/0/services/web/logs?follow=true&search=get")
        response = connection.getresponse()
        assert json.loads(response.readline())["text"] == "GET /"
        clusters.output["web"] += [(3, "POST /"), (4, "GET /again")]
        assert json.loads(response.readline())["text"] == "GET /again"
    finally:
        connection.close()
        server.stop()


@pytest.mark.slow
def test_a_stream_stays_open_without_output_while_idle_connections_are_closed(clusters):
    clusters.output["web"] = [(1, "a")]
    server = create_server(clusters)
    server.start()
    port = server.open(0)
    following = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
    try:
        following.request("GET", "/clusters/0/services/web/logs?follow=true")
        response = following.getresponse()
        assert json.loads(response.readline())["text"] == "a"
        with socket.create_connection(("127.0.0.1", port), timeout=20) as idle:
            idle.sendall(b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert idle.recv(1 << 16)
            an_hour_later = time.time() + 3_600
            server._in_loop(lambda: server._listeners[port].maintenance(an_hour_later))
            while idle.recv(1 << 16):
                pass
        clusters.output["web"].append((2, "b"))
        assert json.loads(response.readline())["text"] == "b"
    finally:
        following.close()
        server.stop()
