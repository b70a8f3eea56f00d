"""What the backup jobs of one runtime share, and keep across restarts."""

from hashlib import sha256
from pathlib import Path
from threading import Lock

from ..interface import BackupTask
from .lockers import Lockers


class HostMemory:
    """`folder` is where the runtime stores its own files."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.known_hosts = folder / "backup_known_hosts"
        self.lockers = Lockers(folder / "backup_lockers")
        self.creating = Lock()
        """Held while a repository is created, because doing that twice at once destroys it. Clusters that share a host
        do not take turns with each other."""
        self.unlocking = Lock()
        """Held while locks are examined and removed. Otherwise, a job could remove the lock that another one has just
        been able to take."""

    def locate_trees(self, task: BackupTask) -> Path:
        """Return the file with the known trees of a volume. It also applies to copies of the repository."""
        name = sha256(f"{task.cluster} {task.name}".encode()).hexdigest()[:32]
        return self._folder / "backup_trees" / name
