"""The files of the request log: what is stored, within which bounds, and how the logs of hosts are read and merged."""

import os
from pathlib import Path
from typing import Any

import pytest

from raftyard.actors.ingress.requests import reading
from raftyard.actors.ingress.requests.reading import read_counts, read_page
from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.messages.request_log import CountRequests, ReadRequests, RequestPage
from raftyard.actors.programs import request_log
from raftyard.actors.programs.request_log import BOUNDS_MS, Writer

BEGIN_US = 1_800_000_000_000_000
STORED_BY_0_7 = """\
1800000000000001 0:a1/shop/shop_web shop_web.2 203.0.113.7 shop.test POST /pay 502 31ms 211B
1800000000000002 !
1800000000000002 0:a1//api @10.0.0.2 2001:db8::7 api.test GET /%FF 200 0ms 80B
1800000000000003 - - 203.0.113.7 other.test GET / 404 0ms 99B
"""
COUNTED_BY_0_7 = bytes.fromhex(
    "00d2496b0000000003000000010000000000000000000000000000000200000000000000000000000000000000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000001"
).ljust(128, b"\0")
"""The first slot of a `.counts` file."""


def line(number: int, owner: str = "0/shop/web", status: int = 200, took_ms: int = 4, state: str = "--") -> bytes:
    """A line of HAProxy, one millisecond after the one before."""
    texts = ("web.1", "203.0.113.7", "shop.test", "GET", f"/page-{number}")
    fields = (BEGIN_US + number * 1000, owner, state, status, took_ms, 80, *[text.encode().hex() for text in texts])
    return " ".join(map(str, fields)).encode()


def page_of(folder: Path, cluster: str = "0", **selection: Any) -> RequestPage:
    return read_page(folder, ReadRequests(ref=0, reply_to="", name="", cluster=cluster, **selection))


def numbers(folder: Path, tail: int = ALL_LINES, **selection: Any) -> list[int]:
    """Read all pages."""
    found: list[int] = []
    while True:
        page = page_of(folder, tail=tail, **selection)
        found += [int(text.split()[6].removeprefix("/page-")) for text in page["lines"]]
        if not page["has_more"]:
            return found
        selection["since_ns"], tail = page["read_ns"], ALL_LINES


def time_ns(number: int) -> int:
    return (BEGIN_US + number * 1000) * 1000


@pytest.fixture
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(request_log, "MAX_FILE_BYTES", 4_000)
    monkeypatch.setattr(reading, "_BLOCK_BYTES", 700)
    monkeypatch.setattr(reading, "MAX_PAGE_LINES", 20)
    monkeypatch.setattr(reading, "MAX_PAGE_BLOCKS", 5)


def write(folder: Path, lines: list[bytes]) -> None:
    writer = Writer(str(folder))
    for first in range(0, len(lines), 10):
        writer.add(lines[first : first + 10])


def test_the_lines_of_version_0_7_can_be_read(tmp_path: Path) -> None:
    (tmp_path / "001800000000000001.log").write_text(STORED_BY_0_7 + "\0\0\0\n18000000000", newline="\n")
    page = page_of(tmp_path, "0:a1")
    assert page["lines"] == [text for text in STORED_BY_0_7.splitlines() if "!" not in text]
    assert page["gap_ns"] == 1800000000000002000


@pytest.mark.usefixtures("small")
def test_periods_tails_and_searches_span_files_and_pages(tmp_path: Path) -> None:
    write(tmp_path, [line(number, status=500 if number % 100 == 0 else 200) for number in range(500)])
    assert len(list(tmp_path.glob("*.log"))) > 5
    assert numbers(tmp_path) == list(range(500))
    assert numbers(tmp_path, since_ns=time_ns(41), until_ns=time_ns(377)) == list(range(42, 378))
    for tail in (0, 1, 130, 499, 500, 501):
        assert numbers(tmp_path, tail) == list(range(500))[max(0, 500 - tail) :]
        assert page_of(tmp_path, tail=tail)["has_earlier"] == (tail < 500)
    assert numbers(tmp_path, 2, only_errors=True, until_ns=time_ns(399)) == [200, 300]
    assert numbers(tmp_path, search="get /PAGE-49") == [49, *range(490, 500)]
    assert numbers(tmp_path, search="1800") == [], "the stored time is not a part of the text"


def test_a_request_belongs_to_the_stack_that_it_was_routed_to(tmp_path: Path) -> None:
    owners = ("0/shop/web", "0/shop2/web", "0//api", "1/shop/web", "-", "unlogged", "0/shop/other-web")
    write(tmp_path, [line(number, owner) for number, owner in enumerate(owners)])
    assert numbers(tmp_path) == [0, 1, 2, 4, 6]
    assert numbers(tmp_path, cluster="1") == [3]
    assert numbers(tmp_path, stacks=("shop",)) == [0, 6]
    assert numbers(tmp_path, stacks=()) == []
    assert numbers(tmp_path, service="web", stacks=("shop",), slot=1) == [0]
    assert numbers(tmp_path, service="web", slot=2) == []


def test_lines_of_the_same_moment_get_different_times_and_other_text_is_ignored(tmp_path: Path) -> None:
    write(tmp_path, [line(2), b"Proxy web stopped (cumulated conns: FE: 1, BE: 0).", line(2), line(1, state="CH")])
    lines = [text.split() for text in page_of(tmp_path)["lines"]]
    assert [(int(fields[0]) - BEGIN_US, fields[7]) for fields in lines] == [(2000, "200"), (2001, "200"), (2002, "499")]


@pytest.mark.usefixtures("small")
def test_the_oldest_files_make_room_and_a_reader_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(request_log, "MAX_BYTES", 20_000)
    write(tmp_path, [line(number) for number in range(2_000)])
    assert 10_000 < sum(file.stat().st_size for file in tmp_path.glob("*.log")) <= 20_000
    kept = numbers(tmp_path)
    assert kept == list(range(kept[0], 2_000))
    assert page_of(tmp_path, tail=ALL_LINES)["deleted_before_ns"] == time_ns(kept[0])
    assert not page_of(tmp_path, since_ns=time_ns(1_990))["deleted_before_ns"]


def test_a_full_disk_leaves_a_marked_gap_and_no_half_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    writer, real_write = Writer(str(tmp_path)), os.write
    writer.add([line(1)])
    with monkeypatch.context() as full:
        full.setattr(os, "write", lambda file, data: real_write(file, data[:30]))
        writer.add([line(2)])
    writer.add([line(3)])
    assert numbers(tmp_path) == [1, 3]
    assert page_of(tmp_path)["gap_ns"] == time_ns(3)


def test_requests_errors_and_durations_are_counted_for_each_interval(tmp_path: Path) -> None:
    lines = [line(0), line(1, status=503, took_ms=4_000), line(2, status=101, took_ms=10**7), line(60_000)]
    write(tmp_path, lines[:1])
    write(tmp_path, lines[1:])

    def read(interval_s: int) -> list[tuple[Any, ...]]:
        asked = CountRequests(ref=0, reply_to="", name="", cluster="0", service="web", interval_s=interval_s)
        return [
            (began_s - BEGIN_US // 10**6, requests, errors, {ms: n for ms, n in zip(BOUNDS_MS, took, strict=True) if n})
            for began_s, requests, errors, *took in sorted(read_counts(tmp_path, asked))
        ]

    assert read(60) == [(0, 3, 1, {5: 1, 5_000: 1}), (60, 1, 0, {5: 1})]
    assert read(300) == [(0, 4, 1, {5: 2, 5_000: 1})]
    write(tmp_path, [line(16 * 60_000)])
    assert read(60) == [(60, 1, 0, {5: 1}), (960, 1, 0, {5: 1})], "the ring has come round"


def test_the_counts_of_0_7_can_be_read(tmp_path: Path) -> None:
    (tmp_path / "0,web.counts").write_bytes(COUNTED_BY_0_7)
    asked = CountRequests(ref=0, reply_to="", name="", cluster="0", service="web", interval_s=60)
    [(began_s, requests, errors, *took)] = read_counts(tmp_path, asked)
    assert (began_s, requests, errors) == (1_800_000_000, 3, 1)
    assert {ms: count for ms, count in zip(BOUNDS_MS, took, strict=True) if count} == {5: 2, 3_000: 1}
