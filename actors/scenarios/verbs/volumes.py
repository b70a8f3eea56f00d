"""Verbs for volumes: back them up, restore them, and choose one of their copies."""

from typing import Any

from ...errors import Conflict
from ...requests import BackUpVolume, DescribeVolumeBackups, DescribeVolumeChoice, RestoreVolume, UseVolume
from ...rollouts.changes import ONCE
from ...system import Event
from ..quantities import ns_of
from ..stage import ANSWER_S, Stage, StepFailed
from .changes import StepChange


class VolumeVerbs(Stage):
    """Volumes have the names that `raftyard volume ls` shows, such as `shop_data`."""

    def backup(self, volumes: str | list[str], *, within: str | float | None = None) -> None:
        """Back up volumes now. With `within`, wait until each backup is complete, or raise StepFailed."""
        for volume in [volumes] if isinstance(volumes, str) else volumes:
            self._run_job("backup", BackUpVolume(volume=volume), within)

    def restore_volume(
        self, volume: str, *, on: str | None = None, accept_loss: bool = False, within: str | float | None = None
    ) -> None:
        """Replace the data of a volume by its newest backup, where the data is or `on` another node. With `within`,
        wait until that is done, or raise StepFailed. With `accept_loss`, the present data is not backed up first."""
        node = None if on is None else self.node_of(on, "restore: the data goes to")
        self._run_job("restore", RestoreVolume(volume=volume, node=node, accept_loss=accept_loss), within)

    def use_volume(self, volume: str, node: str, *, accept_loss: bool = False) -> None:
        """Continue with a node's copy of a volume. If that copy is not the newest, or the node has none, this raises
        StepFailed unless `accept_loss` is set."""
        node, what = self.node_of(node, "use_volume: the data is on"), f"use_volume {volume}"
        if not accept_loss and (dangers := self.ask(DescribeVolumeChoice(volume=volume, node=node), what)["dangers"]):
            refusal = Conflict(" ".join([danger["sentence"] for danger in dangers]))
            raise StepFailed(f"{what}: {refusal} To continue with that, add `accept_loss: true`.") from refusal
        change = StepChange(self, "use_volume", None)
        change.ask(UseVolume(volume=volume, node=node, accept_loss=accept_loss), volume, ONCE)
        change.leave_replicas_open()

    def _run_job(self, verb: str, request: BackUpVolume | RestoreVolume, within: str | float | None) -> None:
        is_backup = isinstance(request, BackUpVolume)
        kinds = ("volume-backup", "volume-backup-failed") if is_backup else ("volume-restored", "volume-restore-failed")
        change, what = StepChange(self, verb, within), f"{verb} {request.volume}"
        first = len(self.events)

        def find_result() -> Event | None:
            results = (event for event in self.events[first:] if event.kind in kinds)
            return next((event for event in results if event.data["volume"] == request.volume), None)

        change.ask(request, request.volume, ONCE)
        if within is None:
            change.leave_open(lambda: None if find_result() else f"{what} is not done")
            return
        self.pass_until(self.now_ns + ns_of(change.left_s), lambda: find_result() is not None)
        if (result := find_result()) is None:
            # A failure that is repeated has no event.
            shown: Any = self.look_up(DescribeVolumeBackups(volume=request.volume), self.now_ns + ns_of(ANSWER_S)) or {}
            problem = shown.get("problem" if is_backup else "restore_problem")
            raise StepFailed(f"{what}: not done within {ns_of(within) / 1e9:g} s" + (f": {problem}" if problem else ""))
        if reason := result.data.get("reason"):
            raise StepFailed(f"{what}: {reason}")
