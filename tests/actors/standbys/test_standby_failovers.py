"""A database with standbys loses hosts, disks and leaders. `DatabaseHosts` checks all acknowledged writes."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from database_hosts import DatabaseHosts

pytestmark = pytest.mark.slow


@pytest.fixture
def hosts() -> Iterator[DatabaseHosts]:
    with DatabaseHosts() as started:
        yield started


def test_a_standby_takes_over_when_the_host_of_the_primary_dies(hosts: DatabaseHosts) -> None:
    first = hosts.protect()
    with hosts.dead_host(first):
        hosts.until_written()
        assert hosts.primary() not in (None, first)
    assert hosts.until_complete() != first
    assert hosts.longest_pause_s < 5
