"""What the commands that lead into a replica do, wherever it runs."""

import os
import subprocess
import sys
import urllib.request
from collections.abc import Mapping
from pathlib import Path

RAFTYARD = str(Path(sys.executable).with_name("raftyard"))


def printed(environment: Mapping[str, str], *words: str, typed: str = "", program: str | None = None) -> str:
    """Run a command of this version, or of the one in `program`, and return its output."""
    command = [program or RAFTYARD, *words]
    ran = subprocess.run(command, env=environment, input=typed, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


def copies_and_forwards(environment: Mapping[str, str], replica: str, port: int, folder: Path) -> None:
    """A file is copied to a replica that serves its /tmp at this port, fetched from there, and copied back."""
    data = os.urandom(300_000)
    (folder / "sent").write_bytes(data)
    printed(environment, "cp", str(folder / "sent"), f"{replica}:/tmp/")
    with subprocess.Popen([RAFTYARD, "forward", replica, f"0:{port}"], env=environment, stdout=subprocess.PIPE) as way:
        try:
            assert way.stdout is not None
            local = int(way.stdout.readline().split()[0].partition(b":")[2])
            with urllib.request.urlopen(f"http://127.0.0.1:{local}/sent", timeout=60) as answer:
                assert answer.read() == data
        finally:
            way.terminate()
    printed(environment, "cp", f"{replica}:/tmp/sent", str(folder / "returned"))
    assert (folder / "returned").read_bytes() == data
