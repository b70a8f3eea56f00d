"""Two engines in one system, and jobs that copy volumes from the first to the second."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from raftyard.actors.messages import VolumeJob, VolumeJobStatus
from raftyard.actors.replicas.engine.engine import Engine, ReplicaStates, RunReplicas
from raftyard.actors.runtimes.interface import CopyProgram, DesiredReplica, Kind, ReplicaKey, Runtime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.system import Live, Probe, System


class VolumePair:
    """The engine of node_0 is `source`, and that of node_1 `target`."""

    def __init__(self, system: System, kind: Kind, source: Runtime, target: Runtime) -> None:
        self._system = system
        self._agent = Probe(system, "agent")
        self._version = 0
        system.spawn(Engine, "source", kind, source)
        self._kind = kind
        system.spawn(Engine, f"engine/{kind}", kind, target)

    def want(self, *jobs: VolumeJob) -> None:
        self._version += 1
        told = RunReplicas(agent="agent", cluster="0", node="node_0", version=self._version, wanted=(), jobs=jobs)
        self._system.send("source", told)

    def use(self, volume: str) -> None:
        """A replica of node_1 mounts the volume."""
        mount = Mount(type="volume", source=volume, target="/data", exact_name=True)
        one = DesiredReplica(
            key=ReplicaKey("home", "0", 1),
            kind=self._kind,
            node="node_1",
            service="db",
            slot=1,
            version=1,
            spec=ServiceSpec(command=("sleep", "1000"), volumes=(mount,)),
            image="",
            digest="a",
        )
        told = RunReplicas(agent="nobody", cluster="0", node="node_1", version=1, wanted=(one,))
        self._system.send(f"engine/{self._kind}", told)

    def end_receivers(self) -> None:
        """As if the target had restarted."""
        for name in self._system.names():
            if name.startswith("volume-receiver/"):
                self._system.stop(name)

    def copy(
        self, volume: str, round: int = 1, job: int = 5, runtime: str = "", first_round: int = 1, within_s: float = 60
    ) -> VolumeJobStatus:
        """Request a round, and return its result."""
        work = VolumeJob(id=job, kind="copy", volume=volume, round=round, to_node="node_1", runtime=runtime)
        self.want(msgspec.structs.replace(work, first_round=first_round))

        def ended() -> list[VolumeJobStatus]:
            said = [message for message in self._agent.received if isinstance(message, ReplicaStates)]
            known = said[-1].jobs if said and said[-1].version == self._version else ()
            return [one for one in known if one.has_ended and (one.id, one.round) == (job, round)]

        assert self._agent.wait_for(lambda: bool(ended()), within_s)
        return ended()[0]


def copy_round(reader: CopyProgram, writer: CopyProgram) -> None:
    """Connect the two programs of a copy directly, for one round."""
    reader.write(b"r")
    while (frame := reader.frame(30)) and frame[0] != b".":
        if frame[0] == b"d":
            writer.write(frame[1])
    assert writer.frame(30) == (b".", b"")


def folders_in(folder: Path) -> tuple[Path, Path]:
    return folder / "source" / "volumes", folder / "target" / "volumes"


@contextmanager
def pair_of(folders: tuple[Path, Path]) -> Iterator[VolumePair]:
    """Engines with these volumes, of which the first has shop_data."""
    source, target = (ProcessRuntime(folder.parent, "home") for folder in folders)
    (folders[0] / "shop_data").mkdir()
    with Live() as system:
        yield VolumePair(system, "process", source, target)
