"""How a verb sends its change, repeats it and awaits its result: in scenarios, the pytest fixture, `Yard` and `Client`.

They only differ in their `Connection`, and in how they write a request: as a message, or as a path of REST.
"""

from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ..errors import NoLeader, NotPermitted, QueueFull, RolloutFailed, TimedOut, Unavailable, UnknownService
from ..polling import poll_until_timeout
from .waiting import choose_pause_s, poll_rollout
lazy from ..responses import DrainView, RolloutView

Repeats = tuple[type[Unavailable], ...]
"""The errors after which a request is sent again."""
IDEMPOTENT: Repeats = (NoLeader, QueueFull, TimedOut)
UNLESS_SENT: Repeats = (NoLeader, QueueFull)
"""For requests that are not idempotent. These errors only occur before a request has been sent to the log."""
ONCE: Repeats = ()
"""Nothing is repeated. For requests such as a rollback, where a second attempt would undo the first. Such requests wait
for a leader before they are sent."""
AGAIN_S = 0.1


class Connection(NamedTuple):
    """How to reach a cluster, and the clock that the caller uses for waiting."""

    now: Callable[[], float]
    sleep: Callable[[float], object]
    ask_leader: Callable[[], object]
    """Asks any question that only a leader answers."""
    patience_s: float = 0.0
    """For how long every request waits for a leader. This does not count towards `within`."""

    def send_until[Result](self, until_s: float, request: Callable[[], Result], repeats: Repeats) -> Result:
        """Send a request and return its answer, retrying during elections until `until_s`. Raises RaftyardError."""
        if not repeats and self.now() < until_s:
            with suppress(NotPermitted):  # A token for one stack may not ask.
                self.send_until(until_s, self.ask_leader, IDEMPOTENT)
        while True:
            try:
                return request()
            except repeats:
                if self.now() + AGAIN_S > until_s:
                    raise
            self.sleep(AGAIN_S)


class Change:
    """One use of a verb. `within_s` covers both the wait for a leader and the wait for the result. Without it, no
    result is awaited."""

    def __init__(self, connection: Connection, verb: str, within_s: float | None) -> None:
        self._connection = connection
        self.verb = verb
        self.within_s = within_s
        self._delay_s = 0.0
        """For how long its requests have waited for a leader."""

    @property
    def needs_verdict(self) -> bool:
        """Whether anything waits for the result of the change."""
        return self.within_s is not None

    @property
    def left_s(self) -> float:
        """How much of `within_s` remains after the time spent waiting for a leader."""
        used_s = max(0.0, self._delay_s - self._connection.patience_s)
        return max(0.0, (self.within_s or 0.0) - used_s)

    def send[Result](self, request: Callable[[], Result], repeats: Repeats) -> Result:
        """Return the answer to one of the change's requests. Raises RaftyardError."""
        connection = self._connection
        began_s, earlier_s = connection.now(), self._delay_s

        def attempt() -> Result:
            self._delay_s = earlier_s + connection.now() - began_s
            return request()

        return connection.send_until(began_s + max(self.left_s, connection.patience_s), attempt, repeats)

    def patch_or_create[Result](self, patch: Callable[[], Result], create: Callable[[], Result]) -> Result:
        """Change a service, or create it if it does not exist."""
        with suppress(UnknownService):
            return self.send(patch, IDEMPOTENT)
        return self.send(create, UNLESS_SENT)

    def await_verdict[Verdict: (RolloutView, DrainView)](
        self, read: Callable[[float | None], Verdict], error_of: Callable[[Verdict], RolloutFailed]
    ) -> Verdict | None:
        """Poll `read(max_monitor_s)` until the change has succeeded. Raises RolloutFailed, or TimedOut, or another
        Unavailable if there is no answer at the end."""
        if self.within_s is None:
            return None
        [verdict] = deque(poll_rollout(read, self._connection.now, self._connection.sleep, self.left_s), maxlen=1)
        if verdict["state"] == "failed":
            raise error_of(verdict)
        if verdict["state"] != "succeeded":
            raise self.timeout_error(verdict["message"])
        return verdict

    def await_condition(self, is_done: Callable[[], bool], describe: Callable[[], str] = str) -> None:
        """Poll a condition. Raises TimedOut, with the progress that `describe` returns."""
        if self.within_s is None:
            return
        now, sleep = self._connection.now, self._connection.sleep
        polls = poll_until_timeout(
            lambda _: is_done(), self.left_s, now=now, sleep=sleep, choose_pause_s=choose_pause_s
        )
        if not any(polls):
            raise self.timeout_error(describe())

    def await_rebalance(self, plan: dict[str, Any], read: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        """Return the result of a rebalance that has begun or, if there is nothing to wait for, its plan."""
        shown = plan

        def has_ended() -> bool:
            nonlocal shown
            shown = read()
            return bool(shown["state"] != "running")

        if plan["state"] != "even":
            self.await_condition(has_ended, lambda: f"{shown['moved']} of {len(plan['moves'])} moved")
        return shown

    def timeout_error(self, progress: str) -> TimedOut:
        """Return the error for a change that is still in progress when the time is up."""
        message = f"{self.verb}: not done within {self.within_s:g} s"
        return TimedOut(f"{message}: {progress}" if progress else message, hint="it continues")


def make_drain_body(max_parallel: int, deadline_s: float | None, move_volumes: bool) -> dict[str, Any]:
    """Build the request body that drains a node."""
    body: dict[str, Any] = {"availability": "drain"}
    if max_parallel or deadline_s is not None or move_volumes:
        body["drain"] = {"max_parallel": max_parallel, "deadline_s": deadline_s, "move_volumes": move_volumes}
    return body


def change_labels(patch_node: Callable[[dict[str, Any]], Any], changes: Mapping[str, str | None]) -> Any:
    """Set labels of a node, and return the answer. A label whose value is None is removed."""
    # An empty change returns the agreed settings, even if the node is down.
    labels = {**patch_node({})["labels"], **changes}
    return patch_node({"labels": {key: value for key, value in labels.items() if value is not None}})
