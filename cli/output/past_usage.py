"""What services used over the last hours, for `raftyard stats --since`."""

from collections.abc import Sequence

import click

from raftyard.actors.problems.words import format_size
from raftyard.actors.units import NS_PER_S, duration_ns
from raftyard.api.client import Client

from .printing import Answer, Column, Rows, Table

LONGEST_H = 24
_BARS = "▁▂▃▄▅▆▇█"
_WIDTH = 24
"""The number of bars, so that each stands for an hour of a day."""

Samples = Sequence[float | None]
"""None where nothing was measured."""


def past_usage(client: Client, names: Sequence[str], since: str) -> Rows:
    """A row for each measured service, or for each of these."""
    since_ns = duration_ns(since) or 0
    hours = -(-since_ns // (3_600 * NS_PER_S))
    if not 0 < hours <= LONGEST_H:
        raise click.UsageError(f"--since {since}: expected a time of up to {LONGEST_H}h, such as 30m or 24h")
    for name in names:
        client.ask("GET", f"services/{name}")  # A misspelt name is an error.
    found = client.ask("GET", "usage", hours=hours)
    first = sum(1 for age_s in found["ages_s"] if age_s * NS_PER_S > since_ns)
    used = {name: samples for name, samples in found["services"].items() if not names or name in names}
    return Rows(_TABLE, [_row(name, samples, first) for name, samples in used.items()])


def _row(name: str, samples: Answer, first: int) -> Answer:
    return {"name": name, "cpu": samples["cpu_milli"][first:], "memory": samples["memory_mib"][first:]}


def _known(samples: Samples) -> list[float]:
    return [sample for sample in samples if sample is not None]


def _mean(samples: Samples) -> float:
    known = _known(samples)
    return sum(known) / len(known) if known else 0.0


def _cpu(milli: float) -> str:
    return f"{milli / 10:.0f} %"


def _bars(samples: Samples) -> str:
    """Draw samples as a sparkline, with a bar for each part of the period. The largest value gets the full height."""
    width = min(_WIDTH, len(samples))
    parts = [samples[i * len(samples) // width : (i + 1) * len(samples) // width] for i in range(width)]
    most = max((_mean(part) for part in parts), default=0.0)
    return "".join([_bar(_mean(part) / most if most else 0.0) if _known(part) else " " for part in parts])


def _bar(share: float) -> str:
    return _BARS[round(share * (len(_BARS) - 1))]


def _highest(samples: Samples) -> float:
    return max(_known(samples), default=0.0)


_TABLE: Table[Answer] = Table(
    Column("Service", "name"),
    Column("CPU", lambda row: _cpu(_mean(row["cpu"]))),
    Column("Highest", lambda row: _cpu(_highest(row["cpu"]))),
    Column("CPU over time", lambda row: _bars(row["cpu"])),
    Column("Memory", lambda row: format_size(_mean(row["memory"]), "MiB")),
    Column("Highest", lambda row: format_size(_highest(row["memory"]), "MiB")),
    Column("Memory over time", lambda row: _bars(row["memory"])),
)
"""The table of average usage, and of the highest five-minute averages. 100 % is one core."""
