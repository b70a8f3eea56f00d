"""Sends one HTTP request straight to a replica, for health checks and for the pages of a release."""

import http.client
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from time import monotonic

_BROWSER = {"Accept": "text/html,*/*;q=0.8", "Accept-Language": "en", "Connection": "close"}


@contextmanager
def get_from_replica(
    address: tuple[str, int], path: str, *, domain: str, headers: Mapping[str, str], timeout_s: float
) -> Iterator[http.client.HTTPResponse]:
    """Yield the final response, whose body has not been read. With a `domain`, the request has the headers that the web
    server adds for a visitor with HTTPS. Raises OSError and HTTPException."""
    forwarded = {
        "Host": domain,
        "X-Forwarded-For": "127.0.0.1",
        "X-Real-IP": "127.0.0.1",
        "X-Forwarded-Host": domain,
        "X-Forwarded-Proto": "https",
    }
    end_s = monotonic() + timeout_s
    with closing(http.client.HTTPConnection(*address, timeout=timeout_s)) as connection:
        connection.response_class = _FinalResponse
        connection.request("GET", path, headers={**_BROWSER, **(forwarded if domain else {}), **headers})
        with connection.getresponse() as response:
            if connection.sock is not None:
                connection.sock.settimeout(max(end_s - monotonic(), 0.01))
            yield response


class _FinalResponse(http.client.HTTPResponse):
    """Skips interim responses such as `103 Early Hints`. Its base class only skips status 100."""

    def begin(self) -> None:
        super().begin()
        while 101 < self.status < 200:
            self.headers = None  # type: ignore[assignment]  # Otherwise, `begin` would do nothing.
            super().begin()
