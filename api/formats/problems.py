"""Writes errors as application/problem+json (RFC 9457), and converts Falcon's own errors."""

import logging
from collections.abc import Iterable
from http import HTTPStatus
from typing import Any

import falcon
import msgspec
from falcon import Request, Response

from raftyard.actors.errors import nearest_word

from ..errors import REPORT_IT, NotAllowed, NotFound, Problem

CONTENT_TYPE = "application/problem+json"

log = logging.getLogger(__name__)

LONGEST = 500
"""The maximum length of a text in an error. A value from the client may be as long as a whole body."""
MOST_ERRORS = 50


def shortened(text: str) -> str:
    """Omit the middle of a long text, between the items of a list if it is one."""
    if len(text) <= LONGEST:
        return text
    start, end = text[: LONGEST // 2], text[-LONGEST // 2 :]
    if ", " in start and ", " in end:
        return f"{start.rpartition(', ')[0]}, …, {end.partition(', ')[2]}"
    return f"{start}…{end}"


def problem_body(problem: Problem, instance: str) -> bytes:
    """The JSON of a problem. `instance` is the path of the request."""
    body: dict[str, Any] = {
        "type": f"/problems/{problem.code}",
        "title": problem.title,
        "status": problem.status,
        "detail": shortened(problem.detail),
        "instance": shortened(instance),
    }
    if problem.hint:
        body["hint"] = shortened(problem.hint)
    if problem.command and len(problem.command) <= LONGEST:  # A part of a command would not work.
        body["command"] = problem.command
    if problem.errors:
        body["errors"] = [
            {"path": shortened(error.path), "message": shortened(error.message)}
            for error in problem.errors[:MOST_ERRORS]
        ]
    body.update(problem.more)
    return msgspec.json.encode(body, enc_hook=str) + b"\n"


def problem_headers(problem: Problem) -> list[tuple[str, str]]:
    headers = [("Content-Type", CONTENT_TYPE), *problem.headers.items()]
    if problem.retry_after_s is not None:
        headers.append(("Retry-After", str(problem.retry_after_s)))
    return headers


def status_line(status: int) -> str:
    """Write a status line, such as `404 Not Found`."""
    return f"{status} {HTTPStatus(status).phrase}"


def add_problem_handlers(app: falcon.App[Request, Response], paths: Iterable[str]) -> None:
    """Return every error of `app` as a problem. `paths` are its route templates, from which a 404 suggests the
    closest."""
    templates = tuple(paths)

    def on_unknown_path(req: Request, resp: Response, _error: falcon.HTTPError, _params: dict[str, Any]) -> None:
        _write(req, resp, _unknown_path(req.path, templates))

    app.add_error_handler(Exception, _on_crash)
    app.add_error_handler(falcon.HTTPError, _on_http_error)
    app.add_error_handler(falcon.HTTPRouteNotFound, on_unknown_path)
    app.add_error_handler(falcon.HTTPMethodNotAllowed, _on_method)
    app.add_error_handler(Problem, _write)


def _write(req: Request, resp: Response, problem: Problem, _params: object = None) -> None:
    resp.status = status_line(problem.status)
    resp.data = problem_body(problem, req.path)
    resp.set_headers(problem_headers(problem))


def _on_crash(req: Request, resp: Response, error: Exception, _params: dict[str, Any]) -> None:
    log.error("request failed method=%s path=%s", req.method, req.path, exc_info=error)
    _write(req, resp, Problem(f"internal error in {req.method} {req.path}", REPORT_IT))


def _on_http_error(req: Request, resp: Response, error: falcon.HTTPError, _params: dict[str, Any]) -> None:
    """Answer Falcon's own errors, such as for a URL that is too long."""
    problem = Problem(error.description or error.title or "", code="refused", headers=dict(error.headers or {}))
    problem.status = error.status_code
    problem.title = HTTPStatus(error.status_code).phrase
    _write(req, resp, problem)


def _on_method(req: Request, resp: Response, error: falcon.HTTPError, _params: dict[str, Any]) -> None:
    allow = dict(error.headers or {}).get("Allow", "")
    detail = f"{req.path} does not support {req.method}"
    _write(req, resp, NotAllowed(detail, f"use one of: {allow}", headers={"Allow": allow}))


def _unknown_path(path: str, templates: tuple[str, ...]) -> NotFound:
    parts = path.split("/")
    near = nearest_word(path, dict.fromkeys(_filled(template.split("/"), parts) for template in templates))
    hint = f"did you mean {near}?" if near else f"known paths: {', '.join(templates)}"
    return NotFound(f"no route {path}", hint, code="unknown-path")


def _filled(template: list[str], parts: list[str]) -> str:
    """Fill a route such as `/clusters/{cluster}/stats` with the requested cluster, so that only the misspelt word
    differs."""
    wanted = parts + template[len(parts) :]
    return "/".join(asked if known.startswith("{") else known for known, asked in zip(template, wanted, strict=False))
