"""`raftyard exec`, `cp` and `forward` with replicas that are processes."""

import errno
import os
import pty
import re
import select
import signal
import socket
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from queue import SimpleQueue
from typing import cast

import pytest
from click.testing import CliRunner

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.errors import NotPermitted
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.api import Client, create_server
from raftyard.cli.client import channels
from raftyard.cli.client.terminal import attach
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

RAFTYARD = str(Path(sys.executable).with_name("raftyard"))


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    """The environment for the command line, beside a server with the service `web`."""
    runtime = ProcessRuntime(tmp_path_factory.mktemp("processes"), "home")
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=1, engines={"process": runtime}, home="home"))
        server.start()
        port = server.open(0)
        client = Client(f"http://localhost:{port}")
        client.update({"web": {"command": ["sleep", "1000"], "env": {"COLOR": "blue"}}}, within="30s")
        yield os.environ | {"RAFTYARD_API": f"localhost:{port}"}
        client.delete("web")
        end = time.monotonic() + 30
        while runtime.list_replicas():
            assert time.monotonic() < end
            time.sleep(0.02)
        server.stop()


def run(server: dict[str, str], *words: str, data: bytes = b"", command: str = "exec") -> tuple[int, bytes, bytes]:
    words = (RAFTYARD, command, *words)
    ran = subprocess.run(words, input=data, capture_output=True, env=server, timeout=60, check=False)
    return ran.returncode, ran.stdout, ran.stderr


def test_input_output_errors_and_exit_code_are_those_of_the_command(server: dict[str, str]) -> None:
    data = bytes(range(256)) * 10_000
    script = 'cat; echo "$COLOR $SIZE $PWD" >&2; exit 7'
    assert run(server, "-e", "SIZE=5", "-w", "/", "web.1", "sh", "-c", script, data=data) == (7, data, b"blue 5 /\n")


def test_a_command_that_cannot_run_has_the_exit_code_of_a_shell(server: dict[str, str]) -> None:
    assert run(server, "web", "nothing-like-this") == (127, b"", b"raftyard: no such command: nothing-like-this\n")
    assert run(server, "web", "/etc/passwd")[0] == 126
    code, _, said = run(server, "web.7", "true")
    assert (code, said) == (1, b"raftyard: web.7 is not running\n  running: web.1\n")
    assert run(server, "other", "true")[0] == 4


def test_a_signal_reaches_the_command(server: dict[str, str]) -> None:
    script = 'trap "echo bye; exit 5" TERM; echo ready; while :; do sleep 0.01; done'
    with subprocess.Popen([RAFTYARD, "exec", "web", "sh", "-c", script], env=server, stdout=subprocess.PIPE) as command:
        assert command.stdout is not None and command.stdout.readline() == b"ready\n"
        command.send_signal(signal.SIGTERM)
        assert (command.stdout.read(), command.wait()) == (b"bye\n", 5)


def test_a_command_runs_in_a_new_replica_that_is_removed_afterwards(server: dict[str, str]) -> None:
    script = 'cat; echo "$COLOR $RAFTYARD_REPLICA" >&2; exit 6'
    code, output, errors = run(server, "web", "--", "sh", "-c", script, data=b"input", command="run")
    assert (code, output) == (6, b"input")
    assert re.fullmatch(rb"blue home web-run-[0-9a-f]{8}\.1 .*\n", errors)
    listed = subprocess.run([RAFTYARD, "service", "list", "-o", "name"], capture_output=True, env=server, check=True)
    assert listed.stdout == b"web\n"
    assert run(server, "other", "--", "true", command="run")[0] == 4
    assert run(server, "--entrypoint", "echo first", "web", "second", command="run")[:2] == (0, b"first second\n")


def test_a_temporary_service_that_is_gone_already_is_no_error(capsys: pytest.CaptureFixture[str]) -> None:
    class Refusing:
        """Does not tell a token for one stack that the service does not exist."""

        def delete(self, service: str) -> None:
            raise NotPermitted(f"DELETE {service} needs the right deploy:STACK")

    import_module("raftyard.cli.commands.run")._remove(Refusing(), "shop_web-run-1")
    assert capsys.readouterr().err == ""


class Terminal:
    """Somebody who types a command into a terminal."""

    def __init__(self, server: dict[str, str], *words: str) -> None:
        self.descriptor, self.other = pty.openpty()
        termios.tcsetwinsize(self.descriptor, (33, 99))
        ends = {"stdin": self.other, "stdout": self.other, "stderr": self.other}
        self.command = subprocess.Popen([RAFTYARD, *words], env=server, start_new_session=True, **ends)
        self.shown = b""

    def expect(self, text: bytes) -> None:
        """Wait for this text after everything that was expected before."""
        end = time.monotonic() + 60
        while text not in self.shown:
            assert time.monotonic() < end, self.shown
            if select.select([self.descriptor], [], [], 0.1)[0]:
                self.shown += os.read(self.descriptor, 65536)
        self.shown = self.shown.partition(text)[2]

    def type(self, keys: bytes) -> None:
        os.write(self.descriptor, keys)


def test_a_shell_has_a_terminal_that_is_as_before_afterwards(server: dict[str, str]) -> None:
    terminal = Terminal(server, "exec", "web", "sh")
    before = termios.tcgetattr(terminal.other)
    terminal.type(b"stty size; echo $((6 * 7))\r")
    terminal.expect(b"33 99\r\n42\r\n")
    assert termios.tcgetattr(terminal.other) != before
    terminal.type(b"sleep 1000\r")
    terminal.expect(b"sleep 1000\r\n")
    terminal.type(b"\x03")  # Ctrl-C ends the program, not the shell.
    termios.tcsetwinsize(terminal.descriptor, (44, 55))
    os.kill(terminal.command.pid, signal.SIGWINCH)
    terminal.type(b"while ! stty size | grep 44; do sleep 0.01; done; exit 3\r")
    terminal.expect(b"44 55\r\n")
    assert terminal.command.wait(60) == 3
    assert termios.tcgetattr(terminal.other) == before


def test_a_terminal_is_restored_after_a_signal(server: dict[str, str]) -> None:
    terminal = Terminal(server, "exec", "web", "sh", "-c", "echo ready; sleep 1000")
    before = termios.tcgetattr(terminal.other)
    terminal.expect(b"ready\r\n")
    terminal.command.terminate()
    assert terminal.command.wait(60) == 128 + signal.SIGTERM
    assert termios.tcgetattr(terminal.other) == before


def test_files_are_copied_to_and_from_a_replica(server: dict[str, str], tmp_path: Path) -> None:
    here, there = tmp_path / "here", tmp_path / "there"
    (here / "site/pages").mkdir(parents=True)
    (here / "site/pages/index.html").write_bytes(bytes(range(256)) * 10_000)
    (here / "site/-odd name").write_text("odd")
    (here / "site/link").symlink_to("pages/index.html")
    there.mkdir()

    def copied(source: str, target: str) -> list[str]:
        code, said, problem = run(server, source, target, command="cp")
        assert (code, said, problem) == (0, b"", b"")
        return sorted(str(path.relative_to(tmp_path)) for path in tmp_path.glob("*/*"))

    assert "there/site" in copied(f"{here}/site", f"web.1:{there}")
    assert "there/other" in copied(f"{here}/site/.", f"web:{there}/other")
    assert "here/back" in copied(f"web:{there}/other", f"{here}/back")
    assert "here/odd" in copied(f"web:{there}/site/-odd name", f"{here}/odd")
    (there / "site/a\\tb").write_text("backslash")
    assert "here/a\\tb" in copied(f"web:{there}/site/a\\tb", str(here))
    back = here / "back"
    assert (back / "pages/index.html").read_bytes() == (here / "site/pages/index.html").read_bytes()
    assert ((back / "-odd name").read_text(), os.readlink(back / "link")) == ("odd", "pages/index.html")
    code, _, said = run(server, f"web:{there}/nothing", str(here), command="cp")
    assert code == 1 and b"nothing" in said


def test_a_dash_stands_for_a_tar_archive(server: dict[str, str], tmp_path: Path) -> None:
    for name in ("site", "other"):
        (tmp_path / name).mkdir()
    (tmp_path / "site/page").write_bytes(bytes(range(256)) * 10_000)
    (tmp_path / "site/link").symlink_to("page")
    code, archive, _ = run(server, f"web:{tmp_path}/site", "-", command="cp")
    assert code == 0
    assert run(server, "-", f"web:{tmp_path}/other", data=archive, command="cp") == (0, b"", b"")
    assert (tmp_path / "other/site/link").read_bytes() == (tmp_path / "site/page").read_bytes()
    code, _, said = run(server, "-", f"web:{tmp_path}/other", data=b"no archive", command="cp")
    assert code == 1 and b"the tar archive on standard input cannot be copied" in said


def test_a_copied_content_leaves_the_directory_as_it_is(server: dict[str, str], tmp_path: Path) -> None:
    here, there = tmp_path / "here", tmp_path / "there"
    here.mkdir(mode=0o755)
    there.mkdir(mode=0o700)
    (here / "file").write_text("content")
    assert run(server, f"{here}/.", f"web:{there}", command="cp") == (0, b"", b"")
    assert ((there / "file").read_text(), there.stat().st_mode & 0o777) == ("content", 0o700)


def test_a_file_that_cannot_be_read_is_named(
    server: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    listed = os.listdir

    def refused(path: str = ".") -> list[str]:
        if path == f"{tmp_path}/.":
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return listed(path)

    monkeypatch.setattr(os, "listdir", refused)
    words = ["--url", f"http://{server['RAFTYARD_API']}", f"{tmp_path}/.", "web:/tmp"]
    ran = CliRunner().invoke(import_module("raftyard.cli.commands.cp").cp, words)
    assert (ran.exit_code, f"{tmp_path}/. cannot be copied" in ran.output) == (1, True)


def test_links_to_elsewhere_are_not_copied_but_everything_else_is(server: dict[str, str], tmp_path: Path) -> None:
    """For example, `/etc/nginx` contains one."""
    here, there = tmp_path / "here", tmp_path / "there"
    here.mkdir()
    there.mkdir()
    (there / "a link").symlink_to("/usr/lib")
    (there / "file").write_text("content")
    code, _, said = run(server, f"web:{there}", str(here), command="cp")
    assert (code, (here / "there/file").read_text()) == (0, "content")
    assert b"not copied: 'there/a link'" in said


def test_a_copy_that_fails_for_many_files_ends(server: dict[str, str], tmp_path: Path) -> None:
    """Nobody may wait for tar while it waits until its errors are read."""
    (tmp_path / "tar").write_text("#!/bin/sh\nhead -c 3000000 /dev/zero >&2; cat >/dev/null; echo full >&2; exit 2\n")
    (tmp_path / "tar").chmod(0o755)
    (tmp_path / "file").write_bytes(bytes(3_000_000))
    client = Client(f"http://{server['RAFTYARD_API']}")
    env = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    client.update({"copies": {"command": ["sleep", "1000"], "env": env}}, within="30s")
    try:
        code, _, said = run(server, str(tmp_path / "file"), "copies:/tmp/", command="cp")
    finally:
        client.delete("copies")
    assert code == 1 and said.endswith(b"full\n")


class Recorded:
    """A client whose server answers that nothing has happened."""

    def __init__(self) -> None:
        self.turns: SimpleQueue[dict[str, object]] = SimpleQueue()

    def keeping_connections(self) -> Recorded:
        return self

    def ask(self, method: str, path: str, body: dict[str, object]) -> dict[str, object]:
        if path.endswith("channels"):
            return {"id": "1"}
        self.turns.put(body)
        return {"output": [], "after": None, "taken": 0, "exit_code": None, "problem": ""}


def test_a_client_that_waits_for_the_reader_of_its_output_is_not_silent(monkeypatch: pytest.MonkeyPatch) -> None:
    """With `| less`, somebody may look at the first page for minutes."""
    monkeypatch.setattr(channels, "WAIT_S", 0.001)
    client = Recorded()
    channel = channels.Channel(cast(Client, client), 1, command=("cat",))
    assert [client.turns.get(timeout=60), client.turns.get(timeout=60)] == [{}, {}]
    channel.close()


def test_a_signal_that_is_ignored_stays_ignored() -> None:
    """`nohup raftyard exec …` continues when the terminal is closed."""
    found = []

    class Ending(channels.Channel):
        def receive(self) -> dict[str, object]:
            found.extend(signal.getsignal(number) is signal.SIG_IGN for number in (signal.SIGHUP, signal.SIGTERM))
            return {"output": [], "exit_code": 0, "problem": ""}

    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        assert attach(Ending(cast(Client, Recorded()), 1), has_input=False, has_terminal=False) == 0
    finally:
        signal.signal(signal.SIGHUP, before)
    assert found == [True, False]


def test_a_new_replica_is_removed_if_a_signal_comes_before_it_runs(
    server: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    command = import_module("raftyard.cli.commands.run")
    monkeypatch.setattr(command, "started_replica", lambda *_: signal.raise_signal(signal.SIGTERM))
    before = signal.signal(signal.SIGTERM, lambda *_: None)
    try:
        ran = CliRunner().invoke(command.run, ["--url", f"http://{server['RAFTYARD_API']}", "web", "--", "true"])
    finally:
        signal.signal(signal.SIGTERM, before)
    assert ran.exit_code == 128 + signal.SIGTERM
    services = Client(f"http://{server['RAFTYARD_API']}").all("services")["results"]
    assert [one["name"] for one in services] == ["web"]


def test_a_local_port_leads_to_one_of_a_replica(server: dict[str, str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as service:
        port = service.getsockname()[1]
        words = [RAFTYARD, "forward", "web", f"0:{port}"]
        with subprocess.Popen(words, env=server, stdout=subprocess.PIPE) as command:
            assert command.stdout is not None
            number = int(command.stdout.readline().split()[0].partition(b":")[2])
            with socket.create_connection(("127.0.0.1", number)) as client, service.accept()[0] as other:
                client.sendall(b"question")
                assert other.recv(100) == b"question"
                other.sendall(b"answer")
                assert client.recv(100) == b"answer"
                client.shutdown(socket.SHUT_WR)
                assert other.recv(100) == b""
                other.close()
                assert client.recv(100) == b""
            command.send_signal(signal.SIGINT)
            assert command.wait(60) == 130
