"""Repeats reads that Podman fails because a container has ended or been removed meanwhile.

To list or inspect networks and containers, Podman looks at one container after the other. If one of them changes at
that moment, the whole request fails, although the next one works (https://github.com/containers/podman/pull/16504).
"""

from typing import Any

_REPEATS = 2


def repeat_failed_read(response: Any, **options: Any) -> Any:
    """Repeat a GET that has failed with status 500. This is a response hook for requests; `options` come from the
    original request."""
    for _ in range(_REPEATS):
        if response.request.method != "GET" or response.status_code != 500:
            break
        response.close()
        response = response.connection.send(response.request, **options)
    return response
