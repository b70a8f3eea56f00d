"""`raftyard stats --since`: what services used over the last hours."""

from typing import Any

import click
import pytest

from raftyard.cli.output.past_usage import past_usage

HOUR = 12
"""Samples."""


class Server:
    """Answers as after a day in which web used one core in the last hour, and half of one before."""

    def ask(self, _method: str, path: str, hours: int = 0) -> Any:
        if path != "usage":
            return {}
        cpu = [None, *[500.0] * (23 * HOUR - 1), *[1_000.0] * HOUR][-hours * HOUR :]
        samples = {"cpu_milli": cpu, "memory_mib": [2_048.0] * len(cpu)}
        ages_s = [300.0 * i for i in range(len(cpu))][::-1]
        return {"ages_s": ages_s, "services": {"web": samples, "db": samples}}


def lines(*names: str, since: str) -> list[str]:
    return past_usage(Server(), names, since).lines(None)  # type: ignore[arg-type]


def test_each_service_has_its_averages_its_highest_ones_and_a_bar_for_each_hour() -> None:
    head, web, _ = lines(since="24h")

    assert head.split() == "SERVICE CPU HIGHEST CPU OVER TIME MEMORY HIGHEST MEMORY OVER TIME".split()
    assert web.split() == ["web", "52", "%", "100", "%", "▅" * 23 + "█", *["2.0", "GiB"] * 2, "█" * 24]


def test_only_the_requested_time_and_services_are_shown() -> None:
    _, web = lines("web", since="50m")

    assert web.split()[:5] == ["web", "100", "%", "100", "%"]


@pytest.mark.parametrize("since", ["", "soon", "24", "25h", "0m"])
def test_a_time_that_the_server_does_not_remember_is_an_error(since: str) -> None:
    with pytest.raises(click.UsageError, match="expected a time of up to 24h, such as 30m or 24h"):
        lines(since=since)
