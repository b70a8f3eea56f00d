"""What the campaign of backups promises. Everything is judged by the server's answers, and by plain restic."""

from __future__ import annotations

import json
from pathlib import Path

from backed_up_shop import COUNTERS, RESTING, BackedUpShop, Files
from backup_histories import CLUSTER
from restic_case import restic
from waiting import attempts, until

LASTING = ("volume-restored", "restore-failed", "no-cluster-backup")
"""The problems that say what has happened for a fixed time, or whose cause is in the settings."""


class BackupPromises:
    """Remembers which backups were reported as successful, and which of them a loss may have damaged."""

    def __init__(self, shop: BackedUpShop) -> None:
        self._shop = shop
        self._reported: dict[str, set[str]] = {name: set() for name in (*shop.volumes, CLUSTER)}
        """The IDs of the successful backups, by volume."""
        self._before_loss: dict[Path, set[str]] = {}
        """For each repository that has lost a file, its backups at that time."""

    def note_backups(self, name: str, backups: list[dict]) -> None:
        self._reported[name] |= {backup["id"] for backup in backups}

    def note_deletion(self, ids: list[str]) -> None:
        self._reported = {name: reported - {*ids} for name, reported in self._reported.items()}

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
        warnings = [one["sentence"] for one in self._shop.list_problems() if one["kind"] == "repository-lost-data"]
        for repository in self._shop.repositories:
            if self._has_unseen_loss(repository):
                continue
            names = self._list_names(repository)
            damaged[repository] = [id for name in names for id in self._list_damaged(name)]
            words = ["the cluster" if name == CLUSTER else name for name in names]
            about_it = [sentence for sentence in warnings if any(word in sentence for word in words)]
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
        counters = [files.get(str(number), "") for number in range(COUNTERS)]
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
