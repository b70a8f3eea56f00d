"""Locks a data directory for a program that has passed its path to `start_orchestrator`."""

from ..errors import Conflict
from ..storage.base import StorageBroken
from ..storage.folder import DataFolder
from ..system import Actor


class DataLock(Actor):
    """Holds the lock of a data directory. It starts before the actors that write there, so it stops after them. Raises
    Conflict if the directory cannot be locked."""

    def __init__(self, folder: DataFolder) -> None:
        self._folder = folder
        try:
            folder.lock()
        except StorageBroken as error:
            raise Conflict(error.reason, hint="pass another directory as `data`") from None

    def on_stop(self) -> None:
        self._folder.unlock()
