"""A reader of the README or docs/laptop.md, who has a container engine and a second terminal."""

import contextlib
import os
import re
import signal
import subprocess
from pathlib import Path

from reader import Block, Reader, Told, blocks_of
from yard_process import ROOT

from raftyard.actors.ingress.domains.haproxy import HAProxy

ENDLESS = "while curl "
"""In the second terminal: runs until a request fails."""
KILLS_SERVER = "kill -KILL $(cat data/lock)"


def part(page: str, heading: str) -> list[Block]:
    """The blocks below a heading of the second level, and the text after the last one."""
    found, title = [], ""
    for block in blocks_of(page):
        before, *titled = re.split(r"^## (.*)$", block.prose, flags=re.MULTILINE)
        if titled:
            if title == heading:
                found.append(Block(block.place, before, "end", ""))
            *_, title, prose = titled
            block = block._replace(prose=prose)
        if title == heading:
            found.append(block)
    assert found, f"{page} has no part {heading!r}"
    return found


class Walker(Reader):
    """Types everything in a shell, since this page is about processes, and watches the loop in the second terminal."""

    asks = re.compile(r"(curl|raftyard stack show|docker ps|docker volume ls|pgrep) ")
    is_curl_rest = False

    def __init__(self, folder: Path, engine: str) -> None:
        super().__init__(folder)
        self._engine = engine
        self._loops: list[subprocess.Popen[bytes]] = []
        self._visits = 0
        self.answer = ""
        """What the last curl printed."""
        self._environment["CURL_HOME"] = str(folder)
        (folder / ".curlrc").write_text("silent\nshow-error\nmax-time = 30\n")
        if engine:
            self._environment["DOCKER_HOST"] = os.environ[f"RAFTYARD_TEST_{engine.upper()}"]

    def follow_blocks(self, blocks: list[Block]) -> None:
        try:
            super().follow_blocks(blocks)
        finally:
            self._end_loops()
            self._clear()

    def _end_loops(self) -> None:
        """As Ctrl-C in the second terminal."""
        while self._loops:
            loop = self._loops.pop()
            loop.kill()
            loop.wait()

    def _clear(self) -> None:
        """End what outlives the server, where the page was not followed to its end."""
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if str(self.folder).encode() in (process / "cmdline").read_bytes():
                    os.kill(int(process.name), signal.SIGKILL)
        HAProxy(self.folder / "data").end()  # Its command does not name the folder.
        if self._engine:
            self._run("docker ps --all --quiet | xargs --no-run-if-empty docker rm --force --volumes")
            self._run("docker volume ls --quiet | xargs --no-run-if-empty docker volume rm")

    def type(self, told: Told) -> None:
        if told.command.startswith(ENDLESS):
            self._loop(told)
            return
        if told.command == "systemctl restart docker":
            told = told._replace(command=f"{ROOT}/.ci/engines restart {self._engine}")
        if told.command.startswith(("raftyard down", "raftyard stack remove")):
            self._end_loops()
        super().type(told)
        if told.command == KILLS_SERVER:
            self._bury()
        self._check_loops(told)
        if told.command.startswith("curl "):
            self.answer = self.printed
            self._check_visits(told)

    def _loop(self, told: Told) -> None:
        errors = (self.folder / "errors").open("wb")
        command = ["bash", "-c", self._here(told.command)]
        silent = subprocess.DEVNULL
        self._loops.append(
            subprocess.Popen(command, cwd=self.folder, env=self._environment, stdout=silent, stderr=errors)
        )

    def _check_loops(self, told: Told) -> None:
        for loop in self._loops:
            error = (self.folder / "errors").read_text()
            assert loop.poll() is None, f"a request failed by the end of {told.place}: $ {told.command}\n{error}"

    def _check_visits(self, told: Told) -> None:
        """The page's database counts them in a volume, so no replacement may begin anew."""
        visit = re.search(r"visit (\d+)", self.printed)
        if visit:
            assert int(visit[1]) > self._visits, f"{told.place}: $ {told.command}\nlost the data: {self.printed}"
            self._visits = int(visit[1])

    def _bury(self) -> None:
        """The server was killed, which is no failure here."""
        assert self._served is not None
        self._served.wait(30)
        self._served = None

    def _run(self, command: str) -> None:
        self._run_in_a_shell(command)
