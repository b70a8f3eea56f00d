"""A cluster that starts from the backup of another one."""

from pathlib import Path
from random import Random
from typing import Any

from checked_yard import CheckedYard
from protected_volumes import Protected

from raftyard.actors import Virtual, requests as r
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.values.cluster_backups import NAME, SCHEDULE
from raftyard.actors.state.values.commands import RULES
from raftyard.actors.state.values.volume_backups import Snapshot
from raftyard.cli.backups.files import write_clusters
from raftyard.cli.backups.gaps import list_gaps
from raftyard.cli.backups.hosts import Replay
from raftyard.cli.backups.whole_cluster import list_permissions, prepare_copies
from raftyard.server.archive import ClusterArchive, copy_states

ACCESS = VolumeBackup(volume=NAME, to="sftp:nas:/srv", password="secret", schedule=SCHEDULE)
SNAPSHOT = Snapshot(id="4d15ca4d", time_ms=1_000)


class Restored(Protected):
    """A new machine with a backup of the cluster that `ask` reaches. It has a stale volume."""

    def __init__(self, ask: Any, repositories: Any, folder: Path, *, is_trial: bool = False) -> None:
        states = copy_states(["0"], lambda _, version, offset: ask(r.CopyState(version=version, offset=offset)))
        archive = ClusterArchive(raftyard="", rules=RULES, states=tuple(states), backups=ACCESS, port=8000)
        system, engine = Virtual(seed=1, raise_crashes=True), SimulatedEngine(Random(1))
        copies = prepare_copies(archive, SNAPSHOT, ACCESS, system.wall_ns // 1_000_000, is_trial=is_trial)
        self.gaps = [gap.what for gap in list_gaps({"0": Replay(copies[0][1]).state}, ())]
        self.permissions = [need.permission.name for need in list_permissions(archive, copies)]
        write_clusters(copies, folder, None, is_https_only=True)
        self.engines, self.has_just_started = {"node_0": engine}, True
        self.repositories = engine.volumes.repositories = repositories
        engine.volumes.named["shop_data"] = SimulatedVolume()
        CheckedYard.__init__(self, system, engines={"container": engine}, home="new", data=folder, checked=False)

    def running(self) -> set[str]:
        return {replica.service for replica in self.engines["node_0"].seen() if replica.state == "running"}
