"""What the campaign of backups promises. Everything is judged by the server's answers, and by plain restic."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from backed_up_shop import COUNTERS, RESTING, BackedUpShop, Files
from backup_histories import CLUSTER, DATABASE
from restic_case import restic
from sqlite_services import FILE
from sqlite_writer import ACKNOWLEDGED, FAULT, find_fault, read_acknowledged
from waiting import attempts, until

LASTING = ("volume-restored", "restore-failed", "no-cluster-backup")
"""The problems that say what has happened for a fixed time, or whose cause is in the settings."""


class BackupPromises:
    """Remembers which backups were reported as successful, and which of them a loss may have damaged."""

    def __init__(self, shop: BackedUpShop) -> None:
        self._shop = shop
        self._reported: dict[str, set[str]] = {name: set() for name in (*shop.volumes, CLUSTER)}
        """The IDs of the successful backups, by volume."""
        self._deleted: set[str] = set()
        """The backups that the test has deleted. The server lists them until it reads the repository again."""
        self._before_loss: dict[Path, set[str]] = {}
        """For each repository that has lost a file, its backups at that time."""
        self._acknowledged: set[str] = set()
        """The transfers that every new backup of the database must have."""
        self._expected: dict[str, set[str]] = {}
        """The same for each earlier snapshot."""

    def note_acknowledged(self, transfers: set[str]) -> None:
        """Expect these transfers in all later backups. No backup may be under way."""
        for file in self._shop.list_snapshot_files():
            self._expected.setdefault(file.name[:8], self._acknowledged)
        self._acknowledged = transfers

    def note_restore(self, name: str, id: str) -> None:
        """Allow later backups to lack what this one may lack."""
        if name == DATABASE:
            self._acknowledged = self._acknowledged & self._list_expected(id)

    def _list_expected(self, id: str) -> set[str]:
        return self._expected.get(id, self._acknowledged)

    def note_backups(self, name: str, backups: list[dict]) -> None:
        self._reported[name] |= {backup["id"] for backup in backups} - self._deleted

    def note_unconfirmed_backups(self) -> None:
        """Include the backups of the cluster whose answer a killed server has not sent. A loss damages them, too."""
        if not self._reported[CLUSTER]:
            return
        repository = self._shop.repository_of(CLUSTER)
        listed = json.loads(restic(repository, "snapshots", "--no-lock", "--json", f"--host={CLUSTER}"))
        unconfirmed = {snapshot["short_id"] for snapshot in listed} - self._reported[CLUSTER]
        self._reported[CLUSTER] |= unconfirmed
        if repository in self._before_loss:
            self._before_loss[repository] |= unconfirmed

    def note_deletion(self, ids: list[str]) -> None:
        self._deleted.update(ids)
        self._reported = {name: reported - self._deleted for name, reported in self._reported.items()}

    def note_loss(self, repository: Path) -> None:
        self._before_loss[repository] = self._list_ids(repository)

    def _list_names(self, repository: Path) -> list[str]:
        return [name for name, ids in self._reported.items() if ids and self._shop.repository_of(name) == repository]

    def _list_ids(self, repository: Path) -> set[str]:
        return {id for name in self._list_names(repository) for id in self._reported[name]}

    def _has_unseen_loss(self, repository: Path) -> bool:
        """Whether no backup has succeeded since a loss, so that the server cannot be expected to know of it."""
        return self._before_loss.get(repository) == self._list_ids(repository)

    def check_successes(self) -> dict[Path, list[str]]:
        """Every backup that reported success can be restored, or the status says, once, that its repository has lost
        data. A paused one shows a single moment. Returns the damaged backups by repository."""
        damaged: dict[Path, list[str]] = {}
        warnings = [one for one in self._shop.list_problems() if one["kind"] == "repository-lost-data"]
        for repository in self._shop.repositories:
            if self._has_unseen_loss(repository):
                continue
            names = self._list_names(repository)
            damaged[repository] = [id for name in names for id in self._list_damaged(name)]
            words = _describe_owners(names)
            about_it = [one["sentence"] for one in warnings if one["about"] == str(repository)]
            assert repository in self._before_loss or not about_it, f"a false alarm: {about_it}"
            if damaged[repository]:
                assert len(about_it) == 1, f"{damaged[repository]} cannot be restored, and the status says {about_it}"
                assert all(word in about_it[0] for word in words), f"{about_it} does not name all of {words}"
        return damaged

    def _list_damaged(self, name: str) -> list[str]:
        repository, damaged = self._shop.repository_of(name), []
        stored = {file.name[:8] for file in repository.glob("snapshots/*")}
        self._check_kept(name, stored)
        for id in sorted(stored & self._reported[name]):
            files = self._shop.download(name, id)
            if files is None:
                assert id in self._before_loss.get(repository, ()), f"{id} of {name} could never be restored"
                damaged.append(id)
            else:
                self._check_files(name, id, files)
                if name == DATABASE:
                    lost = self._list_expected(id) - read_acknowledged(files[ACKNOWLEDGED].decode())
                    assert not lost, f"{id} of {name} lacks {len(lost)} transfers from before the backup"
        return damaged

    def _check_kept(self, name: str, stored: set[str]) -> None:
        """Only `keep` deletes backups, and nothing else counts for it."""
        last = 0 if name == CLUSTER else self._shop.volumes[name].keep_last
        ids = self._reported[name]
        expected = min(last, len(ids)) if last else len(ids)
        assert len(ids & stored) >= expected, f"{name} has only {ids & stored} of {[*ids]}"

    def _check_files(self, name: str, id: str, files: Files) -> None:
        if name == CLUSTER:
            assert json.loads(files.get("cluster.json", "{}")).get("states"), f"{id} of {name} has {[*files]}"
            return
        if name == DATABASE:
            assert FILE in files, f"{id} of {name} has no database: {sorted(files)}"
            fault = _check_database(files)
            assert not fault, f"{id} of {name} is damaged: {fault}"
            return
        counters = [files.get(str(number), b"") for number in range(COUNTERS)]
        assert files.get("resting") == RESTING and all(counters), f"{id} of {name} is incomplete: {sorted(files)}"
        if self._shop.volumes[name].pause:
            values = [*map(int, counters)]
            is_one_moment = values == sorted(values, reverse=True) and values[0] - values[-1] <= 1
            assert is_one_moment, f"{id} of {name} shows several moments: {values}"

    def check_latest(self) -> None:
        """Plain restic finds a complete backup as `latest` whenever a finished one exists, unless a loss has damaged
        it. This needs no server."""
        for repository in self._shop.repositories:
            for name in self._list_names(repository):
                if self._reported[name] <= self._before_loss.get(repository, set()):
                    continue
                files = self._shop.download(name, "latest")
                assert files is not None, f"the latest snapshot of {name} cannot be restored"
                self._check_files(name, "the latest snapshot", files)

    def check_writing(self) -> None:
        """No service stays paused."""
        name = next(iter(self._shop.volumes))
        count = self._shop.read_live_file(name, "0")
        until(lambda: self._shop.read_live_file(name, "0") != count)
        if (database := self._shop.history.database) is None:
            return
        earlier = self._shop.list_acknowledged()

        def have_all_written() -> bool:
            self.check_starts()
            return {id.split()[0] for id in self._shop.list_acknowledged() - earlier} == {*database.writers}

        until(have_all_written)

    def check_starts(self) -> None:
        """The writers of the database have found it intact at each start, also after a restore."""
        fault = self._shop.read_live_file(DATABASE, FAULT)
        assert not fault, f"a writer has started with a damaged database: {fault}"

    def check_restored(self, id: str, later: set[str]) -> None:
        """The database is back at this backup, and the `later` transfers are in the backup of the replaced data."""
        live = self._shop.list_acknowledged()
        assert self._list_expected(id) <= live, f"the restore of {id} has lost transfers from before that backup"
        assert later and not later & live, f"the restore of {id} has kept {len(later & live)} later transfers"
        assert not self._list_damaged(DATABASE)
        newer = [self._shop.download(DATABASE, id) for id in self._reported[DATABASE] - self._expected.keys()]
        kept = [read_acknowledged(files[ACKNOWLEDGED].decode()) for files in newer if files is not None]
        assert any(later <= transfers for transfers in kept), "no backup has the replaced data"

    def check_tidiness(self) -> None:
        """No local copy and no unfinished snapshot is left, and no problem outlasts its cause."""
        lasting = LASTING if self._shop.history.has_room else (*LASTING, "backup-without-copy")
        for _ in attempts(60):
            left = self._shop.list_leftovers()
            left += [problem for problem in self._shop.list_problems() if problem["kind"] not in lasting]
            if not left:
                break
        assert not left, f"although things are quiet, there are {left}"
        for repository in self._shop.repositories:
            hosts = [f"--host={name}" for name in self._shop.volumes]
            unfinished = json.loads(restic(repository, "snapshots", "--no-lock", "--json", "--tag=unfinished", *hosts))
            assert not unfinished, f"unfinished snapshots are left: {unfinished}"


def _describe_owners(names: list[str]) -> list[str]:
    """Return the words that a warning about their repository must have. It counts the volumes if there are many."""
    volumes = [name for name in names if name != CLUSTER]
    words = volumes if len(volumes) <= 3 else [f"{len(volumes)} volumes"]
    return [*words, "the cluster"] if CLUSTER in names else words


def _check_database(files: Files) -> str:
    """Open the database in a snapshot, together with its journal, and return its fault."""
    with TemporaryDirectory() as folder:
        for name, content in files.items():
            Path(folder, name).write_bytes(content)
        with closing(sqlite3.connect(Path(folder, FILE), autocommit=True)) as database:
            return find_fault(database, folder)
