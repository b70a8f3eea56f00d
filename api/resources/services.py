"""Service calls: queue one, and wait until it is executed."""

import re

import falcon
from falcon import Request, Response

from raftyard.actors.requests import SubmitServiceCall
from raftyard.actors.responses import CallView

from ..errors import Conflict, Malformed, TimedOut
from ..formats.body import SERVICE_CALL
from ..formats.json_responses import answer
from ..formats.query import WAIT, wait_seconds
from ..interface import ANSWER_S, Answer, Clusters
from ..table import Resource

IDEMPOTENCY_KEY = re.compile(r"[\x21-\x7e]{1,255}")


class ServiceResource(Resource):
    """/clusters/{cluster}/service, and /service on a node's port: any node takes a call, and the leader gets it."""

    takes = {"POST": SERVICE_CALL}
    gives = {"POST": CallView}
    asks = {"POST": WAIT}

    def __init__(self, clusters: Clusters) -> None:
        self._clusters = clusters

    def on_post(self, req: Request, resp: Response, cluster: str, node: str | None = None) -> None:
        """Submit a service call. Returns 202, or 200 once it is executed with ?wait=executed."""
        wait_s, key = wait_seconds(req), _idempotency_key(req)
        order = SubmitServiceCall(body=SERVICE_CALL.read(req), idempotency_key=key, wait_s=wait_s)
        call = self._clusters.ask(cluster, order, ANSWER_S + (wait_s or 0.0))
        if wait_s is None:
            answer(resp, call, falcon.HTTP_202, _where(cluster, call) if node is None else None)
        else:
            _check_executed(cluster, call, wait_s)
            answer(resp, call)


def _check_executed(cluster: str, call: Answer, wait_s: float) -> None:
    call_id, status = call["service_id"], call["status"]
    if status == "failed":
        reason = call.get("reason") or "no reason given"
        raise Conflict(f"service call {call_id} failed: {reason}", code="call-failed", call=call)
    if status != "executed":
        hint = f"it remains queued; use GET {_where(cluster, call)}"
        raise TimedOut(f"service call {call_id} is {status} after {wait_s:g}s", hint, call=call)


def _where(cluster: str, call: Answer) -> str:
    return f"/clusters/{cluster}/service/{call['service_id']}"


def _idempotency_key(req: Request) -> str | None:
    key = req.get_header("Idempotency-Key")
    if key is not None and IDEMPOTENCY_KEY.fullmatch(key) is None:
        raise Malformed("invalid Idempotency-Key", "send 1 to 255 visible ASCII characters, for example a UUID")
    return key
