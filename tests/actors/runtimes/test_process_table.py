"""Processes are told apart although the system reuses their IDs."""

import signal
import subprocess
from pathlib import Path

import msgspec
import pytest

from raftyard.actors.runtimes.process_table import ProcessId

BOOT = Path("/proc/sys/kernel/random/boot_id")


@pytest.mark.skipif(not BOOT.exists(), reason="needs /proc")
def forbidden(pid: int) -> int:
    raise PermissionError


@pytest.mark.parametrize("pidfd_open", ["usual", "missing", "forbidden"])
def test_a_signal_never_reaches_another_process_with_the_same_id(monkeypatch, pidfd_open) -> None:
    if pidfd_open == "missing":
        monkeypatch.delattr("os.pidfd_open", raising=False)
    if pidfd_open == "forbidden":
        monkeypatch.setattr("os.pidfd_open", forbidden, raising=False)
    with subprocess.Popen(["sleep", "1000"]) as other:
        record = f"{other.pid}\n{Path(f'/proc/{other.pid}/stat').read_text()}{BOOT.read_text()}"
        found = ProcessId.read(record)
        assert found is not None
        msgspec.structs.replace(found, started=str(int(found.started) - 1)).send(signal.SIGKILL)
        msgspec.structs.replace(found, boot="before").send(signal.SIGKILL)
        found.send(signal.SIGTERM)
    assert other.returncode == -signal.SIGTERM
