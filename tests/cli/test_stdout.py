"""What a server prints: it continues when its stdout is full or closed."""

import subprocess
import sys

import pytest


@pytest.mark.slow
def test_a_full_disk_behind_stdout_stops_nothing():
    code = "from raftyard.cli.server.output import print_line; print_line('one'); print_line('two')"
    with open("/dev/full", "w") as full:
        done = subprocess.run([sys.executable, "-c", code], stdout=full, stderr=subprocess.PIPE, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
