"""A server whose disk an application keeps filling, on a real file system."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from power_cuts import IS_POSSIBLE, PoweredMachine

from raftyard.actors.storage.disk_space import MIB
from raftyard.actors.storage.reserve import LOG_MIB, RESERVE, RESERVE_MIB

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("disks"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
]

FILL = "while :; do head -c 1M /dev/zero >>filled; head -c 1K /dev/zero >>filled || sleep 0.05; done"
CHANGES = """
from raftyard.server.tokens import find_token
import json, urllib.request
url = "http://localhost:8000"
for number in range(%d):
    body = json.dumps({"labels": {"number": str(number)}}).encode()
    headers = {"Authorization": f"Bearer {find_token(url)}", "Content-Type": "application/json"}
    urllib.request.urlopen(urllib.request.Request(f"{url}/clusters/0/nodes/node_0", body, headers, method="PATCH"))
"""


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[PoweredMachine]:
    machine = PoweredMachine(tmp_path)
    machine.power_on()
    yield machine
    machine.power_off()


def test_the_log_continues_on_the_reserve_which_is_restored_afterwards(machine: PoweredMachine, tmp_path: Path) -> None:
    data, log = machine.disk / "data", tmp_path / "log"

    def reserved_mib(name: str) -> int:
        return (data / name).stat().st_blocks * 512 // MIB if (data / name).exists() else 0

    machine.wait_for(lambda: reserved_mib(RESERVE) == RESERVE_MIB and reserved_mib("0/node_0.sqlite-wal") == LOG_MIB)
    machine.run("sh", "-c", f"({FILL}) >/dev/null 2>&1 & echo $! >{tmp_path}/filler")
    machine.wait_for(lambda: "is full" in log.read_text())

    changed = machine.run("python", "-c", CHANGES % 1_000)
    assert changed.returncode == 0, changed.stderr + log.read_text()
    machine.wait_for(lambda: reserved_mib(RESERVE) < RESERVE_MIB)
    assert "storage failed" not in log.read_text()

    machine.run("sh", "-c", "kill $(cat data/lock); flock data/lock true")
    machine.run("sh", "-c", f"NODES=1 raftyard serve --runtime process >>{log} 2>&1 &")
    machine.wait_for(lambda: machine.run("python", "-c", CHANGES % 100).returncode == 0)

    machine.run("sh", "-c", f"kill $(cat {tmp_path}/filler); rm filled")
    machine.wait_for(lambda: reserved_mib(RESERVE) == RESERVE_MIB and reserved_mib("0/node_0.sqlite-wal") == LOG_MIB)
    assert "crashed" not in log.read_text() and "Traceback" not in log.read_text()
