"""Measures the rounds of a stack with copies: what they cost with ten times the data, and whether they wear a pool out.

Source and target share one engine, and rounds follow each other without a pause. Requires `.ci/engines run`.
"""

import os
import random
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.runtime import DockerRuntime

from . import Options, UsageError, cpu_s_of, number, sample, talk

POOL = "shop"
MIB, PAGE = 1 << 20, 16 << 10
FILES_PER_MIB, CHANGED_PAGES, SHORT_ROUNDS, REST_S = 100, 20, 100, 10
CLEANER_ROUNDS = 50


class Pair:
    """Two pools. The source has a database file of this size, and many small files."""

    def __init__(self, url: str, folder: Path, name: str, mib: int) -> None:
        homes, self._volume = (f"{name}-source", f"{name}-target"), f"{POOL}_{name}"
        self._runtimes: list[Any] = [DockerRuntime(url, home, folder / home) for home in homes]
        self._source, self._target = (runtime.pools for runtime in self._runtimes)
        self._mib, self._round, self._random = mib, 0, random.Random(1)
        for pools in (self._source, self._target):
            pools.write_note(POOL, b"")
            pools.reserve(POOL, mib)
        self._source.activate(POOL, 1, "")
        self._source.move_in(POOL, self._volume, may_be_new=True)
        with EngineApi(url).client() as client:
            self._data = Path(client.inspect_volume(self._volume)["Options"]["device"])
            self._programs = [client.inspect_container(f"raftyard-pools-{home}")["State"]["Pid"] for home in homes]
        with (self._data / "database").open("wb") as database:
            for part in range(mib):
                database.write(self._random.randbytes(MIB))
                (self._data / str(part)).mkdir()
                for file in range(FILES_PER_MIB):
                    (self._data / f"{part}/{file}").write_bytes(b"x" * 1000)
        self._copy()

    def measure_rounds(self, rounds: int, pages: int) -> dict[str, float]:
        """Overwrite so many random pages before each round. CPU time is for both ends together."""
        durations_s, sent, began_cpu_s = [], 0, self._cpu_s()
        for _ in range(rounds):
            with (self._data / "database").open("r+b") as database:
                for _ in range(pages):
                    os.pwrite(database.fileno(), b"y" * PAGE, self._random.randrange(self._mib * MIB // PAGE) * PAGE)
            began_s = time.monotonic()
            sent += self._copy()
            durations_s.append(time.monotonic() - began_s)
            if self._round % CLEANER_ROUNDS == 0:
                self._wait_for_cleaners()
        return {
            "cpu_ms": round((self._cpu_s() - began_cpu_s) * 1000 / rounds, 1),
            "duration_ms": round(median(durations_s) * 1000, 1),
            "sent_bytes": sent // rounds,
            "source_used_mib": self._source.open(POOL).used_mib,
            "target_used_mib": self._target.open(POOL).used_mib,
            "files_mib": sum(file.stat().st_size for file in self._data.parents[6].glob("*/*/pool.img")) // MIB,
        }

    def measure_rest_cpu_ms(self) -> float:
        """Return what both ends use between two real rounds."""
        began_cpu_s = self._cpu_s()
        time.sleep(REST_S)
        return round((self._cpu_s() - began_cpu_s) * 1000, 1)

    def close(self) -> None:
        self._runtimes[0].volumes.remove(self._volume)
        self._source.deactivate(POOL, ".unused", "")
        for pools in (self._source, self._target):
            pools.release(POOL)

    def _copy(self) -> int:
        base, name, sent = str(self._round or ""), str(self._round + 1), 0
        self._round += 1
        self._target.open(POOL)
        self._target.reserve(POOL, self._source.open(POOL).used_mib)
        self._source.take_snapshot(POOL, name)
        sender, writer = self._source.send(POOL, name, base), self._target.receive(POOL, name)
        with closing(sender), closing(writer):
            while data := sender.frame(600)[1]:
                writer.write(data)
                sent += len(data)
            writer.write(b"")
            writer.frame(600)
        for pools in (self._source, self._target) if base else ():
            pools.delete_snapshots(POOL, (base,))
        return sent

    def _wait_for_cleaners(self) -> None:
        """btrfs frees deleted snapshots every 30 s. That is after three real rounds, but after hundreds of these."""
        for command in ("filesystem", "subvolume"):
            for mount in self._data.parents[6].glob("*/*/mount"):
                subprocess.run(["btrfs", command, "sync", mount], check=True, stdout=subprocess.DEVNULL)

    def _cpu_s(self) -> float:
        """Count this process, and the programs with their children, but neither Docker nor the kernel's threads."""
        stats = [Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split() for pid in self._programs]
        children_s = sum(int(fields[13]) + int(fields[14]) for fields in stats) / os.sysconf("SC_CLK_TCK")
        return time.process_time() + sum(map(cpu_s_of, self._programs)) + children_s


@contextmanager
def open_pair(name: str, mib: int) -> Iterator[Pair]:
    url = os.environ["RAFTYARD_TEST_DOCKER"]
    with TemporaryDirectory() as folder, closing(Pair(url, Path(folder), name, mib)) as pair:
        yield pair


def compare_rounds(pair: Pair, base: Pair) -> dict[str, Any]:
    """Return ratios. The pairs take turns, so that other load on the machine affects both."""
    turns = [[one.measure_rounds(SHORT_ROUNDS // 10, CHANGED_PAGES) for one in (pair, base)] for _ in range(10)]
    return {key: sample(one[key] / other[key] for one, other in turns) for key in ("cpu_ms", "duration_ms")}


def run(options: Options) -> dict[str, Any]:
    """`--mib 100 --rounds 5000`: the smaller amount of data, and the rounds with it, which are reported in tenths."""
    mib, rounds = number(options, "mib", 100), number(options, "rounds", 5000)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("pools need an engine: .ci/engines run .venv/bin/python -m benchmarks pools")
    report: dict[str, Any] = {"mib": mib, "rounds": rounds, "tenths": []}
    for name, size_mib in (("small", mib), ("large", 10 * mib)):
        with open_pair(name, size_mib) as pair:
            report[name] = {
                "idle": pair.measure_rounds(SHORT_ROUNDS, 0),
                "busy": pair.measure_rounds(SHORT_ROUNDS, CHANGED_PAGES),
                "rest_cpu_ms": pair.measure_rest_cpu_ms(),
            }
        talk(f"pools: {size_mib} MiB: {report[name]}")
    with open_pair("worn", mib) as pair:
        for tenth in range(10):
            report["tenths"].append(pair.measure_rounds(max(1, rounds // 10), CHANGED_PAGES))
            talk(f"pools: tenth {tenth + 1}: {report['tenths'][-1]}")
        with open_pair("new", mib) as new:
            report["worn_of_new"] = compare_rounds(pair, new)
    return report
