"""Prints the result of a run: a few lines if it passed, and all helpful details if it failed."""

import shlex

from ..parsing.printable import printable
from ..system import Event
from .checkers.registry import CHECKERS
from .checkers.sometimes import describe_run
from .quantities import text_of
from .running import Outcome


def event_line(event: Event) -> str:
    """An event in a short form: `  3.214 s  leader-elected        node_2 term=3`."""
    words = [f"term={event.term}"] if event.term is not None else []
    words += [f"{key}={_short(value)}" for key, value in event.data.items() if value is not None]
    return f"{text_of(event.t_ns):>11}  {event.kind:<19} {event.node or '':<8} {' '.join(words)}".rstrip()


def _short(value: object) -> str:
    text = str(value)
    return text if len(text) <= 60 else text[:57] + "..."


def replay_command(outcome: Outcome) -> str:
    """The command that repeats the same run."""
    where = ""
    if outcome.url is not None:
        where = f" --url {shlex.quote(outcome.url)}"
    elif outcome.clock == "live" or outcome.clock_of_file == "live":
        where = f" --clock {outcome.clock}"
    return f"raftyard scenario run {shlex.quote(outcome.file)} --seed {outcome.seed}{where}"


def _not_watched(outcome: Outcome) -> list[str]:
    """Which properties were not checked, and why."""
    by_clock = [name for name in outcome.not_watched if not CHECKERS[name].for_live_too]
    by_place = [name for name in outcome.not_watched if name not in by_clock]
    lines = []
    if by_clock:
        lines.append(f"  not checked, because it requires the virtual clock: {', '.join(by_clock)}")
    if by_place:
        lines.append(f"  not checked, because it is not visible from outside: {', '.join(by_place)}")
    return lines


def told(outcome: Outcome, *, with_events: bool = False) -> str:
    """The complete result of one run."""
    lines = [f"{'passed' if outcome.passed else 'FAILED'}  {outcome.title}"]
    if with_events:
        lines += [f"  {event_line(event)}" for event in outcome.events]
    lines.append(
        f"  seed {outcome.seed}, {outcome.clock} clock, {text_of(outcome.t_ns)}, {len(outcome.events)} events, "
        f"{outcome.cpu_s:.2f} s of CPU"
    )
    lines.append(f"  events sha256:{outcome.digest}")
    lines += _not_watched(outcome)
    lines += [f"  {describe_run(name, has_held=has_held)}" for name, has_held in outcome.sometimes.items()]
    lines += [f"  {note}" for note in outcome.notes]
    lines += [f"  warning: {warning}" for warning in outcome.warnings]
    if outcome.not_mended:
        lines.append(f"  not undone, because the cluster did not respond: {'; '.join(outcome.not_mended)}")
    lines += [f"  {outage}" for outage in outcome.outages]
    failure = outcome.failure
    if failure is not None:
        place = f" at {outcome.file}:{failure.line}:{failure.column}" if failure.line else ""
        lines += [
            f"  violated  {failure.promise}",
            f"  at        {text_of(failure.t_ns)}, {failure.step}{place}",
        ]
        first, *rest = failure.reason.splitlines() or [""]
        lines += [f"  reason    {first}", *(f"            {line}" for line in rest)]
        lines.append("  events before the failure")
        lines += [f"  {event_line(event)}" for event in failure.before]
        lines.append(f"  replay    {replay_command(outcome)}")
    return "\n".join(printable(line) for line in lines)
