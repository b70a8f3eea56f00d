"""The repositories of simulated engines. As with restic, a repository is destroyed if it is created twice at once."""

import math
from collections.abc import Callable
from typing import Protocol

from ...state.values.volume_backups import CANCELLED, CUT_ADVICE, Snapshot, describe_cut
from ...units import NS_PER_MS, ns_from_s
from ..interface import BackupTask, EngineRefused
from ..restic import retention
from ..restic.commands import limit_pause
from .steps import Step, Steps
from .volumes import AnonymousVolumes, SimulatedVolume, copy_nested, restore_nested

CREATING_S = 0.3


class VolumeStore(Protocol):
    """The volumes of an engine."""

    named: dict[str, SimulatedVolume]
    anonymous: AnonymousVolumes


class SimulatedRepositories:
    """Backups of volumes. problem: why none of the repositories can be used. epoch_ns: the time of day at which the
    simulation began. takes_s: how long each kind of job takes. stuck_after_s: when a job is reported as stuck."""

    def __init__(self) -> None:
        self.problem = ""
        self.epoch_ns = 0
        self.takes_s: dict[str, float] = {}
        self.stuck_after_s = 60.0
        self.backups: dict[tuple[str, str], dict[Snapshot, SimulatedVolume]] = {}
        """The backups by repository and volume."""
        self.is_intact: dict[str, bool] = {}
        """Whether each existing repository is intact."""
        self._made = 0

    def carry_out(
        self, task: BackupTask, store: VolumeStore, now_ns: Callable[[], int]
    ) -> Steps[tuple[Snapshot, ...] | None]:
        """See `RuntimeVolumes.back_up`."""
        to, volumes = task.settings.to, store.named
        if task.kind == "backup" and task.uses_copy and task.volume in volumes:
            yield from self._wait_paused(task, volumes[task.volume], self.takes_s.get(task.kind, 0), now_ns)
        else:
            yield from self._wait(task, self.takes_s.get(task.kind, 0), now_ns)
        if task.kind == "prepare":
            return None
        if self.problem or self.is_intact.get(to) is False:
            raise EngineRefused(self.problem or "config or key is damaged")
        if task.kind == "backup" and to not in self.is_intact:
            yield from self._wait(task, CREATING_S, now_ns)
            self.is_intact[to] = to not in self.is_intact
        known = self.backups.setdefault((to, _name_of(task)), {})
        if task.kind == "backup":
            if task.volume not in volumes:
                raise EngineRefused("it has no data yet")
            self._add(task, store, now_ns(), is_replaced=False)
            staying = retention.kept_with_releases([*known], task.settings.keep, task.kept_snapshots)
            staying += retention.select_recent([*known], task.settings.keep, (self.epoch_ns + now_ns()) // NS_PER_MS)
            if not (task.release or task.follows_restore):
                for expired in known.keys() - {*staying}:
                    del known[expired]
        elif task.kind in ("find", "restore"):
            backup = next((snapshot for snapshot in known if snapshot.id == task.snapshot), None)
            if backup is None:
                raise EngineRefused(f"the repository has no backup {task.snapshot} of {task.name}")
            if backup.is_cut and not task.accepts_loss:
                task.control.corrected_list = tuple(known)
                raise EngineRefused(f"{describe_cut(backup.id)}; {CUT_ADVICE}")
            if task.kind == "find":
                return None
            found = known[backup]
            present = volumes.setdefault(task.volume, SimulatedVolume())
            if present.written_ns and (backup.is_cut or not task.accepts_loss):
                self._add(task, store, now_ns(), is_replaced=True)
            present.written_ns = dict(found.written_ns)
            present.database = found.database
            restore_nested(task, found, store.anonymous)
        return None if task.kind == "check" else tuple(known)

    def list_backups(self, volume: str) -> list[SimulatedVolume]:
        """List the data of a volume's backups in all repositories."""
        return [data for (_, name), known in self.backups.items() if name == volume for data in known.values()]

    def _add(self, task: BackupTask, store: VolumeStore, now_ns: int, *, is_replaced: bool) -> None:
        data = store.named[task.volume]
        self._made += 1
        data.history = data.history or str(self._made)
        made = Snapshot(
            id=f"{self._made:08x}",
            time_ms=(self.epoch_ns + now_ns) // NS_PER_MS,
            node=task.node,
            size_mib=1,
            is_replaced=is_replaced,
            history=data.history,
            lacks=task.lacks,
            release=task.release,
            follows_restore=task.follows_restore,
        )
        stored = self.backups[task.settings.to, _name_of(task)][made] = data.copy()
        stored.nested = copy_nested(task, store.anonymous)

    def _wait_paused(
        self, task: BackupTask, volume: SimulatedVolume, takes_s: float, now_ns: Callable[[], int]
    ) -> Steps[None]:
        """Let a backup take its time, as much of it as possible with its services paused."""
        pause_s = min(takes_s, limit_pause(task).ends_itself_s or math.inf)
        volume.paused_until_ns = now_ns() + ns_from_s(pause_s)
        task.control.pauses.begun += 1
        try:
            yield from self._wait(task, pause_s, now_ns)
        finally:
            task.control.pauses.ended += 1
        yield from self._wait(task, takes_s - pause_s, now_ns)

    def _wait(self, task: BackupTask, takes_s: float, now_ns: Callable[[], int]) -> Steps[None]:
        """Let a job take its time."""
        began_ns = now_ns()
        while not task.control.is_cancelled and now_ns() < began_ns + ns_from_s(takes_s):
            is_stuck = now_ns() > began_ns + ns_from_s(self.stuck_after_s)
            task.control.stuck = "it has made no progress" if is_stuck else ""
            yield Step(kind="list")
        if task.control.is_cancelled:
            raise EngineRefused(CANCELLED)


def _name_of(task: BackupTask) -> str:
    return task.project_name or task.name
