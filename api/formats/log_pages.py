"""The formats in which pages of logs are written to a response."""

import msgspec

from ..interface import Answer, LogLines

JSON_LINES = "application/jsonl"
TEXT = "text/plain"

_encoder = msgspec.json.Encoder()


class LogFormat:
    """Encodes the pages of one response, in order."""

    content_type = JSON_LINES

    def encode(self, page: LogLines) -> bytes:
        """Return the next part of the response."""
        raise NotImplementedError

    def break_off(self, reason: str) -> bytes:
        """Return the end of a response whose next page cannot be read."""
        return self.encode(LogLines([], 0, {}, is_complete=False, omitted=(f"later lines are missing: {reason}",)))


class AsList(LogFormat):
    """A single `LogList`. If it takes several pages, its metadata comes last."""

    content_type = "application/json"

    def __init__(self) -> None:
        self._has_begun = False
        self._count = 0

    def encode(self, page: LogLines) -> bytes:
        if not (self._has_begun or page.has_more):
            return _encode_list(page)
        data = b" " if self._has_begun else b'{"results":['  # A space keeps clients waiting during a long search.
        if self._count and page.lines:
            data = b","
        data += _encoder.encode(page.lines)[1:-1]
        self._has_begun = True
        self._count += len(page.lines)
        if page.has_more:
            return data
        return data + b'],"metadata":%s}\n' % _encoder.encode(_describe_page(page) | {"count": self._count})


class AsPages(LogFormat):
    """One `LogList` per line."""

    def encode(self, page: LogLines) -> bytes:
        return _encode_list(page)

    def break_off(self, reason: str) -> bytes:
        """Add nothing: the client sees that the last page has announced more."""
        return b""


class AsJsonLines(LogFormat):
    """One `LogLine` per line."""

    def encode(self, page: LogLines) -> bytes:
        return _encoder.encode_lines(page.lines)


class AsText(LogFormat):
    """`web.1 | GET /`, and a line for each omission."""

    content_type = TEXT

    def __init__(self) -> None:
        self._stated: tuple[str, ...] = ()

    def encode(self, page: LogLines) -> bytes:
        rows = [f"{line.get('name') or _name_by_slot(line)} | {line['text']}\n" for line in page.lines]
        if not page.has_more:
            rows += [f"raftyard: {omission}\n" for omission in page.omitted if omission not in self._stated]
            self._stated = page.omitted
        return "".join(rows).encode()


def _name_by_slot(line: Answer) -> str:
    return f"{line['service']}.{line['slot']}"


def _encode_list(page: LogLines) -> bytes:
    return _encoder.encode({"metadata": _describe_page(page), "results": page.lines}) + b"\n"


def _describe_page(page: LogLines) -> Answer:
    metadata = {"count": len(page.lines), "replicas": page.replicas, "is_complete": page.is_complete}
    optional = {"omitted": page.omitted, "has_earlier": page.has_earlier, "has_more": page.has_more}
    return metadata | {name: value for name, value in optional.items() if value}
