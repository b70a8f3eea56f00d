"""The request log of domains, in the formats of other logs."""

import time
from shlex import quote

from falcon import Request, Response
from msgspec.structs import asdict, replace

from raftyard.actors.requests import DescribeRequests

from ..access import caller_of
from ..errors import Malformed, NoRight
from ..formats.query import REQUESTS, flag, is_followed, log_query
from ..schemas import RequestList
from .logs import LogsResource


class RequestLogResource(LogsResource):
    """/clusters/{cluster}/requests and /clusters/{cluster}/services/{service}/requests"""

    gives = {"GET": RequestList}
    asks = {"GET": REQUESTS}

    def on_get(  # type: ignore[override]
        self, req: Request, resp: Response, cluster: str, service: str | None = None
    ) -> None:
        """The last requests to domains, from all hosts; ?errors=true selects requests with a status of 500 or more."""
        now_ns = time.time_ns()
        selection = log_query(req, service, None, now_ns, _select_stacks(req, cluster))
        if selection.slot is not None and service is None:
            raise Malformed("slot requires a service", f"use /clusters/{cluster}/services/NAME/requests")
        if not is_followed(req):  # Otherwise, a slow reader of a busy site would never reach the end.
            until_ns = now_ns if selection.until_ns is None else min(selection.until_ns, now_ns)
            selection = replace(selection, until_ns=until_ns)
        self.respond(req, resp, cluster, DescribeRequests(**asdict(selection), only_errors=flag(req, "errors")))


def _select_stacks(req: Request, cluster: str) -> tuple[str, ...] | None:
    """Return the stacks whose requests are read, or None for all. Paths can contain secrets, so the right to read
    everything else is not enough."""
    caller, stack = caller_of(req.env), req.get_param("stack")
    own = caller.stacks_in(cluster)
    if own is not None and stack and stack not in own:
        raise NoRight(
            f"requests can contain secrets, so reading them needs the right admin or deploy:{stack}; "
            f"token {caller.name} only has {', '.join(sorted(caller.rights))}",
            f"an administrator can create a token with this right: raftyard token create NAME --deploy {quote(stack)}",
        )
    return (stack,) if stack else own
