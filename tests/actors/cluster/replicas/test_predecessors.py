"""Nodes of one machine share its engine. If one of them fails, its replicas are still running, and no second database
writes to the same files."""

from collections.abc import Callable
from typing import Any

import pytest
from engine_yard import EngineYard
from msgspec.structs import replace

from raftyard.actors.requests import DescribeService
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.storage.simulated import DiskFaults

pytestmark = pytest.mark.slow


class Database(EngineYard):
    """A database on one of three nodes."""

    def __init__(self, faults: EngineFaults | None = None, **settings: Any) -> None:
        super().__init__(1, faults, **settings)

    def __enter__(self) -> Database:
        super().__enter__()
        self.serve("db", volumes=[{"source": "data", "target": "/data"}])
        self.until_running(1)
        self.settle()
        return self

    def home(self) -> str:
        return next((one.node for one in self.engine.seen() if one.state == "running"), "")

    def until_alone(self, holds: Callable[[], Any]) -> None:
        """Wait, and check that there is always at most one writer."""

        def holds_with_one_writer() -> bool:
            now_ns = self.system.now_ns
            self.engine.advance(now_ns)
            writers = [
                writer for writer, until in self.engine.volumes.named["data"].written_ns.items() if until == now_ns
            ]
            assert len(writers) <= 1, writers
            return bool(holds())

        self.until(holds_with_one_writer, 30)


def test_a_database_continues_on_another_node_once_that_of_the_failed_one_has_ended() -> None:
    with Database(nodes=3, disks=DiskFaults(sync_ms=0.5)) as yard:
        home = yard.home()
        disk = yard.front()._data._storages[home]
        disk.faults = replace(disk.faults, is_full=True)
        yard.change("web")
        yard.until_alone(lambda: yard.state().node(home).status == "down")
        yard.until_alone(lambda: yard.ask(DescribeService(service="db"))["running"] == 1 and yard.home() != home)


def test_a_database_on_a_node_that_is_cut_off_is_not_started_twice() -> None:
    with Database(EngineFaults(ignored_signals=1.0), nodes=3) as yard:
        home = yard.home()
        yard.cut(*yard.around(home))
        waits = "waiting until its predecessor has ended, which writes to the same data"
        yard.until_alone(lambda: waits in yard.ask(DescribeService(service="db")).get("reason", ""))
        yard.until_alone(lambda: yard.home() not in ("", home))
        yard.heal()
        yard.settle()
        assert len(yard.there()) == 1
