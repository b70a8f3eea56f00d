"""Reads logs from a server that has no pages. Needed up to release 0.5.0."""

from __future__ import annotations

from collections.abc import Iterator

from ..http_client import Answer, HttpClient

MAX_TAIL = 10_000


def read_without_pages(client: HttpClient, path: str, query: Answer) -> Iterator[Answer]:
    """Yield the only answer as a page, or each line of a followed log."""
    is_cut = query["tail"] == "all" or query["tail"] > MAX_TAIL
    if is_cut:
        query = query | {"tail": MAX_TAIL}
    if query.get("follow"):
        for line in client.follow(path, **query):
            yield {"metadata": {"count": 1, "replicas": 1}, "results": [_with_name(line)]}
        return
    answer = client.ask("GET", path, **query)
    metadata = answer["metadata"]
    if (is_cut and metadata["count"] >= MAX_TAIL) or query.get("search") or not metadata.get("is_complete", True):
        metadata["omitted"] = [f"the server has an older version, which only reads the last {MAX_TAIL:,} lines"]
    yield {"metadata": metadata, "results": [_with_name(line) for line in answer["results"]]}


def _with_name(line: Answer) -> Answer:
    return line | {"name": f"{line['service']}.{line['slot']}"}
