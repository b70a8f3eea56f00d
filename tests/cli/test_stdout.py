"""What a server prints: nothing twice, and it continues when its stdout is full or closed."""

import logging
import subprocess
import sys

import pytest

from raftyard.cli.server.output import WithoutFirstElection


@pytest.mark.slow
def test_a_full_disk_behind_stdout_stops_nothing():
    code = "from raftyard.cli.server.output import print_line; print_line('one'); print_line('two')"
    with open("/dev/full", "w") as full:
        done = subprocess.run([sys.executable, "-c", code], stdout=full, stderr=subprocess.PIPE, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")


def test_the_first_leader_of_cluster_0_is_not_also_logged():
    records = [logging.makeLogRecord(facts) for facts in ({}, *({"leads_cluster": id} for id in ("0.a", "0", "0")))]
    is_logged = WithoutFirstElection().filter
    assert [is_logged(record) for record in records] == [True, True, False, True]
