"""Calls that need private members of the docker SDK and of urllib3. setup.cfg therefore pins their versions."""

import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from typing import Any

from .sdk import sdk

_FRAME_HEADER_BYTES = 8


@contextmanager
def request(client: Any, method: str, path: str, *names: str, **options: Any) -> Iterator[Any]:
    """Send a request for which the SDK has no suitable method. `names` fill the `{}` of the path, and `options` are
    passed to requests. Raises the SDK's errors."""
    with client.request(method, client._url(path, *names), **{"timeout": client.timeout, **options}) as response:
        client._raise_for_status(response)
        yield response


def read_json_lines(client: Any, response: Any) -> Iterator[Any]:
    """Decode the progress messages of a streamed response."""
    yield from client._stream_helper(response, decode=True)


def read_last_output(client: Any, container: str, timeout_s: float) -> bytes:
    """Read the last line of a container without a terminal. The SDK's `logs` would inspect the container first."""
    with client.send(_prepare_last_output(client, container), timeout=timeout_s, proxies={}, stream=True) as logs:
        client._raise_for_status(logs)
        frames = bytes(logs.raw.read())  # `content` would report a timeout as a lost connection.
    output = b""
    while frames:
        end = _FRAME_HEADER_BYTES + int.from_bytes(frames[4:_FRAME_HEADER_BYTES], "big")
        output, frames = output + frames[_FRAME_HEADER_BYTES:end], frames[end:]
    return output


@lru_cache(maxsize=4)
def _prepare_last_output(client: Any, container: str) -> Any:
    """Prepare the request once, because idle hosts repeat it, and this is more than a third of its cost."""
    url = client._url("/containers/{}/logs?stdout=1&stderr=1&tail=1", container)
    return client.prepare_request(sdk("requests").Request("GET", url))


def socket_of(response: Any) -> socket.socket:
    """Return the socket of a streamed response that has not been read yet."""
    return unwrap_socket(response.raw._fp.fp.raw)


def unwrap_socket(connection: Any) -> socket.socket:
    """Return the socket of a connection that is attached to a container or a command."""
    plain: socket.socket = getattr(connection, "_sock", connection)
    return plain


def take_buffered_bytes(connection: Any) -> bytes:
    """Return what was read from an attached connection together with its headers. Its socket must not block."""
    if (response := getattr(connection, "_response", None)) is not None:
        reader = response.raw._fp.fp
        with suppress(ssl.SSLWantReadError):  # Nothing was read yet.
            return bytes(reader.read1(len(reader.peek())))
    return b""


def read_frames(connection: Any) -> Iterator[tuple[int, bytes]]:
    """Read the output of an attached command until it ends, each part with the number of its stream. The SDK's own
    stream loses what has arrived together with the headers, which on a busy machine can be all of it."""
    unwrap_socket(connection).settimeout(None)
    reader = connection._response.raw._fp.fp
    while header := reader.read(_FRAME_HEADER_BYTES):
        yield header[0], reader.read(int.from_bytes(header[4:], "big"))


def close_attachment(attached: Any) -> None:
    """Close the socket or the stream of a command, with its response. The SDK leaves that to the garbage collector,
    which closes the parts in the wrong order, so that Python prints a traceback."""
    getattr(attached, "_response", attached).close()
