"""Measures how fast volumes move to another host, beside tar through a connection like that between hosts.

Once, the volume has a single file, of which every second MiB is a hole, and once, many small files. A service changes
them all the time. It pauses from the end of its container until the next one starts. Requires `.ci/engines run`.
"""

import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from . import Options, UsageError, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import IMAGE, Host, share_processors, three_hosts
from ._server import until

ROOT = Path(__file__).parents[1]
MIB = 1 << 20
_IN_FOLDER = 1_000
_CHANGE = """
until [ -e /data/ready ]; do sleep 0.1; done
while :; do
    for file in /data/large /data/0/0; do
        [ ! -e $file ] || dd if=/dev/zero of=$file bs=4k count=1 conv=notrunc seek=$((RANDOM % 256)) 2>/dev/null
    done
    sleep 0.1
done
"""


def write_file(folder: Path, mib: int, files: int) -> None:
    """One file with so much data."""
    with (folder / "large").open("wb") as file:
        for part in range(mib):
            file.seek(2 * part * MIB)
            file.write(random.randbytes(MIB))


def write_files(folder: Path, mib: int, files: int) -> None:
    """So many files with as much data in total."""
    data = random.randbytes(mib * MIB // files)
    for name in range(files):
        inner = folder / str(name // _IN_FOLDER)
        inner.mkdir(exist_ok=True)
        (inner / str(name % _IN_FOLDER)).write_bytes(data)


KINDS = {"file": write_file, "files": write_files}


def move(cluster: HostCluster, source: Host, target: Host) -> tuple[float, float]:
    """The duration of the move, and of the pause."""
    since_s = time.time()
    cluster.ask(source, "POST", "volumes/data/move", {"node": f"{target.address}:8001"})
    while told := cluster.ask(source, "GET", "volumes/data")["move"]:
        if told["state"] == "failed":
            raise RuntimeError(told["problem"])
        time.sleep(0.1)
    moved_s = time.time() - since_s
    until(lambda: _when(target, "start", since_s) > 0)
    return moved_s, _when(target, "start", since_s) - _when(source, "die", since_s)


def _when(host: Host, event: str, since_s: float) -> float:
    """When the container of the service has started or ended there. 0: not yet."""
    words = ["--since", f"{since_s:.3f}", "--until", f"{time.time():.3f}", "--format", "{{.TimeNano}}"]
    told = host.docker("events", *words, "--filter", "label=raftyard.service=change", "--filter", f"event={event}")
    return int(told.split()[0]) / 1e9 if told else 0.0


def copy_with_tar(source: Host, target: Host, data: str) -> float:
    """The duration."""
    copy = target.folder / "tar"
    copy.mkdir()
    begin_s = time.monotonic()
    programs = [
        subprocess.Popen(host.inside("env", f"--chdir={ROOT}", sys.executable, "-m", "benchmarks._tar_stream", *words))
        for host, words in (
            (target, ("receive", target.address, str(copy))),
            (source, ("send", target.address, data)),
        )
    ]
    if any(program.wait() for program in programs):
        raise RuntimeError("tar has failed")
    copied_s = time.monotonic() - begin_s
    shutil.rmtree(copy)
    return copied_s


def one_run(kind: str, mib: int, files: int) -> dict[str, float]:
    """Each on the same hosts."""
    with three_hosts() as hosts:
        cluster = HostCluster(hosts)
        spec = {"image": IMAGE, "command": ["sh", "-c", _CHANGE], "stop_signal": "SIGKILL"}
        spec["volumes"] = [{"type": "volume", "source": "data", "target": "/data"}]
        cluster.ask(hosts[0], "PUT", "services/change", spec)
        until(lambda: any(host.running() for host in hosts))
        share_processors(2)  # One container reads the volume, and one writes it.
        source = next(host for host in hosts if host.running())
        target = next(host for host in hosts if host is not source)
        folder = source.docker("volume", "inspect", "--format", "{{.Mountpoint}}", "data")
        KINDS[kind](Path(folder), mib, files)
        subprocess.run(["sync", "--file-system", folder], check=True)
        tar_s = copy_with_tar(source, target, folder)
        Path(folder, "ready").touch()
        moved_s, pause_s = move(cluster, source, target)
        return {"move_s": moved_s, "pause_s": pause_s, "tar_s": tar_s}


def run(options: Options) -> dict[str, Any]:
    """`--runs 1 --mib 10240 --files 1000000`: each kind of volume with so much data."""
    runs, mib, files = number(options, "runs", 1), number(options, "mib", 10_240), number(options, "files", 1_000_000)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks volumes")
    report: dict[str, Any] = {"runs": runs, "mib": mib, "files": files}
    for kind in KINDS:
        taken = []
        for turn in range(runs):
            taken.append(one_run(kind, mib, files))
            told = ", ".join([f"{key} {value:.1f}" for key, value in taken[-1].items()])
            talk(f"volumes: run {turn + 1} of {runs}, {kind}: {told}")
        report |= {f"{kind}_{key}": sample(one[key] for one in taken) for key in taken[0]}
        report[f"{kind}_speed_of_tar"] = sample(one["tar_s"] / one["move_s"] for one in taken)
        report[f"{kind}_pause_of_move"] = sample(one["pause_s"] / one["move_s"] for one in taken)
    return report
