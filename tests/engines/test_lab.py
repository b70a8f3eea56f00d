"""The hosts that tests and benchmarks start in namespaces behave like machines."""

import subprocess

import pytest
from waiting import until

from benchmarks._hosts import IMAGE

pytestmark = [pytest.mark.engines, pytest.mark.release("long-host-tests")]

COMMAND = "sleep 86399"


def has_process():
    return subprocess.run(["pgrep", "-fx", COMMAND], check=False).returncode == 0


def test_a_paused_container_ends_with_its_host(new_hosts):
    host = new_hosts[0]
    container = host.docker("run", "--detach", IMAGE, *COMMAND.split())
    until(has_process)
    host.docker("pause", container)
    host.restart()
    until(lambda: not has_process())
