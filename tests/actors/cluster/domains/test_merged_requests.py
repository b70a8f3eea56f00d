"""The request logs of several hosts are read as one."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from shop_hosts import ShopHosts

from raftyard.actors.errors import UnknownService
from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.programs.request_log import Writer
from raftyard.actors.requests import ChangeService, DescribeRequests, DescribeTraffic

pytestmark = pytest.mark.slow


class LoggingHosts(ShopHosts):
    def __init__(self, folder: Path) -> None:
        self.request_logs = folder
        super().__init__()
        self.ask("a", ChangeService(service="wiki", body={"image": "wiki", "domains": ["wiki.test"]}))
        self.soon(lambda: self.find_owner())
        self.begin_us = self.system("a").wall_ns // 1000

    def find_owner(self) -> str:
        routes = self.hosts["b"].settings.websites.server.routes
        return next((route.owner for route in routes if route.domain == "wiki.test"), "")

    def visit(self, host: str, numbers: range, status: int = 200, took_ms: int = 4) -> None:
        fields = [("wiki.1", "::1", "wiki.test", "GET", f"/{number}") for number in numbers]
        texts = [" ".join(text.encode().hex() for text in own) for own in fields]
        starts = [f"{self.begin_us + number} {self.find_owner()} -- {status} {took_ms} 80" for number in numbers]
        (self.request_logs / host).mkdir(exist_ok=True)
        Writer(str(self.request_logs / host)).add([f"{a} {b}".encode() for a, b in zip(starts, texts, strict=True)])

    def read(self, **selection: Any) -> tuple[list[int], dict[str, Any]]:
        """Return the numbers in all pages, and the last page with the positions of all hosts."""
        request, numbers = DescribeRequests(**{"service": "wiki", "tail": ALL_LINES} | selection), []
        while True:
            page = self.ask("a", request)
            numbers += [int(line["path"][1:]) for line in page["lines"]]
            request = replace(request, step="continue", reading=page["reading"], after=request.after | page["after"])
            if not page["has_more"]:
                return numbers, page | {"after": request.after}


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[LoggingHosts]:
    with LoggingHosts(tmp_path) as made:
        yield made


def test_the_requests_of_all_hosts_are_merged_followed_and_counted(hosts: LoggingHosts) -> None:
    hosts.visit("a", range(0, 6_000, 2))
    hosts.visit("b", range(1, 3_000, 2), status=502, took_ms=4_000)
    hosts.visit("c", range(7_000, 7_003))
    numbers, last = hosts.read()
    assert numbers == [*range(3_000), *range(3_000, 6_000, 2), 7_000, 7_001, 7_002]
    assert last["is_complete"]
    assert hosts.read(tail=1)[0] == [2_999, 5_998, 7_002]
    assert hosts.read(tail=1_200, only_errors=True)[0] == list(range(601, 3_000, 2))
    assert hosts.read(tail=1_200)[1]["has_earlier"]

    hosts.visit("b", range(6_500, 6_502))
    assert hosts.read(after=last["after"])[0] == [6_500, 6_501], "each host continues where it was"

    hosts.run(1)
    traffic = hosts.ask("a", DescribeTraffic(service="wiki"))
    assert (sum(traffic["requests"]), sum(traffic["errors"]), len(traffic["ages_s"])) == (4_505, 1_500, 15)
    assert max(filter(None, traffic["p95_ms"])) == 5_000
    with pytest.raises(UnknownService):
        hosts.read(service="wki")

    hosts.kill("c")
    numbers, last = hosts.read()
    assert numbers[-1] == 6_501 and not last["is_complete"]
    assert "does not respond" in last["omitted"][0]
