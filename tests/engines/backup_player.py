"""Plays a history of backups on a real server, and checks the promises after each round."""

import os
import time
from concurrent.futures import Future, ThreadPoolExecutor
from http.client import HTTPException
from pathlib import Path

from backed_up_shop import BackedUpShop
from backup_histories import CLUSTER, DATABASE, BackupRound
from backup_promises import BackupPromises
from restic_case import PASSWORD, restic
from waiting import until

MAX_ROUND_S = 300
"""restic retries a lost file for a minute, and a backup waits for half a minute if its repository is locked."""
HARMLESS = ("", "cluster", "keep")
"""The interruptions that are no reason for a backup to fail."""


class BackupPlayer:
    def __init__(self, shop: BackedUpShop) -> None:
        self._shop = shop
        self._promises = BackupPromises(shop)
        self._pool = shop.enter_context(ThreadPoolExecutor())
        self._cluster_backups: list[Future[str]] = []

    def play(self) -> None:
        shop = self._shop
        shop.start()
        if shop.history.is_mistyped:
            self._mistype_password()
        shop.deploy()
        self._await_quiet()
        self._back_up_calmly()
        self._promises.check_latest()
        for round in shop.history.rounds:
            print(round)
            self._play_round(round)
        print("the end")
        self._back_up_calmly()
        self._forget_damaged_backups()
        if shop.history.database is not None:
            self._restore_database()
        self._promises.check_tidiness()

    def _play_round(self, round: BackupRound) -> None:
        shop, repository = self._shop, self._shop.repository_of(round.volume.name)
        filler = repository.with_name("filler")
        if round.mishap == "full disk":
            _fill_disk(filler, spare_bytes=round.choice % 8 * 4096)
        elif round.mishap:
            self._lose_file(round, repository)
        self._note_acknowledged()
        known = shop.list_snapshot_files()
        if round.with_cluster:
            self._act("cluster", round)
        self._act(round.beginning, round)
        if round.interruption:
            self._await_moment(round.moment, known)
            self._act(round.interruption, round)
        cluster_problems = self._await_quiet()
        filler.unlink(missing_ok=True)
        if round.beginning == "backups" and round.interruption in HARMLESS and round.mishap != "full disk":
            self._check_nothing_has_failed(cluster_problems)
        self._check_backups()

    def _act(self, action: str, round: BackupRound) -> None:
        """Begin an action. The server may refuse it, because something else is under way."""
        shop, name = self._shop, round.volume.name
        if action == "backups":
            self._back_up(*shop.volumes)
        elif action == "cluster":
            self._back_up_cluster()
        elif action == "release":
            shop.release += 1
            shop.deploy()
        elif action == "restore":
            ids = [backup["id"] for backup in shop.describe_backups(name)["results"]]
            self._restore(name, ids[round.choice % len(ids)])
        elif action == "cancel":
            shop.call("DELETE", f"/volumes/{name}/job")
        elif action == "restart":
            assert shop.call("POST", "/services/shop_writer/restart").status < 500
        elif action == "keep":
            shop.volumes[name] = shop.volumes[name]._replace(keep_last=2)
            shop.deploy()
        elif action == "password":
            self._mistype_password()
        else:
            shop.kill()
            self._promises.check_latest()
            shop.start()

    def _back_up(self, *names: str) -> None:
        for name in names:
            self._shop.call("POST", f"/volumes/{name}/backups")

    def _restore(self, name: str, id: str) -> None:
        self._promises.note_restore(name, id)
        self._shop.call("POST", f"/volumes/{name}/restore", {"snapshot": id})

    def _restore_database(self) -> None:
        """Restore the newest backup of the database, which has been written to since."""
        backups = self._shop.describe_backups(DATABASE)["results"]
        id = backups[0]["id"]
        earlier = self._shop.list_acknowledged()
        self._promises.check_writing()
        later = self._shop.list_acknowledged() - earlier
        self._note_acknowledged()
        self._restore(DATABASE, id)
        self._await_quiet()
        self._promises.check_restored(id, later)

    def _note_acknowledged(self) -> None:
        transfers = self._shop.list_acknowledged()
        until(self._is_quiet, MAX_ROUND_S)  # The backup that follows a restore may have begun before they were read.
        self._promises.note_acknowledged(transfers)

    def _back_up_cluster(self) -> None:
        if self._shop.history.cluster_repository is not None:
            self._cluster_backups.append(self._pool.submit(self._await_cluster_backup))

    def _await_cluster_backup(self) -> str:
        """Back up the cluster, and return why that has failed."""
        settings = {"to": str(self._shop.repository_of(CLUSTER)), "password": PASSWORD, "schedule": "0 0 29 2 *"}
        try:
            reply = self._shop.call("PUT", "/backup", settings)
        except (OSError, HTTPException) as error:  # The server was killed.
            return repr(error)
        if reply.status >= 300:
            return repr(reply)
        self._promises.note_backups(CLUSTER, [reply.body])
        return ""

    def _mistype_password(self) -> None:
        """Deploy a wrong password until the status has noticed it. Once it is corrected, that error is gone."""

        def list_errors() -> list[dict]:
            problems = [problem for problem in self._shop.list_problems() if problem["kind"] != "restore-failed"]
            return [problem for problem in problems if "wrong password" in problem["reason"].lower()]

        self._shop.deploy("mistyped")
        until(list_errors, MAX_ROUND_S)
        self._shop.deploy()
        errors = list_errors()
        assert not errors, f"the password is correct, and the status says {errors}"

    def _lose_file(self, round: BackupRound, repository: Path) -> None:
        """Delete a file of the repository. One backup follows by itself, which is the cluster's if it is there."""
        pattern = "data/*/*" if round.mishap == "lost pack" else "index/*"
        files = sorted(repository.glob(pattern), key=lambda file: file.stat().st_mtime_ns)
        files[round.choice % len(files)].unlink()
        self._promises.note_loss(repository)
        self._note_acknowledged()
        if self._shop.history.cluster_repository == round.volume.repository:
            self._back_up_cluster()
        else:
            self._back_up(round.volume.name)
        assert not any(self._await_quiet())
        self._check_backups()

    def _await_moment(self, moment: str, known: set[Path]) -> None:
        """Wait for a moment of the jobs that are under way, or for their end. A pause is short, so this looks often."""
        shop, asked_s = self._shop, time.monotonic()
        has_come = shop.is_paused if moment == "pause" else lambda: not shop.list_snapshot_files() <= known
        while moment != "at once" and not has_come():
            time.sleep(0.01)
            if time.monotonic() - asked_s > 1.5:
                if self._is_quiet() or self._is_release_held():
                    return
                asked_s = time.monotonic()

    def _is_quiet(self) -> bool:
        shop, is_quiet = self._shop, True
        self._promises.check_starts()
        for name in shop.volumes:
            is_released = shop.is_released(name)
            backups = shop.describe_backups(name)
            self._promises.note_backups(name, backups["results"])
            is_quiet &= is_released and not backups["under_way"]
        return is_quiet

    def _is_release_held(self) -> bool:
        return any(problem["kind"] == "version-held" for problem in self._shop.list_problems())

    def _has_settled(self) -> bool:
        """Check whether things are quiet. A release that lacks its backup is repeated without one."""
        if self._is_quiet():
            return True
        if self._is_release_held():
            print("the release does without its backup")
            self._shop.deploy(skips_backup=True)
        return False

    def _await_quiet(self) -> list[str]:
        """Wait until the writers run, and no job is under way. Returns the results of the cluster's backups."""
        results = [backup.result() for backup in self._cluster_backups]
        self._cluster_backups = []
        try:
            until(self._has_settled, MAX_ROUND_S)
            self._promises.check_writing()
            until(self._is_quiet, MAX_ROUND_S)  # A restore is followed by a backup once the writer runs.
        except AssertionError as error:
            error.add_note(f"The status says {self._shop.list_problems()}")
            raise
        return results

    def _check_nothing_has_failed(self, cluster_problems: list[str]) -> None:
        problems = [*cluster_problems, *[self._shop.describe_backups(name)["problem"] for name in self._shop.volumes]]
        assert not any(problems), f"a backup has failed without a cause: {problems}"

    def _check_backups(self) -> dict[Path, list[str]]:
        self._promises.check_latest()
        return self._promises.check_successes()

    def _back_up_calmly(self) -> None:
        """Back up all volumes at once, and then the cluster, whose lock would postpone the deletion of old backups."""
        self._note_acknowledged()
        self._back_up(*self._shop.volumes)
        self._await_quiet()
        self._back_up_cluster()
        self._check_nothing_has_failed(self._await_quiet())

    def _forget_damaged_backups(self) -> None:
        """Follow the advice of the status, which removes the cause of its warning."""
        self._promises.note_unconfirmed_backups()
        for repository, ids in self._check_backups().items():
            if ids:
                restic(repository, "forget", *ids)
                self._promises.note_deletion(ids)
        if any(round.mishap.startswith("lost") for round in self._shop.history.rounds):
            self._back_up_calmly()


def _fill_disk(filler: Path, spare_bytes: int) -> None:
    disk = os.statvfs(filler.parent)
    filler.write_bytes(bytes(disk.f_bavail * disk.f_frsize - spare_bytes))
