"""Waits for the server's verdict on a change, in real or in virtual time."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from ..errors import RolloutFailed, RolloutStuck, Unavailable
from ..polling import poll_until_timeout
lazy from ..responses import ChangedService, DrainView, RolloutView

MAX_BACKUP_WITHIN_S = 86_400.0
MIN_PAUSE_S, MAX_PAUSE_S = 0.05, 0.3
PAUSE_SHARE = 0.04
"""The pause between polls is this fraction of the elapsed time, within the limits above."""


def versions_in(answers: Iterable[Mapping[str, Any]]) -> tuple[ChangedService, ...]:
    """List the versions that changes have set, from the answers to them: services, or stacks with their services."""
    return tuple(
        {"name": service["name"], "version": service["version"], "log_index": answer.get("log_index", 0)}
        for answer in answers
        for service in answer.get("services", [answer])
        if service is answer or not service.get("is_leaving")
    )


class WaitingClock:
    """The clock for a caller's time limit. It stands still while a backup before the release is making progress."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._stopped_s: float | None = None
        self.skipped_s = 0.0
        """For how long it had stood still at the last verdict."""

    def read(self) -> float:
        return (self._now() if self._stopped_s is None else self._stopped_s) - self.skipped_s

    def note_verdict(self, verdict: Mapping[str, Any] | None) -> None:
        """Stop or continue until the next verdict. None means that there was no answer."""
        now_s = self._now()
        if self._stopped_s is not None:
            self.skipped_s += now_s - self._stopped_s
        backups = () if verdict is None else verdict.get("backups", ())
        self._stopped_s = now_s if any(backup.get("is_progressing") for backup in backups) else None


def poll_rollout[Verdict: (RolloutView, DrainView)](
    ask: Callable[[float | None], Verdict],
    now: Callable[[], float],
    sleep: Callable[[float], object],
    timeout_s: float,
    max_monitor_s: float | None = None,
) -> Iterator[Verdict]:
    """Yield the results of `ask(max_monitor_s)` until one is final, or the time is up on the `WaitingClock`. The time
    limit also ends the monitoring of new services. Raises Unavailable if there is no answer at the end, and no failure
    is known."""
    clock = WaitingClock(now)

    def read(is_last: bool) -> Verdict:
        verdict = None
        try:
            verdict = ask(0.0 if is_last else max_monitor_s)
            return verdict
        finally:
            clock.note_verdict(verdict)

    def choose_pause(counted_s: float) -> float:
        return choose_pause_s(counted_s + clock.skipped_s)

    has_failed = False
    try:
        for verdict in poll_until_timeout(read, timeout_s, now=clock.read, sleep=sleep, choose_pause_s=choose_pause):
            yield verdict
            if verdict["is_final"]:
                return
            has_failed = verdict["state"] == "failed"
    except Unavailable:
        if not has_failed:
            raise


def choose_pause_s(passed_s: float) -> float:
    """Return how long to wait before the next poll."""
    return min(max(MIN_PAUSE_S, passed_s * PAUSE_SHARE), MAX_PAUSE_S)


def rollout_error(rollout: RolloutView) -> RolloutFailed:
    """Return the exception for a rollout that has failed."""
    causes = {service["name"]: service["cause"] for service in rollout["services"] if "cause" in service}
    problem = next(service["problem"] for service in rollout["services"] if "problem" in service)
    is_stuck = all(cause in ("stuck", "update-failed", "unreachable") for cause in causes.values())
    hint = "fix the cause" if is_stuck and "unreachable" not in causes.values() else ""
    command = rollout.get("command") or problem["command"]
    error = (RolloutStuck if is_stuck else RolloutFailed)(rollout["message"], hint=hint, command=command)
    error.causes = causes
    if output := problem.get("output"):
        error.add_note(output)
    outcomes = [f"{service['name']} {service['outcome']}" for service in rollout["services"] if "outcome" in service]
    outcomes += [f"{name} {outcome}" for name, outcome in rollout.get("leaving", {}).items()]
    if outcomes:
        error.add_note("\n".join(outcomes))
    for backup in rollout.get("undoing_backups", ()):
        if "command" in backup:
            error.add_note(f"`{backup['command']}` restores the data from before release {backup['release']}.")
    return error


def drain_error(drain: DrainView) -> RolloutFailed:
    """Return the exception for a drain that has failed. It is stuck if its nodes stay drained."""
    causes = {node["id"]: node["cause"] for node in drain["nodes"] if "cause" in node}
    is_stuck = all(cause in ("down", "move-failed") for cause in causes.values())
    error = (RolloutStuck if is_stuck else RolloutFailed)(drain["message"])
    error.causes = causes
    return error
