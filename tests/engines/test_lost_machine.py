"""The only machine is lost, and its owner follows docs/backup-reference.md on a new one."""

import os
import re
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from restic_case import PASSWORD, RESTIC, repository_in, restic
from waiting import until
from yard_process import ROOT, YardProcess

pytestmark = [pytest.mark.engines, pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")]

STACK = """
services:
  db:
    command: sh -c 'cd $$RAFTYARD_ROOT/data; [ -e orders ] || echo none >orders; exec sleep 100000'
    volumes: [data:/data]
    restart: always
    stop_grace_period: 0s
volumes:
  data:
    x-raftyard:
      backup: {{schedule: "*/5 * * * * *", to: {to}, password: {password}, keep: {{daily: 7}}}}
"""


class Machine:
    """A folder of its own, and a server with processes."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.yard = folder, None
        folder.mkdir()

    def run(self, line: str) -> str:
        """A command as the guide writes it."""
        program, *words = line.split()
        if words[0] == "serve":
            self.yard = YardProcess(self.folder, *words, RUNTIME="process", NODES="1", TOKEN="token")
            return self.yard.wait_for_line("leads cluster 0")
        variables = os.environ | {"TOKEN": "token", "PORT": str(self.yard.base if self.yard else 1)}
        variables |= {"RESTIC_PASSWORD": PASSWORD, "RAFTYARD_API": f"http://127.0.0.1:{variables['PORT']}"}
        command = [Path(sys.executable).with_name(program), *words]
        ran = subprocess.run(command, cwd=self.folder, env=variables, capture_output=True, text=True, check=False)
        assert ran.returncode == 0 or words == ["status"], ran.stdout + ran.stderr
        return ran.stdout

    def orders(self) -> Path | None:
        return next(self.folder.glob("data/.runtimes/volumes/shop_data/orders"), None)

    def lose(self) -> None:
        if self.yard is not None:
            self.yard.stop()
            self.run("raftyard replicas remove data --yes")
            self.yard = None


def test_a_new_machine_continues_with_the_data_although_a_backup_is_overdue(tmp_path: Path) -> None:
    guide = (ROOT / "docs/backup-reference.md").read_text().partition("### Restore a file")[2]
    for placeholder, value in {"FILE": "monday.raftyard", "DIR": "data", "VOLUME": "shop_data"}.items():
        guide = guide.replace(placeholder, value)
    *commands, restore = re.findall(r"`(raftyard [^`]+)`", guide.partition("\n## ")[0])
    to, old, new = repository_in(tmp_path), Machine(tmp_path / "old"), Machine(tmp_path / "new")
    restic(to, "forget", "latest")
    (old.folder / "compose.yaml").write_text(STACK.format(to=to, password=PASSWORD))
    try:
        old.run("raftyard serve --data data")
        old.run("raftyard stack deploy compose.yaml shop --wait")
        orders = until(old.orders)
        old.run(f"raftyard backup {new.folder}/monday.raftyard")
        orders.write_text("a year of orders")

        def is_backed_up() -> bool:
            with suppress(subprocess.CalledProcessError):  # There may be none yet, or `keep` has just removed it.
                return "a year of orders" in restic(to, "dump", "latest", str(orders), "--no-lock")
            return False

        # By then, the schedule has been due since the backup of the cluster.
        until(is_backed_up)
        old.lose()

        for command in commands:
            new.run(command)
        until(lambda: "the volume shop_data has backups, but no data" in new.run("raftyard status"))
        assert new.orders() is None
        assert new.run(restore).startswith("restoring shop_data from backup ")
        assert new.orders().read_text() == "a year of orders"
        until(lambda: "All is well" in new.run("raftyard status"))
    finally:
        old.lose()
        new.lose()


@pytest.mark.release("long-engine-tests")
def test_a_trial_gets_everything_from_the_repository_and_leaves_it_unchanged(tmp_path: Path) -> None:
    to, old, new = repository_in(tmp_path), Machine(tmp_path / "old"), Machine(tmp_path / "new")
    restic(to, "forget", "latest")
    stack = STACK.format(to=to, password=PASSWORD).replace('schedule: "*/5 * * * * *", ', "")
    (old.folder / "compose.yaml").write_text(stack)
    (old.folder / ".env").write_text("OUTPUT_DAYS=3\n")
    try:
        old.run("raftyard serve --data data")
        old.run("raftyard stack deploy compose.yaml shop --wait")
        advised = re.search("`(raftyard backup .*)`", old.run("raftyard status"))[1]
        restore = re.search("raftyard restore .*", old.run(advised))[0]
        until(old.orders).write_text("a year of orders")
        old.run("raftyard volume backup shop_data")
        old.lose()
        files = {file: file.stat().st_mtime_ns for file in to.rglob("*")}

        new.run(re.search("raftyard serve .*", new.run(f"{restore} --trial --data data"))[0])
        until(new.orders)
        new.run("raftyard start shop_db")
        until(lambda: "All is well: the only replica is running" in new.run("raftyard status"))
        assert new.orders().read_text() == "a year of orders"
        assert "OUTPUT_DAYS=3\n" in (new.folder / "data/restored.env").read_text()
        with pytest.raises(AssertionError, match="a trial does not write to the repository"):
            new.run("raftyard volume restore shop_data")
        assert {file: file.stat().st_mtime_ns for file in to.rglob("*")} == files
    finally:
        old.lose()
        new.lose()
