"""The named volumes of a simulated engine outlive replicas, and record what these have written."""

from random import Random

from engine_bench import replica

from raftyard.actors.runtimes.interface import DesiredReplica
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.units import NS_PER_S


class Machine:
    """An engine that carries out requests immediately."""

    def __init__(self) -> None:
        self.engine = SimulatedEngine(Random(1), EngineFaults(call_ms=0))
        self.now_ns = 0

    def do(self, kind, **step):
        pending = self.engine.begin(Step(kind=kind, **step), self.now_ns)
        self.engine.advance(self.now_ns)
        assert pending.error is None
        return pending.value

    def run(self, wanted: DesiredReplica) -> str:
        id = self.do("new", wanted=wanted)
        self.do("start", id=id)
        return id

    def pass_time(self, for_s: float) -> None:
        self.now_ns += round(for_s * NS_PER_S)
        self.engine.advance(self.now_ns)


DATA = Mount(target="/data", source="data")


def test_a_volume_outlives_its_replicas_and_knows_who_has_written_to_it() -> None:
    machine = Machine()
    first = machine.run(replica(1, volumes=(DATA,)))
    machine.pass_time(2)
    machine.do("stop", id=first)
    machine.do("remove", id=first)
    machine.pass_time(1)
    machine.run(replica(2, volumes=(DATA,)))
    machine.run(replica(3, volumes=(Mount(target="/data", source="data", read_only=True),)))
    machine.pass_time(1)
    assert machine.engine.volumes.named.keys() == {"data"}
    written = machine.engine.volumes.named["data"].written_ns
    assert {writer.task: until_ns / NS_PER_S for writer, until_ns in written.items()} == {1: 2, 2: 4}


def test_a_copy_lacks_what_is_written_afterwards() -> None:
    machine = Machine()
    running = machine.run(replica(1, volumes=(DATA,)))
    copy = machine.engine.volumes.named["data"].copy()
    assert copy.contains(machine.engine.volumes.named["data"])
    machine.pass_time(1)
    assert not copy.contains(machine.engine.volumes.named["data"])
    assert machine.engine.volumes.named["data"].contains(copy)
    machine.do("kill", id=running)
    copy = machine.engine.volumes.named["data"].copy()
    machine.pass_time(1)
    assert copy.contains(machine.engine.volumes.named["data"])
