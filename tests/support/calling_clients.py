"""Clients that call a cluster while it fails, and what must be true of the answers they got.

Those that insist repeat a call under its key until it is executed, so each of their calls counts exactly once. Those
that give up make each call once and may never hear how it went; they share a service with each other and with those
that read it, and what they all heard must have an order.
"""

import time
from threading import Event, Lock, Thread
from typing import Any, Protocol

from waiting import until

from raftyard.actors.scenarios.checkers.linearizability import check
from raftyard.actors.scenarios.histories import Operation


class Api(Protocol):
    """The REST API of a cluster."""

    wait_s: float
    """How long a call may take, before its client asks again or gives up."""

    def call(
        self, method: str, path: str, body: Any = None, key: str | None = None, timeout_s: float = 10.0
    ) -> tuple[int, Any]:
        """The status and the decoded answer; (0, None) where there was no answer."""


class CallingClient(Thread):
    """Does something again and again until it is told that this is enough."""

    def __init__(self, number: int, it: Api, enough: Event) -> None:
        super().__init__(daemon=True)
        self.number = number
        self.failure = ""
        self._it = it
        self._enough = enough

    def run(self) -> None:
        while not self._enough.is_set() and not self.failure:
            try:
                self.act()
            except Exception as error:
                self.failure = repr(error)

    def act(self) -> None:
        raise NotImplementedError

    def submit(self, container: dict[str, Any], key: str | None) -> dict[str, Any] | None:
        """The executed call; None: nobody knows. Any other answer is a failure of the test."""
        wait_s = self._it.wait_s
        path = f"/clusters/0/service?wait=executed&timeout={wait_s:g}s"
        status, answer = self._it.call("POST", path, {"container": container}, key=key, timeout_s=1.6 * wait_s)
        if status == 200 and answer["status"] == "executed":
            return dict(answer)
        if status not in (0, 200, 202, 503, 504):
            self.failure = f"{container} {key}: {status} {answer}"
        return None


class Insisting(CallingClient):
    """Changes a service of its own, one call after the other, each with a key and repeated until it is executed."""

    def __init__(self, number: int, it: Api, enough: Event) -> None:
        super().__init__(number, it, enough)
        self.service = f"client-{number}"
        self.acknowledged: list[tuple[str, int]] = []
        self.sent = 0
        self.retries = 0

    def act(self) -> None:
        self.sent += 1
        first, again = self._insist(), self._insist()
        if first is None or again is None:
            return
        if first["log_index"] != again["log_index"]:
            # The service itself would not show it: both set the same number of replicas.
            self.failure = f"{self.service}/{self.sent} was executed twice: {first}, {again}"
        self.acknowledged.append((first["service_id"], first["log_index"]))

    def _insist(self) -> dict[str, Any] | None:
        """The executed call. None only after a failure."""
        container = {"name": self.service, "replicas": self.wanted(self.sent)}
        while not self.failure:
            answer = self.submit(container, f"{self.service}/{self.sent}")
            if answer is not None:
                return answer
            self.retries += 1
            time.sleep(0.05)
        return None

    @staticmethod
    def wanted(number: int) -> int:
        """The replicas of a client's call: never the same twice in a row, so every application counts a version."""
        return 1 + number % 5


class Shared:
    """What the other clients write and read, and all that they heard of it."""

    def __init__(self) -> None:
        self.history: list[Operation] = []
        self.number = 0
        self._lock = Lock()

    @property
    def service(self) -> str:
        return f"shared-{self.number}"

    def note(self, client: str, key: str, kind: str, text: str, start: float, heard: bool) -> None:
        argument, result = (text, None) if kind == "put" else (None, text or None)
        end = time.monotonic() if heard else None
        operation = Operation(client=client, key=key, kind=kind, argument=argument, result=result, start=start, end=end)
        with self._lock:
            self.history.append(operation)


class GivingUp(CallingClient):
    """Writes the shared service's description, each time another one, and asks only once."""

    def __init__(self, number: int, it: Api, enough: Event, shared: Shared) -> None:
        super().__init__(number, it, enough)
        self._shared = shared
        self._sent = 0

    def act(self) -> None:
        self._sent += 1
        service, text, start = self._shared.service, f"<{self.number}.{self._sent}>", time.monotonic()
        answer = self.submit({"name": service, "replicas": 1 + self._sent % 3, "description": text}, None)
        self._shared.note(f"writer {self.number}", service, "put", text, start, answer is not None)
        if answer is None:
            time.sleep(0.2)  # A history of mostly refused connections would say little.


class Queries(GivingUp):
    """Reads it."""

    def act(self) -> None:
        service, start = self._shared.service, time.monotonic()
        status, answer = self._it.call("GET", "/clusters/0/state", timeout_s=1.6 * self._it.wait_s)
        if status != 200:
            time.sleep(0.2)
            return
        found = [known.get("description", "") for known in answer["services"] if known["name"] == service]
        self._shared.note(f"reader {self.number}", service, "get", found[0] if found else "", start, True)


class Clients:
    """All kinds at work, until they are told that this is enough."""

    def __init__(self, it: Api, insisting: int, giving_up: int, reading: int) -> None:
        self.shared = Shared()
        self._it = it
        self._enough = Event()
        self.insisting = [Insisting(number, it, self._enough) for number in range(insisting)]
        self._all: list[CallingClient] = [
            *self.insisting,
            *(GivingUp(number, it, self._enough, self.shared) for number in range(giving_up)),
            *(Queries(number, it, self._enough, self.shared) for number in range(reading)),
        ]

    def start(self) -> None:
        for client in self._all:
            client.start()

    def stop(self) -> None:
        self._enough.set()
        for client in self._all:
            client.join(60)
            assert not client.is_alive(), f"{client.name} never got its answer"
        self.check_failures()

    def check_failures(self) -> None:
        assert not (failures := [client.failure for client in self._all if client.failure]), failures

    def check_acknowledged(self) -> None:
        """Call this when they have stopped."""
        check_insisting(services(self._it), self.insisting)

    def check_history(self) -> None:
        """Call this when they have stopped, once."""
        check_shared(services(self._it), self.shared)
        sent, retries = (
            sum(each.sent for each in self.insisting),
            sum(each.retries for each in self.insisting),
        )
        history = self.shared.history
        unknown = sum(operation.end is None for operation in history)
        puts, reads = (sum(operation.kind == kind for operation in history) for kind in ("put", "get"))
        print(f"{sent} calls, {retries} retries; {puts} writes, {unknown} unknown, {reads} reads")
        for count, kind in ((sent, Insisting), (puts, GivingUp), (reads, Queries)):
            assert count > 2 * sum(type(client) is kind for client in self._all)
        assert retries and unknown, "no fault met a call that was under way"


def services(it: Api) -> dict[str, dict[str, Any]]:
    """As a majority knows them. A leader may just have been elected."""

    def state() -> Any:
        status, answer = it.call("GET", "/clusters/0/state")
        return answer if status == 200 else None

    return {service["name"]: service for service in until(state)["services"]}


def check_insisting(known: dict[str, dict[str, Any]], clients: list[Insisting]) -> None:
    """Every call was acknowledged in the end, so each counts exactly once, and the last one stands."""
    for client in clients:
        indexes = [index for _, index in client.acknowledged]
        assert indexes == sorted(set(indexes)), "acknowledged in the order of the log, each at its own place"
        assert len({call for call, _ in client.acknowledged}) == client.sent
        service = known[client.service]
        assert service["version"] == client.sent, f"{client.service}: {service['version']} of {client.sent} applied"
        assert service["replicas"] == Insisting.wanted(client.sent)


def check_shared(known: dict[str, dict[str, Any]], shared: Shared) -> None:
    """One order explains what everybody heard, with what stands there now as the last read; nothing counts twice."""
    now = time.monotonic()
    for name in dict.fromkeys(operation.key for operation in shared.history):
        sent = [operation for operation in shared.history if (operation.key, operation.kind) == (name, "put")]
        last = known[name].get("description", "") if name in known else ""
        shared.note("the end", name, "get", last, now, True)
        assert name not in known or known[name]["version"] <= len(sent), "a call was applied twice"
    check(shared.history)
