"""Visitors who read a page and place an order through every host, at a steady rate and over HTTPS."""

import http.client
import itertools
import socket
import ssl
import time
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event, Thread

from waiting import until

ROUND_S = 1
PATIENCE_S = 10
"""After this time, a visitor gives up."""
FRONT, DIRECT = "shop.example.com", "direct.example.com"
"""The first domain passes through nginx, and the second one leads straight to the application."""
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


def request(address: str, domain: str, path: str = "/", form: str | None = None) -> tuple[str, str]:
    """The status or the name of the error, and the body."""
    connection = http.client.HTTPConnection(domain)
    try:
        connection.sock = TLS.wrap_socket(socket.create_connection((address, 443), PATIENCE_S), server_hostname=domain)
        connection.request("POST" if form else "GET", path, form, {"Content-Type": "application/x-www-form-urlencoded"})
        response = connection.getresponse()
        return str(response.status), response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__, ""
    finally:
        connection.close()


@dataclass
class Visit:
    time_s: float
    address: str
    domain: str
    status: Future[str]


class Visitors:
    """In each round, two of them arrive at every host, whether or not the earlier ones have been served."""

    def __init__(self, addresses: list[str], order_path: str) -> None:
        self.rounds: list[list[Visit]] = []
        self.orders: set[str] = set()
        """The keys of those that were acknowledged."""
        self.longest_s = 0.0
        """How long the slowest visit took."""
        self._addresses, self._order_path = addresses, order_path
        self._keys = itertools.count()
        self._ended = Event()
        self._pool = ThreadPoolExecutor(2 * len(addresses) * PATIENCE_S // ROUND_S)
        self._thread = Thread(target=self._arrive)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()
        self._thread.join()
        self._pool.shutdown(cancel_futures=True)

    def failed(self, first: int, end: int | None = None, without: str = "") -> list[Visit]:
        """The visits of these rounds that failed, once they have ended. `without` is a host that could not answer."""
        visits = [visit for visits in self.rounds[first:end] for visit in visits if visit.address != without]
        return [visit for visit in visits if visit.status.result() != "200"]

    def wait_until_served(self, rounds: int, without: str = "") -> None:
        """Until so many new rounds in a row have had no failure."""
        first = len(self.rounds)

        def are_served() -> bool:
            end = len(self.rounds)
            return end - first >= rounds and not self.failed(end - rounds, end, without)

        try:
            until(are_served, 120)
        except AssertionError:
            raise AssertionError(f"the shop does not recover: {summary(self.failed(first, None, without))}") from None

    def _arrive(self) -> None:
        while not self._ended.wait(ROUND_S):
            places = itertools.product(self._addresses, (FRONT, DIRECT))
            self.rounds.append([Visit(time.monotonic(), *at, self._pool.submit(self._visit, *at)) for at in places])

    def _visit(self, address: str, domain: str) -> str:
        began_s = time.monotonic()
        status = request(address, domain)[0] if domain == FRONT else self._order(address)
        self.longest_s = max(self.longest_s, time.monotonic() - began_s)
        return status

    def _order(self, address: str) -> str:
        key = str(next(self._keys))
        status = request(address, DIRECT, self._order_path, f"key={key}")[0]
        if status == "200":
            self.orders.add(key)
        return status


def outage_s(failed: list[Visit]) -> float:
    return failed[-1].time_s - failed[0].time_s if failed else 0.0


def summary(failed: list[Visit]) -> str:
    counts = Counter(f"{visit.status.result()} from {visit.domain} at {visit.address}" for visit in failed)
    return f"{len(failed)} requests failed within {outage_s(failed):.1f} s: {dict(counts)}"
