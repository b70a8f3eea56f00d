"""The first checks of a server that other machines can reach: it refuses unencrypted requests, and proves to clients
that its certificate is its own."""

from collections.abc import Callable, Iterable
lazy from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

import msgspec

from .certificate_proof import PATH, SCHEME, answer
from .errors import Problem, Unauthorized
from .listening.environ import EXPOSED
from .security import OPEN_PATHS, SAFE_METHODS, refusal


class Unencrypted(Problem):
    """The request has come from another machine without encryption."""

    status = 403
    title = "HTTPS required"
    code = "https-required"


class Moved(Unencrypted):
    """Redirects a browser to HTTPS. It has sent no token yet, so nothing has leaked."""

    status = 307


def with_https(
    app: WSGIApplication,
    certificate: bytes,
    proof_keys: Callable[[], Iterable[str]],
    *,
    plain_http: bool,
) -> WSGIApplication:
    """Wrap `app` so that it refuses unencrypted requests from other machines, and answers requests for the certificate
    proof.

    `certificate` is the server's certificate in DER. `proof_keys` returns the keys of all valid tokens
    (certificate_proof.key_of). With `plain_http`, other machines may send requests without encryption.
    """

    def checked(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        path = environ.get("PATH_INFO", "").rstrip("/")
        try:
            if environ.get(EXPOSED) and not plain_http and path not in OPEN_PATHS:
                raise _unencrypted(environ)
            if path != PATH or environ["wsgi.url_scheme"] != "https":
                return app(environ, start_response)
            proof = _proof(environ.get("HTTP_AUTHORIZATION", ""), proof_keys(), certificate)
        except Problem as problem:
            return refusal(problem, environ, start_response)
        body = msgspec.json.encode({"proof": proof})
        start_response("200 OK", [("Content-Type", "application/json"), ("Content-Length", str(len(body)))])
        return [body]

    return checked


def _unencrypted(environ: WSGIEnvironment) -> Problem:
    host = environ.get("HTTP_HOST", "")
    detail, hint = "this server only accepts HTTPS from other machines", f"use https://{host}"
    if environ["REQUEST_METHOD"] not in SAFE_METHODS or "HTTP_AUTHORIZATION" in environ or not host:
        return Unencrypted(detail, f"{hint}, and replace the token if others could read this request")
    query = environ.get("QUERY_STRING", "")
    place = f"https://{host}{environ.get('REQUEST_URI', '/').partition('?')[0]}{query and f'?{query}'}"
    return Moved(detail, hint, headers={"Location": place})


def _proof(authorization: str, proof_keys: Iterable[str], certificate: bytes) -> str:
    scheme, _, sent = authorization.partition(" ")
    found = answer(sent.strip(), proof_keys, certificate) if scheme == SCHEME else None
    if found is None:
        raise Unauthorized(
            "the client does not know a token of this server, or has received another certificate",
            "check the token, and that nothing between you and the server replaces its certificate",
        )
    return found
