"""The rights that each operation requires, in one table that is checked before a request reaches an actor.

The rows of operations.py state their own needs, so only the resources in app.py are listed here. What is not in the
table is refused to everybody but administrators.
"""

import shlex
from collections.abc import Iterable, Mapping
from typing import Any

from falcon import Request, Response

from raftyard.actors.requests import DescribeStack

from .access import Caller, Need, caller_of
from .errors import NoRight, NotFound
from .interface import Clusters
from .operations import CLUSTER_ROWS, NODE_ROWS
from .table import Row


def _of_rows(rows: Iterable[Row]) -> dict[str, Need]:
    return {f"{row.method} {row.path}": row.need for row in rows}


SERVER_RIGHTS: Mapping[str, Need] = {
    **_of_rows(CLUSTER_ROWS),
    "GET /": "nothing",
    "GET /page/{name:path}": "nothing",
    "GET /docs": "nothing",
    "GET /docs/{name}": "nothing",
    "GET /openapi.json": "nothing",
    "GET /healthz": "nothing",
    "GET /readyz": "nothing",
    "GET /metrics": "read",
    "GET /whoami": "read",
    "GET /clock": "read",
    "PATCH /clock": "admin",
    "GET /events": "read",
    "GET /clusters": "read",
    "POST /clusters": "admin",
    "GET /clusters/{cluster}": "read",
    "PUT /clusters/{cluster}": "admin",
    "DELETE /clusters/{cluster}": "admin",
    "GET /clusters/{cluster}/stats": "read",
    "GET /clusters/{cluster}/state": "read",
    "GET /clusters/{cluster}/history": "read",
    "GET /clusters/{cluster}/events": "read",
    "GET /clusters/{cluster}/services/{service}/logs": "own-read",
    "GET /clusters/{cluster}/requests": "own-requests",
    "GET /clusters/{cluster}/services/{service}/requests": "own-deploy",
    "POST /clusters/{cluster}/service": "admin",
    "GET /clusters/{cluster}/tasks/{task}/logs": "read",
}
"""The rights required on the server's port, by method and route. HEAD counts as GET."""

NODE_RIGHTS: Mapping[str, Need] = {
    **_of_rows(NODE_ROWS),
    "GET /openapi.json": "nothing",
    "POST /service": "admin",
}
"""The rights required on the ports of nodes."""


class Rights:
    """Compares the rights of the caller with the table. Part of a Falcon app (middleware)."""

    def __init__(self, table: Mapping[str, Need], clusters: Clusters) -> None:
        self._table = table
        self._clusters = clusters

    def process_resource(self, req: Request, resp: Response, resource: object, params: dict[str, Any]) -> None:
        """Raise NoRight if the caller lacks the required right. Methods that the resource does not support are not
        checked here; they are refused later, for all callers."""
        method = "GET" if req.method == "HEAD" else req.method
        if not hasattr(resource, f"on_{method.lower()}"):
            return
        need, caller = self._table.get(f"{method} {req.uri_template}", "admin"), caller_of(req.env)
        if not (_is_met(need, caller) or self._owns(need, caller, params)):
            raise _refusal(need, caller, f"{method} {req.path}", params)

    def _owns(self, need: Need, caller: Caller, params: Mapping[str, Any]) -> bool:
        """Whether the caller may deploy the stack that the path names, directly or through one of its services."""
        cluster = params.get("cluster", "")
        stacks = caller.stacks_in(cluster) or ()
        if need in ("own-exec", "exec") and "exec" not in caller.rights:
            return False
        if need in ("own-part", "own-requests", "exec"):
            return bool(stacks)
        if need not in ("own-read", "own-deploy", "own-exec"):
            return False
        service = params.get("service")
        if service is None:
            return params.get("stack") in stacks
        return any(service.startswith(f"{stack}_") and self._has(cluster, stack, service) for stack in stacks)

    def _has(self, cluster: str, stack: str, service: str) -> bool:
        """Whether a service belongs to a stack. Names are ambiguous: `shop_db_web` can be a service of `shop` or of
        `shop_db`."""
        try:
            shown = self._clusters.ask(cluster, DescribeStack(stack=stack))
        except NotFound:
            return False
        return any(own["name"] == service for own in (*shown["services"], *shown.get("temporary_services", ())))


def _is_met(need: Need, caller: Caller) -> bool:
    match need:
        case "nothing":
            return True
        case "read" | "own-read" | "own-part":
            return caller.reads_all
        case "exec":
            return caller.commands_all
        case "own-deploy" | "own-exec" | "own-requests" | "admin":
            return caller.is_admin


def _refusal(need: Need, caller: Caller, operation: str, params: Mapping[str, Any]) -> NoRight:
    has = ", ".join(sorted(caller.rights))
    cluster, stack = params.get("cluster", "0"), params.get("stack", "STACK")
    deploy = f"deploy:{stack if cluster == '0' else f'{cluster}/{stack}'}"
    needed = {"own-read": ["read"], "own-part": ["read"], "own-deploy": [deploy], "own-exec": [deploy, "exec"]}
    needed["own-requests"] = [deploy]
    rights = needed.get(need, [need])
    plural = "s" if len(rights) > 1 else ""
    options = shlex.join([word for right in rights for word in f"--{right}".split(":", 1)])
    return NoRight(
        f"{operation} needs the right{plural} {' and '.join(rights)}; token {caller.name} only has {has}",
        f"an administrator can create a token with this right: raftyard token create NAME {options}",
    )
