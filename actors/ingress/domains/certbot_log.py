"""Reads the authority's refusal from the log of certbot.

Certbot 2.1, which Debian 12 has, cannot raise such errors on Python 3.11, and only prints an AttributeError
(certbot#9539). No version prints the header `Retry-After`. All of them log each response.
"""

import re
from contextlib import suppress
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import NamedTuple

import msgspec

_MAX_BYTES = 1 << 20
_RESPONSE = "Received response:\nHTTP "
_NEXT_ENTRY = re.compile(r"^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}:", re.MULTILINE)
_RETRY_AFTER = re.compile(r"^retry-after: (.{1,40})$", re.IGNORECASE | re.MULTILINE)


class Refusal(NamedTuple):
    """An error response of the authority. It will refuse again until `retry_at_s`, which is 0 if it named no time."""

    detail: str
    retry_at_s: float


class _Problem(msgspec.Struct):
    """An ACME problem document, see RFC 8555, section 6.7."""

    type: str
    detail: str = ""


def read_refusal(log: Path) -> Refusal | None:
    """Return the last response in a log if it is an error of the authority, and otherwise None."""
    try:
        text = log.read_bytes()[-_MAX_BYTES:].decode(errors="replace")
        written_s = log.stat().st_mtime
    except OSError:
        return None
    _, is_found, rest = text.replace("\r\n", "\n").rpartition(_RESPONSE)
    if not is_found or not rest.startswith(("4", "5")):
        return None
    headers, _, body = _NEXT_ENTRY.split(rest, maxsplit=1)[0].partition("\n\n")
    try:
        problem = msgspec.json.decode(body, type=_Problem)
    except msgspec.DecodeError:
        return None
    return Refusal(problem.detail or problem.type, _read_retry_time(headers, written_s))


def _read_retry_time(headers: str, now_s: float) -> float:
    """Read the header `Retry-After`, which contains a number of seconds or a date."""
    if header := _RETRY_AFTER.search(headers):
        with suppress(ValueError, OverflowError):
            value = header[1].strip()
            return now_s + min(int(value), 10**9) if value.isdecimal() else parsedate_to_datetime(value).timestamp()
    return 0.0
