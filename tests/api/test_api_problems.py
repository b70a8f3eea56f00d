"""Errors over REST: one shape for all, saying what happened, to what, and what to do."""

import json

import pytest

from raftyard.actors import errors
from raftyard.api.calling.http_client import _rejection
from raftyard.api.errors import Invalid, error_class, problem_of
from raftyard.api.field_error import FieldError
from raftyard.api.formats.problems import problem_body

JSON = {"Content-Type": "application/json"}


def test_an_error_is_problem_json(ask):
    answer = ask("GET", "/clusters/9")

    assert answer.headers["content-type"] == "application/problem+json"
    assert answer.json == {
        "type": "/problems/not-found",
        "title": "Not found",
        "status": 404,
        "detail": "there is no cluster 9",
        "instance": "/clusters/9",
        "hint": "known clusters: 0",
    }


@pytest.mark.parametrize(
    ("path", "near"),
    [
        ("/cluster", "/clusters"),
        ("/clusters/0/stat", "/clusters/0/stats"),
        ("/clusters/0/sevice", "/clusters/0/service"),
        ("/cluster/0/nodes", "/clusters/0/nodes"),
    ],
)
def test_an_unknown_path_names_the_nearest_known_one(ask, path, near):
    answer = ask("GET", path)

    assert answer.status_code == 404
    assert answer.json["hint"] == f"did you mean {near}?"


def test_an_unknown_path_on_a_nodes_port_names_that_ports_paths(ask):
    answer = ask("GET", "/conections", node="localhost:8001")

    assert answer.json["hint"] == "did you mean /connections?"


def test_an_unknown_path_that_is_like_none_lists_them_all(ask):
    assert "/clusters/{cluster}/stats" in ask("GET", "/zzz").json["hint"]


def test_a_wrong_method_says_the_right_ones(ask):
    answer = ask("PATCH", "/clusters/0")

    assert answer.status_code == 405
    assert set(answer.headers["allow"].split(", ")) == {"GET", "HEAD", "PUT", "DELETE", "OPTIONS"}
    assert "GET" in answer.json["hint"]


@pytest.mark.parametrize("body", ["{", "nonsense", '{"nodes": 3,}', "[" * 100_000, "\xff", " "])
def test_malformed_json_is_a_400(ask, body):
    answer = ask("POST", "/clusters", body=body, headers=JSON)

    assert answer.status_code == 400
    assert answer.json["type"] == "/problems/malformed"


@pytest.mark.parametrize("body", [b'{"nodes": 3, "id": "\xe9t\xe9"}', b'{"\xff": 1}'])
@pytest.mark.parametrize("path", ["/clusters", "/clusters/0/service", "/clusters/0/nodes", "/clusters/0/plan"])
def test_a_body_that_is_not_utf_8_is_a_400_that_says_so(ask, path, body):
    answer = ask("POST", path, body=body, headers=JSON)

    assert answer.status_code == 400
    assert answer.json["type"] == "/problems/malformed"
    assert "UTF-8" in answer.json["hint"]


@pytest.mark.parametrize(
    "media_type",
    ["application/x-www-form-urlencoded", "multipart/form-data; boundary=x", "text/plain", "text/json"],
)
def test_a_body_that_is_not_declared_as_json_is_a_415(ask, media_type):
    answer = ask("POST", "/clusters", body='{"nodes": 3}', headers={"Content-Type": media_type})

    assert answer.status_code == 415
    assert "Content-Type: application/json" in answer.json["hint"]


def test_json_may_say_its_character_set(ask):
    headers = {"Content-Type": "application/json; charset=utf-8"}

    assert ask("POST", "/clusters", body='{"nodes": 3}', headers=headers).status_code == 201


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_body_may_be_a_file_with_a_byte_order_mark(ask, encoding):
    assert ask("POST", "/clusters", body='{"nodes": 3}'.encode(encoding), headers=JSON).status_code == 201


def test_a_body_of_more_than_a_mebibyte_is_a_413(ask):
    body = '{"nodes": 3, "id": "' + "x" * (1 << 20) + '"}'

    assert ask("POST", "/clusters", body=body, headers=JSON).status_code == 413


@pytest.mark.parametrize(
    ("path", "body", "said"),
    [
        ("/clusters", {"nodes": 1, "id": "a b"}, "invalid ID|1 to 63 letters, digits, - . and _"),
        ("/clusters", {"nodes": [{"id": "-"}]}, "invalid ID|1 to 63 letters, digits, - . and _"),
        ("/clusters", {"nodes": 9999}, "the number is too large|at most 5000"),
        ("/clusters", {"nodes": 0}, "the number is too small|at least 1"),
        ("/clusters", {"nodes": []}, "the list is too short|at least 1"),
        ("/clusters", {}, 'is missing|add "nodes"'),
        ("/clusters", {"nodes": "many"}, "expected a whole number or a list, got a string|write a whole number"),
        ("/clusters/0/rebalance", {"dry_run": "no"}, "expected true or false, got a string|use true or false"),
        ("/clusters/0/transfer", {"target": 2}, "expected a string, got a whole number|double quotes"),
        ("/clusters/0/nodes", {"port": 70000}, "the number is too large|at most 65535"),
        ("/clusters/0/nodes", {"port": 0}, "the number is too small|at least 1"),
        ("/clusters/0/nodes", {"host": "a b"}, "not a host name or IPv4 address|localhost"),
        ("/clusters/0/nodes", {"gpu_model": "x" * 101}, "the string is too long|at most 100 characters"),
        ("/clusters/0/rebalance", {"max_moves": 0}, "the number is too small|at least 1"),
    ],
)
def test_an_invalid_value_is_explained_in_words_with_the_valid_ones(ask, path, body, said):
    answer = ask("POST", path, body)
    wrong, _, right = said.partition("|")

    assert answer.status_code == 422
    assert wrong in answer.json["detail"] and right in answer.json.get("hint", "")
    assert "regex" not in answer.text and "<=" not in answer.text and ">=" not in answer.text


@pytest.mark.parametrize(
    ("method", "path", "body", "where"),
    [
        ("PUT", "/clusters/0/services/web", {"force_update": 10**30}, "$.force_update"),
        ("PUT", "/clusters/0/services/web", {"ports": [{"published": -(2**63)}]}, "$.ports[0].published"),
        ("PATCH", "/clusters/0/nodes/localhost:8001", {"drain": {"max_parallel": 10**20}}, "$.drain.max_parallel"),
        ("POST", "/clusters/0/services/web/rollback", {"to_version": 10**30}, "$.to_version"),
    ],
)
def test_a_number_that_the_log_cannot_hold_is_refused_with_its_path(ask, method, path, body, where):
    answer = ask(method, path, body)

    assert answer.status_code == 422
    assert [error["path"] for error in answer.json["errors"]] == [where]


@pytest.mark.parametrize(
    ("faults", "said"),
    [
        ({"loss": 2}, "at most 1"),
        ({"loss": -0.5}, "at least 0"),
        ({"delay": "20"}, 'add a unit: {"delay": "20ms"}'),
        ({"delay": 20}, 'add a unit: {"delay": "20ms"}'),
        ({"delay": "9999999999s"}, "up to nine digits"),
        ({"jitter": "0.1234567891s"}, "up to nine digits"),
        ({"delay": "soon"}, 'add a unit: {"delay": "20ms"}'),
    ],
)
def test_invalid_faults_of_a_link_are_explained_in_words(ask, faults, said):
    answer = ask("PUT", "/clusters/0/links/localhost:8001/localhost:8002", faults)

    assert answer.status_code == 422
    assert said in answer.json["hint"]


def test_a_crash_is_a_500_that_tells_nothing_of_the_inside(ask, clusters, monkeypatch, caplog):
    def crash():
        raise RuntimeError("secret")

    monkeypatch.setattr(clusters, "clusters", crash)
    answer = ask("GET", "/clusters")

    assert answer.status_code == 500
    assert answer.json["status"] == 500
    assert "secret" not in answer.text
    assert "request failed method=GET path=/clusters" in caplog.text
    assert "secret" in caplog.text


def test_a_body_of_exactly_a_mebibyte_is_read(ask):
    text = '{"container": {"name": "web", "replicas": 1}}'
    body = text + " " * ((1 << 20) - len(text))
    headers = {"Content-Type": "application/json"}
    assert ask("POST", "/clusters/0/service", body=body, headers=headers).status_code == 202


def test_an_error_shortens_what_the_client_sent():
    name = "x" * 900_000
    errors = (FieldError(path=f"$.{name}", message=f"unknown field {name}"),) * 1_000
    body = problem_body(Invalid(f"unknown field {name}", errors=errors), "/clusters")
    assert len(body) < 60_000
    assert "unknown field xxx" in json.loads(body)["detail"]


@pytest.mark.parametrize(
    "error",
    [
        errors.InvalidRequest("too many", path="$.replicas", hint="use fewer"),
        errors.UnknownService("no service 'x'"),
        errors.StaleVersion("changed", hint="read it again"),
        errors.QueueFull("full", retry_after_s=3),
        errors.TimedOut("late"),
    ],
)
def test_an_error_of_a_cluster_reaches_clients_as_the_same_exception(error):
    problem = problem_of(error)
    received = _rejection(problem.status, problem_body(problem, "/"))
    assert (type(received), str(received), received.hint) == (type(error), str(error), error.hint)
    assert getattr(received, "path", None) == getattr(error, "path", None)


@pytest.mark.parametrize(
    ("status", "kind"),
    [(400, errors.InvalidRequest), (404, errors.NotFound), (409, errors.Conflict), (504, errors.TimedOut), (413, None)],
)
def test_the_status_tells_the_exception_where_the_response_does_not_name_it(status, kind):
    assert error_class(status, None) is kind
