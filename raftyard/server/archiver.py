"""Archiver: copies the state of all clusters and the settings of this server into a restic repository."""

import json
import socket
import time
from contextlib import suppress
from threading import Lock, Thread
from typing import Any

import msgspec
from msgspec.structs import replace

from raftyard.actors.errors import RaftyardError
from raftyard.actors.frontdoor.clusters.backups import Archive
from raftyard.actors.messages import ARCHIVER, ORCHESTRATOR, NodeAnswer, cluster_actor
from raftyard.actors.requests import CopyState, ListClusters
from raftyard.actors.runtimes.interface import BackupTask, EngineAway, EngineConflict, EngineRefused, Runtime
from raftyard.actors.runtimes.restic.repository import NoRepository
from raftyard.actors.runtimes.restic.ssh import new_key
from raftyard.actors.state.values.cluster_backups import NAME
from raftyard.actors.state.values.commands import RULES, RecordClusterBackup
from raftyard.actors.state.values.volume_backups import Snapshot, SshKey
from raftyard.actors.system import Actor, Live, NoSuchActor, SystemClosed
from raftyard.build import build_version

from .archive import ClusterArchive, copy_states, portable_settings
from .settings import Settings

ANSWER_S = 60.0
LOCKED_TRIES, LOCKED_AGAIN_S = 12, 15.0
"""How often, and at what interval, a locked repository is tried again. It is locked while old backups of a volume are
deleted."""


class Archiver(Actor):
    """Makes backups of the cluster. Each backup reads the clusters like a client, in a thread that does not delay the
    server's exit. restic runs in the same way as for the volumes of `runtime`, so that cluster and volume backups can
    share a repository."""

    def __init__(self, system: Live, settings: Settings, runtime: Runtime) -> None:
        super().__init__()
        self._live = system
        self._settings = settings
        self._runtime = runtime
        self._turn = Lock()

    def on_receive(self, message: Any) -> None:
        if isinstance(message, Archive):
            Thread(target=self._answer, args=(message,), name="raftyard-backup", daemon=True).start()

    def _answer(self, request: Archive) -> None:
        with self._turn, suppress(SystemClosed):
            result = self._attempt(request)
            self._live.send(request.reply_to, NodeAnswer(ref=request.ref, node=ARCHIVER, value=result))

    def _attempt(self, request: Archive) -> RecordClusterBackup | None:
        """Make a backup, and return the answer that `Archive` describes."""
        result = request.attempt
        if result.settings.is_sftp and request.ssh_key is None:
            result = replace(result, ssh_key=new_key())
        try:
            return replace(result, snapshot=self._store(request, request.ssh_key or result.ssh_key))
        except NoRepository as error:
            return None if result.is_new else replace(result, problem=str(error))
        except (RaftyardError, NoSuchActor, EngineAway, EngineConflict, EngineRefused, OSError) as error:
            return replace(result, problem=str(error))

    def _store(self, request: Archive, key: SshKey | None) -> Snapshot:
        task = BackupTask(
            kind="store",
            volume=NAME,
            name=NAME,
            node=socket.gethostname(),
            settings=request.attempt.settings,
            is_first=request.may_create,
            ssh_key=key,
            text=json.dumps(msgspec.to_builtins(self._collect(request, key))),
            history=request.history,
        )
        for _ in range(LOCKED_TRIES):
            with suppress(EngineConflict):
                return self._run(task)
            time.sleep(LOCKED_AGAIN_S)
        return self._run(task)

    def _run(self, task: BackupTask) -> Snapshot:
        stored = self._runtime.volumes.back_up(task)
        if not stored:
            raise EngineRefused("the repository does not list the new backup")
        return stored[0]

    def _collect(self, request: Archive, key: SshKey | None) -> ClusterArchive:
        def read_part(cluster: str, version: int, offset: int) -> Any:
            return self._live.ask(cluster_actor(cluster), CopyState(version=version, offset=offset), ANSWER_S)

        settings = self._settings
        root = self._settings.certificates_root
        return ClusterArchive(
            raftyard=build_version(),
            rules=RULES,
            states=tuple(copy_states(self._live.ask(ORCHESTRATOR, ListClusters(), ANSWER_S), read_part)),
            backups=request.attempt.settings,
            ssh_key=key,
            local_images=request.local_images,
            port=settings.port,
            settings=portable_settings(settings),
            certificates_root="" if root is None else root.read_text(encoding="utf-8", errors="replace"),
            has_key_file=settings.key_file is not None,
        )
