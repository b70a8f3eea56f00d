"""Determines whether an HTTP answer is complete, as clients may pipeline their requests (RFC 9112, 9.3.2).

This is only determined when a client could move to another replica, or when either of them leaves. Until then, the
proxy stores the beginning and the end of an answer, and how long it is.
"""

import re

HEAD_BYTES = 4096
"""How much of an answer's beginning is stored."""
END_BYTES = 16
HTTP = b"HTTP/1."
STATUS = slice(9, 12)
"""The place of the status code in an answer."""
CLASS = 9
"""The place of its first digit, which is much quicker to check than a pattern."""
INFORMATIONAL = ord("1")
UPGRADED = b"HTTP/1.1 101"
END_OF_HEADERS = b"\r\n\r\n"
_LAST_CHUNK = re.compile(rb"(\A|\n)0{1,8}\r\n\r\n\Z")
_INTERIM = re.compile(rb"HTTP/1\.\d 1(?!01)\d\d ")
_EARLY_HINTS = re.compile(rb"HTTP/1\.\d 103 ")
_WITHOUT_BODY = re.compile(rb"HTTP/1\.\d (204|304) ")
_LENGTH = re.compile(rb"\r\ncontent-length:[ \t]*(\d+)", re.IGNORECASE)
_CHUNKED = re.compile(rb"\r\ntransfer-encoding:[^\r]*chunked", re.IGNORECASE)
_TRAILER = re.compile(rb"\r\ntrailer:", re.IGNORECASE)


def skip_interim_answers(buffer: bytearray, size: int) -> int:
    """Return where the final answer begins, after any interim answers such as `100 Continue`. That is `size` if it has
    not begun."""
    start = 0
    while _INTERIM.match(buffer, start, size):
        end = buffer.find(END_OF_HEADERS, start, size)
        if end < 0:
            return size
        start = end + len(END_OF_HEADERS)
    return start


def drop_interim_answers(buffer: bytearray, size: int) -> int:
    """Remove the interim answers that no client waits for, and return the new size. HAProxy before 3.2 cuts off a large
    answer that it reads together with an interim one. Early hints are also removed if they arrive alone, because the
    page could catch up with them."""
    start = skip_interim_answers(buffer, size)
    if start == size:
        start = 0
        while _EARLY_HINTS.match(buffer, start, size) and (end := buffer.find(END_OF_HEADERS, start, size)) >= 0:
            start = end + len(END_OF_HEADERS)
    buffer[: size - start] = buffer[start:size]
    return size - start


def is_unfinished(question: bytes, head: bytes | bytearray, received: int, end: bytes | bytearray) -> bool | None:
    """Whether the data received for one request is anything but exactly one complete answer: either a part is missing,
    or more has followed. None if that cannot be determined.

    question: the request, if it is known. head, end: the first and the last bytes of the final answer. received: its
    length so far.
    """
    if not head.startswith(HTTP):
        return None
    stop = head.find(END_OF_HEADERS)
    if stop < 0:
        return True if received == len(head) else None
    headers, body = head[:stop], received - stop - len(END_OF_HEADERS)
    if question.startswith(b"HEAD ") or _WITHOUT_BODY.match(headers):
        return body != 0
    if _CHUNKED.search(headers):
        last = head[-END_BYTES:] if received == len(head) else end
        if not last:
            return None
        return not (last.endswith(END_OF_HEADERS) if _TRAILER.search(headers) else _LAST_CHUNK.search(last))
    length = _LENGTH.search(headers)
    return length is None or body != int(length[1])
