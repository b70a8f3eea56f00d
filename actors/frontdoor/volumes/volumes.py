"""The volumes of a cluster: where their data is, what copies exist, and which one replicas use."""

from typing import Any

from msgspec.structs import replace

from ...errors import Conflict, NotFound
from ...leader.answers.volumes import BACKUPS, VOLUME, VOLUMES
from ...problems.dangers.volume_choices import list_choice_dangers
from ...requests import (
    BackUpVolume,
    CancelVolumeMove,
    DescribeVolume,
    DescribeVolumeBackups,
    DescribeVolumeChoice,
    DescribeVolumes,
    MoveVolume,
    RemoveVolume,
    RestoreVolume,
    UseVolume,
)
from ...responses import Done, VolumeBackups, VolumeChoice, VolumeList, VolumeSummary, VolumeUsed
from ...state.values import commands
from ...state.values.volume_backups import CUT_ADVICE, describe_cut
from ...system import Promise
from ...units import NS_PER_MS
from ..base.addresses import resolve
from ..base.command_sender import CHANGE_S
from ..base.part import Part, PartContext, handles
from ..replicas.details import ReplicaDetails


class Volumes(Part):
    """Handles requests about volumes. The replicated facts come from the leader, and the sizes from the engines of all
    hosts."""

    def __init__(self, shared: PartContext, replicas: ReplicaDetails) -> None:
        super().__init__(shared)
        self._replicas = replicas

    @handles(DescribeVolumes)
    def list(self, question: DescribeVolumes) -> Promise[VolumeList]:
        asked = VOLUMES(offset=question.offset, limit=question.limit)
        listed = self._questions.ask_leader(asked)
        return listed.then(self._measured) if question.sizes else listed

    @handles(DescribeVolume)
    def describe(self, question: DescribeVolume) -> Promise[VolumeSummary]:
        asked, missing = VOLUME(question.volume), _unknown_volume(question.volume)

        def measure(volume: VolumeSummary) -> Any:
            # Clients follow a move by asking all the time, and engines look at every file to measure their volumes.
            if volume["move"] and volume["move"]["state"] != "failed":
                return volume
            return self._measured({"results": [volume]}).then(lambda _: volume)

        return self._questions.ask_leader(asked, missing).then(measure)

    @handles(DescribeVolumeChoice)
    def describe_choice(self, question: DescribeVolumeChoice) -> Promise[VolumeChoice]:
        name, node = question.volume, resolve(self._directory, question.node)
        asked = self._questions.ask_leader(VOLUME(name), _unknown_volume(name))
        return asked.then(lambda volume: {"name": name, "node": node, "dangers": list_choice_dangers(volume, node)})

    @handles(UseVolume)
    def use(self, request: UseVolume) -> Promise[VolumeUsed]:
        node = resolve(self._directory, request.node)
        command = commands.UseVolume(name=request.volume, node=node, accepts_loss=request.accept_loss)
        self._sender.check_host(command)

        def send(volume: VolumeSummary | None) -> Promise:
            dangers = [] if volume is None else list_choice_dangers(volume, node)
            return self._changed(command, request).then(lambda done: done | ({"dangers": dangers} if dangers else {}))

        return self._questions.ask_any_leader(VOLUME(request.volume), CHANGE_S).then(send)

    @handles(MoveVolume)
    def move(self, request: MoveVolume) -> Promise[VolumeSummary]:
        command = commands.MoveVolume(name=request.volume, node=resolve(self._directory, request.node))
        changed = self._sender.change(command, request.by)
        return changed.then(lambda _: self.describe(DescribeVolume(volume=request.volume)))

    @handles(CancelVolumeMove)
    def cancel_move(self, request: CancelVolumeMove) -> Promise[VolumeSummary]:
        command = commands.EndVolumeMove(volume=request.volume)
        changed = self._sender.change(command, request.by)
        return changed.then(lambda _: self.describe(DescribeVolume(volume=request.volume)))

    @handles(RemoveVolume)
    def remove(self, request: RemoveVolume) -> Promise[Done]:
        """Remove a copy of a volume. It is first removed from the log, so that no replica starts with it, and then from
        its engine."""
        node = resolve(self._directory, request.node)
        command = commands.ForgetVolume(name=request.volume, node=node, accepts_loss=request.accept_loss)
        return self._sender.change(command, request.by).then(lambda _: self._removed(node, request.volume))

    @handles(DescribeVolumeBackups)
    def backups(self, question: DescribeVolumeBackups) -> Promise[VolumeBackups]:
        hint = "add x-raftyard: {backup: ...} to the volume in the Compose file"
        missing = NotFound(f"{question.volume} has no backups", hint=hint)
        return self._questions.ask_leader(BACKUPS(question.volume), missing)

    @handles(BackUpVolume)
    def back_up(self, request: BackUpVolume) -> Promise[Done]:
        now_ms = self._door.context.wall_ns() // NS_PER_MS
        command = commands.StartBackupJob(volume=request.volume, kind="backup", handled_ms=now_ms)
        return self._changed(command, request)

    @handles(RestoreVolume)
    def restore(self, request: RestoreVolume) -> Promise[Done]:
        node = "" if request.node is None else resolve(self._directory, request.node)
        command = commands.RestoreVolume(
            volume=request.volume, snapshot=request.snapshot, node=node, accepts_loss=request.accept_loss
        )
        self._sender.check_host(command)

        def send_choice(backups: VolumeBackups | None) -> Promise[Done]:
            if backups is None:
                return self._changed(command, request)
            chosen = request.snapshot or backups.get("to_restore", "")
            if not request.accept_loss:
                _refuse_damaged(backups, chosen)
            return self._changed(replace(command, snapshot=chosen), request)

        return self._questions.ask_any_leader(BACKUPS(request.volume), CHANGE_S).then(send_choice)

    def _changed(self, command: commands.Command, request: UseVolume | BackUpVolume | RestoreVolume) -> Promise:
        changed = self._sender.change(command, request.by)
        return changed.then(lambda done: {"status": "ok", "name": request.volume} | done)

    def _removed(self, node: str, volume: str) -> Promise:
        def done(problem: str) -> dict[str, str]:
            if problem:
                why = f"the volume {volume} still exists on {node}: {problem}"
                raise Conflict(why, hint="remove what uses it, and try again")
            return {"status": "ok", "name": volume}

        return self._replicas.remove_volume(node, volume).then(done)

    def _measured(self, shown: Any) -> Promise:
        """The volumes with what only the engines know of each copy."""

        def read(engines: list[dict[str, Any]]) -> Any:
            for volume in shown["results"]:
                for copy in volume["copies"]:
                    copy |= _measurements(volume["name"], copy["nodes"], engines)
            return shown

        return self._replicas.volumes().then(read)


def _unknown_volume(name: str) -> NotFound:
    return NotFound(f"there is no volume {name}", hint="list them with `raftyard volume list`")


def _measurements(name: str, nodes: list[str], engines: list[dict[str, Any]]) -> dict[str, Any]:
    matching = [
        volume
        for engine in engines
        if not set(nodes).isdisjoint(engine["nodes"])
        for volume in engine["volumes"]
        if volume["name"] == name
    ]
    return {key: value for key, value in matching[0].items() if key != "name"} if matching else {}


def _refuse_damaged(backups: VolumeBackups, id: str) -> None:
    """Raise Conflict if a backup is known to be damaged. Its engine refuses one that was damaged after the last
    listing."""
    found = [backup for backup in backups["results"] if backup["id"].startswith(id)]
    if len(found) == 1 and found[0].get("is_damaged"):
        raise Conflict(describe_cut(found[0]["id"]), hint=CUT_ADVICE)
