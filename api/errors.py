"""The errors of HTTP, and which of them correspond to the exceptions of a cluster."""

from collections.abc import Mapping
from typing import Any

from raftyard.actors import errors

lazy from .field_error import FieldError

MAX_ELECTION_S = 60.0
"""How long a client that waits for a change tolerates a missing leader, before it reports that as the error."""
REPORT_IT = "see the server's log, and please report this error"
"""The hint of an internal error."""


class Problem(Exception):
    """An error that a request can cause, as defined by RFC 9457. Raise a subclass.

    `detail` says what happened to what, `hint` what to do, and `command` how to do it on the command line. `code`
    overrides the last part of `type`, and `more` contains extension members (`leader="localhost:8003"`).
    """

    status: int = 500
    title: str = "Internal error"
    code: str = "internal-error"

    def __init__(
        self,
        detail: str,
        hint: str = "",
        *,
        command: str = "",
        code: str = "",
        retry_after_s: int | None = None,
        errors: tuple[FieldError, ...] = (),
        headers: Mapping[str, str] | None = None,
        **more: object,
    ) -> None:
        super().__init__(detail)
        self.detail = detail
        self.hint = hint
        self.command = command
        self.code = code or self.code
        self.retry_after_s = retry_after_s
        self.errors = errors
        self.headers = headers or {}
        self.more = more

    @classmethod
    def of(cls, error: Any) -> Problem:
        """Create the response for a cluster error that `KINDS` maps to this class."""
        return cls(str(error), error.hint)


class Malformed(Problem):
    """The request cannot be parsed: it is not JSON, or a duration has no unit."""

    status = 400
    title = "Malformed request"
    code = "malformed"


class Unauthorized(Problem):
    """The token is missing or wrong."""

    status = 401
    title = "Unauthorized"
    code = "unauthorized"


ASKS_FOR_TOKEN = {"WWW-Authenticate": 'Bearer realm="raftyard"'}


def token_has_ended() -> Unauthorized:
    """Describe a named token that is no longer valid."""
    why = "the token was replaced or removed, or has expired"
    return Unauthorized(why, "ask an administrator for a new one", code="token-ended", headers=ASKS_FOR_TOKEN)


class Forbidden(Problem):
    """A web page of another origin sent the request."""

    status = 403
    title = "Forbidden origin"
    code = "forbidden"


class NoRight(Problem):
    """The token does not permit this."""

    status = 403
    title = "Not permitted"
    code = "no-right"


class NotFound(Problem):
    """The cluster, node, service call or path does not exist."""

    status = 404
    title = "Not found"
    code = "not-found"


class NotAllowed(Problem):
    """The path exists, but does not support the method."""

    status = 405
    title = "Method not allowed"
    code = "method-not-allowed"


class Conflict(Problem):
    """The request conflicts with the current state: the ID is in use, or the version is outdated."""

    status = 409
    title = "Conflict"
    code = "conflict"


class PortInUse(Conflict):
    """Another program or node listens on this port."""

    title = "Port in use"
    code = "port-in-use"

    def __init__(self, host: str, port: int) -> None:
        super().__init__(
            f"port {port} on {host} is already in use",
            f"stop what listens there (find it with: ss -ltnp 'sport = :{port}'), or choose another port",
            host=host,
            port=port,
        )
        self.host = host
        self.port = port

    @classmethod
    def of(cls, error: errors.PortInUse) -> Problem:
        return cls(error.host, error.port)


class StaleVersion(Conflict):
    """The version in the request is outdated."""

    code = "stale-version"


class TooLarge(Problem):
    """The body exceeds 1 MiB."""

    status = 413
    title = "Body too large"
    code = "too-large"


class UnsupportedMedia(Problem):
    """The body is not declared as JSON."""

    status = 415
    title = "Unsupported media type"
    code = "only-json"


class Misdirected(Problem):
    """The Host header names another host."""

    status = 421
    title = "Unknown host name"
    code = "unknown-host"


class Invalid(Problem):
    """The body is valid JSON, but not a valid request. `errors` has the positions."""

    status = 422
    title = "Invalid body"
    code = "invalid"

    @classmethod
    def of(cls, error: errors.InvalidRequest) -> Problem:
        return cls(str(error), error.hint, errors=(FieldError(path=error.path, message=str(error)),))


class Unavailable(Problem):
    """Temporarily unavailable: there is no leader, or a queue is full. Has `retry_after_s`."""

    status = 503
    title = "Unavailable"
    code = "unavailable"

    @classmethod
    def of(cls, error: errors.Unavailable) -> Problem:
        return cls(str(error), error.hint, retry_after_s=error.retry_after_s)


class TimedOut(Problem):
    """There was no result in the given time. The request may still take effect."""

    status = 504
    title = "Timed out"
    code = "timed-out"


KINDS: dict[type[errors.RaftyardError], type[Problem]] = {
    errors.RaftyardError: Problem,
    errors.InvalidRequest: Invalid,
    errors.NotFound: NotFound,
    errors.NotPermitted: NoRight,
    errors.Conflict: Conflict,
    errors.StaleVersion: StaleVersion,
    errors.PortInUse: PortInUse,
    errors.Unavailable: Unavailable,
    errors.TimedOut: TimedOut,
}
"""The response for each error of a cluster. Other errors are treated like the closest class that they inherit from."""


def problem_of(error: errors.RaftyardError) -> Problem:
    """The response for an error of a cluster. It contains the name of the exception, for clients in Python."""
    kinds = type(error).__mro__
    problem = next(KINDS[kind] for kind in kinds if kind in KINDS).of(error)
    problem.command = error.command
    problem.more["error"] = next(kind.__name__ for kind in kinds if kind.__name__ in errors.__all__)
    return problem


def error_class(status: int, name: str | None) -> type[errors.RaftyardError] | None:
    """The exception for a response: the one that it names, or one for its status. None if HTTP itself is the reason."""
    if name in errors.__all__ and name not in ("PortInUse", "MachineRaised"):  # These need more than a message.
        return getattr(errors, name)  # type: ignore[no-any-return]
    if status == Malformed.status:
        return errors.InvalidRequest
    return next((error for error, kind in KINDS.items() if kind.status == status != Problem.status), None)
