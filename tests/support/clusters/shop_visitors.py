"""The requests that the replicas on one simulated host get, counted as the real proxy counts them."""

import math
from dataclasses import dataclass
from typing import Any

from raftyard.actors.programs.proxy.agreed import OVERDUE_S, SLOW_S
from raftyard.actors.programs.proxy.traffic import Traffic, hash_path

Address = tuple[str, int]


@dataclass
class Request:
    """`status` 0 stands for a closed connection."""

    address: Address
    line: bytes
    sent_s: float
    takes_s: float = 0.0
    status: int = 200
    is_counted: bool = False


def make_requests(address: Address, now_s: float, flaw: str, habit: str, age_s: float) -> list[Request]:
    """Return what visitors with a habit ask of a replica in one step. It has had visitors for `age_s`."""

    def request(path: str, takes_s: float = 0.0, status: int = 200) -> Request:
        takes_s, status = {"hangs": (math.inf, 0), "errors": (0.0, 500)}.get(flaw, (takes_s, status))
        return Request(address, f"GET {path} HTTP/1.1\r\n".encode(), now_s, takes_s, status)

    match habit:
        case "long polling":
            return [request("/"), *[request(f"/poll/{client}?since={now_s}", 25) for client in range(3)]]
        case "slow pages":
            return [request("/", 3)]
        case "WebSockets":
            return [request("/socket", status=101)]
        case "scanners":
            return [request("/"), *[request(path, status=0) for path in ("/.env", "/admin")]]
        case "failing webhook":
            return [request("/"), *[request("/hook", status=500) for _ in range(3)]]
        case "flaky payments":
            return [request("/"), request("/pay", status=502 if now_s % 1 < 0.25 else 200)]
        case "health pings":
            return [request("/"), *[Request(address, b"GET /healthz HTTP/1.1\r\n", now_s) for _ in range(3)]]
        case "cold starts":
            return [request("/", max(0.0, 6 - age_s))]
    return [request("/")]


class OpenRequests:
    """Stands in for the connections of a proxy."""

    def __init__(self) -> None:
        self.requests: list[Request] = []
        self._traffic = Traffic()

    def take_counts(self, now_s: float, running: list[Address]) -> dict[str, Any]:
        """Return the counts since the last call. Requests end with their replicas."""
        requests, self.requests, traffic = self.requests, [], self._traffic
        for request in requests:
            waited_s, address, path = now_s - request.sent_s, request.address, hash_path(request.line)
            if waited_s >= request.takes_s and request.status:
                traffic.count_for_replica(address, path, bytearray(b"HTTP/1.1 %d" % request.status), request.takes_s)
            elif waited_s >= request.takes_s or address not in running:
                if not request.is_counted:
                    traffic.count_hang_up(address, path, request.sent_s)
            else:
                self.requests.append(request)
                if waited_s >= SLOW_S:
                    counts, is_overdue = traffic.counts_for(address, path), waited_s > OVERDUE_S
                    counts.waiting += 1
                    counts.overdue += is_overdue
                    counts.unanswered += is_overdue and not request.is_counted
                    request.is_counted = is_overdue
        return traffic.take_replica_counts()
