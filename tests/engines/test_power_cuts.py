"""What a server has written survives the loss of the page cache."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from power_cuts import IS_POSSIBLE, PoweredMachine

pytestmark = [pytest.mark.engines, pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices")]

COMPOSE = """
services:
  db:
    command: [sh, -c, "cd $$RAFTYARD_ROOT/data; echo started >>rows; sync rows .; cp rows $$SEEN; exec sleep 600"]
    environment: {SEEN: %s}
    restart: always
    volumes: [/data]
"""
RELIED_ON = (".token", ".https-only", "0@home", "0/home.json", ".runtimes/id", "**/slot.json", "**/replica.json")


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[PoweredMachine]:
    machine = PoweredMachine(tmp_path)
    machine.power_on()
    yield machine
    machine.power_off()


def test_a_service_continues_with_its_data_after_a_power_cut_that_follows_the_first_start(
    machine: PoweredMachine, tmp_path: Path
) -> None:
    seen, file = tmp_path / "seen", tmp_path / "compose.yaml"
    file.write_text(COMPOSE % seen)
    machine.wait_for(lambda: machine.run("raftyard", "stack", "deploy", str(file), "shop").returncode == 0)
    machine.wait_for(lambda: seen.exists() and seen.read_text())
    assert machine.run("raftyard", "backup", "monday.raftyard").returncode == 0
    files = [next(machine.disk.glob(f"data/{name}")) for name in RELIED_ON] + [machine.disk / "monday.raftyard"]
    written = {file.relative_to(machine.disk): file.read_bytes() for file in files}

    machine.power_off()
    seen.unlink()
    machine.power_on()

    assert {name: (machine.disk / name).read_bytes() for name in written} == written
    machine.wait_for(lambda: seen.exists() and seen.read_text())
    assert seen.read_text().split() == ["started", "started"]
