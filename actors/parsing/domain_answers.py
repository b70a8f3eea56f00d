"""The settings with which a domain changes its answers: `headers` and `unavailable_page`."""

import json
import re
from collections.abc import Iterator, Mapping

from ..state.specs.service import Domain
from .errors import InvalidCall

MAX_HEADERS, MAX_HEADER_BYTES = 32, 8_192
MAX_PAGE_BYTES = 32_768
"""The page has to fit into one of HAProxy's buffers, or HAProxy does not start."""
_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,99}")
_VALUE = re.compile(r"[!-~][ -~]*")
_NOT_IN_PAGES = re.compile("[\0\ud800-\udfff]")
_FRAMING = (
    *("connection", "content-encoding", "content-length", "content-range", "keep-alive", "proxy-connection", "te"),
    *("trailer", "transfer-encoding", "upgrade", "sec-websocket-accept"),
)
_OWN = ("location", "set-cookie", "www-authenticate")
"""The headers of redirects, sticky sessions and passwords."""


def list_headers(headers: Mapping[object, object]) -> list[object]:
    """Turn a mapping of headers into the lines that a spec has. A value of the wrong type stays, and is refused."""
    lines: list[object] = []
    for name, value in headers.items():
        if isinstance(value, int | float):  # YAML reads `0` and `true` as a number and a boolean.
            value = json.dumps(value)
        lines.append(f"{name}: {value.strip()}" if isinstance(value, str) else value)
    return lines


def answer_faults(domain: Domain, path: str) -> Iterator[InvalidCall]:
    """Yield what is wrong with the headers and the page of a domain."""
    if len(domain.headers) > MAX_HEADERS or sum(map(len, domain.headers)) > MAX_HEADER_BYTES:
        hint = f"use at most {MAX_HEADERS}, with {MAX_HEADER_BYTES:,} characters in total"
        yield InvalidCall(f"{path}.headers", "the headers are too many or too long", hint)
    else:
        yield from _header_faults(domain.headers, f"{path}.headers")
    page = domain.unavailable_page
    if _NOT_IN_PAGES.search(page):
        yield InvalidCall(f"{path}.unavailable_page", "the page is not valid text", "write it as HTML in UTF-8")
    elif (size := len(page.encode())) > MAX_PAGE_BYTES:
        hint = f"use at most {MAX_PAGE_BYTES:,}, and load images from another site"
        yield InvalidCall(f"{path}.unavailable_page", f"the page has {size:,} bytes", hint)
    elif re.fullmatch(r"[\w./-]{1,200}\.html?", page):
        hint = "write the HTML itself, such as <h1>Back soon</h1>"
        yield InvalidCall(f"{path}.unavailable_page", f"{page!r} is the name of a file", hint)


def _header_faults(headers: tuple[str, ...], path: str) -> Iterator[InvalidCall]:
    seen: set[str] = set()
    for header in headers:
        name, _, value = header.partition(":")
        key = name.lower()
        if not _NAME.fullmatch(name):
            yield InvalidCall(path, f"{name[:100]!r} is not a header name", "write for example {X-Frame-Options: DENY}")
        elif not _VALUE.fullmatch(value.lstrip(" ")):
            yield InvalidCall(path, f"{name} has no valid value", "write one line of printable ASCII characters")
        elif key in _FRAMING:
            yield InvalidCall(path, f"{name} says how an answer is transferred", "omit it")
        elif key in _OWN or key.startswith("x-raftyard-"):
            yield InvalidCall(path, f"Raftyard sets {name} itself", "omit it")
        elif key in seen:
            yield InvalidCall(path, f"{name} is listed twice", "list it once, with commas between its values")
        seen.add(key)
