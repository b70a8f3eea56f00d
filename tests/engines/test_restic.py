"""Volumes are backed up and restored with restic, to a directory and by SFTP."""

import json
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse
from pathlib import Path
from queue import SimpleQueue
from threading import Event, Thread, current_thread

import pytest
from engine_case import HOME, ask_engine, output, wanted
from restic_case import DATA, repository_in, start, task
from waiting import until
from yard_process import free_base

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.client.sdk_internals import unwrap_socket
from raftyard.actors.runtimes.containers.commands.background import BackgroundCommand
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import (
    BackupControl,
    EngineAway,
    EngineConflict,
    EngineRefused,
    Runtime,
)
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.runtimes.restic import commands, repository
from raftyard.actors.runtimes.restic.commands import Limit
from raftyard.actors.runtimes.restic.local_copy import LocalCopy
from raftyard.actors.runtimes.restic.lockers import Lockers
from raftyard.actors.state.specs.backups import Keep
from raftyard.actors.state.specs.containers import Healthcheck, Mount
from raftyard.actors.state.values.volume_backups import AnonymousPath

pytestmark = [
    pytest.mark.image_store,
    pytest.mark.engines,
    pytest.mark.skipif(shutil.which("restic") is None, reason="apt-get install restic"),
]


@pytest.fixture
def containers(containers: DockerRuntime, tmp_path: Path) -> DockerRuntime:
    return allowed(containers, tmp_path)


@pytest.fixture
def runtime(runtime: Runtime, tmp_path: Path) -> Runtime:
    return allowed(runtime, tmp_path) if isinstance(runtime, DockerRuntime) else runtime


def allowed(containers: DockerRuntime, folder: Path) -> DockerRuntime:
    """The same engine, on which this directory can be mounted."""
    return DockerRuntime(containers._api.url, HOME, folder, Policy(mounts=(str(folder / "backups"),)))


def written(text: str) -> dict[str, tuple[str, ...]]:
    """The setting for a command that writes this before the copy."""
    return {"before": ("sh", "-c", f'echo {text} >"${{RAFTYARD_ROOT:-}}/data/dump"')}


def test_a_volume_is_backed_up_checked_and_restored(runtime: Runtime, tmp_path: Path) -> None:
    to, id = repository_in(tmp_path), start(runtime, 1, "sleep 1000")
    assert runtime.volumes.back_up(task("list", to / "new")) == ()

    [_, first] = runtime.volumes.back_up(task("backup", to, pause=True, **written("one"))) or ()
    assert (first.node, first.size_mib, first.no_copy_reason) == ("node_1", 1, "")
    assert runtime.volumes.back_up(task("check", to, snapshot=first.id)) is None
    for mistake, why in {
        "before": "^the command before the backup ended with 1",
        "password": "^wrong password",
    }.items():
        with pytest.raises(EngineRefused, match=why):
            runtime.volumes.back_up(
                task("backup", to, **{mistake: {"before": ("false",), "password": "other"}[mistake]})
            )
    with pytest.raises(EngineRefused, match="^the repository has disappeared"):
        runtime.volumes.back_up(task("backup", to / "unmounted", is_first=False))
    if isinstance(runtime, DockerRuntime):
        with pytest.raises(EngineRefused, match="mounting /srv is not allowed"):
            runtime.volumes.back_up(task("backup", "/srv"))
    assert [one.state for one in runtime.list_replicas()] == ["running"]

    [_, _, _] = runtime.volumes.back_up(task("backup", to, is_first=False, **written("two"))) or ()
    with pytest.raises(EngineConflict):
        runtime.volumes.back_up(task("restore", to, snapshot=first.id))
    runtime.remove(id)
    found = runtime.volumes.back_up(task("restore", to, snapshot=first.id)) or ()
    assert output(runtime, start(runtime, 2, "cat dump; ls -A")) == ["one", "dump"]
    # What was replaced is a backup, too, which no limit removes.
    [replaced] = [one for one in found if one.is_replaced]
    kept = runtime.volumes.back_up(task("backup", to, keep=Keep(last=1))) or ()
    assert (replaced in kept, first in kept, len(kept)) == (True, False, 3)


@pytest.mark.release("long-engine-tests")
def test_a_restarted_runtime_removes_the_lock_of_its_own_prune(runtime: Runtime, tmp_path: Path, monkeypatch) -> None:
    to = repository_in(tmp_path)
    start(runtime, 1, "sleep 1000")

    def crash(self: repository.Repository) -> None:
        """Take an exclusive lock, and lose the power."""
        self.script('mkfifo "$PRIVATE/never"', "preparing")
        never = self.script('printf %s "$PRIVATE/never"', "preparing").output
        with ThreadPoolExecutor() as pool:
            pool.submit(self.restic, "pruning", "key", "passwd", "--new-password-file", never)
            [file] = until(lambda: [*to.glob(f"locks/{'?' * 64}")] and [*tmp_path.rglob("backup_lockers")])
            stored = file.read_bytes()
            self.script(f"kill -KILL {json.loads(stored)[0]['pid']}", "crashing")
        file.write_bytes(stored)
        self._memory.lockers = Lockers(file)  # A new server only has the file.
        raise EngineAway("the power is off")

    with monkeypatch.context() as patches:
        patches.setattr(repository.Repository, "prune", crash)
        patches.setattr(repository.Repository, "remove_abandoned_locks", lambda _: None)
        with pytest.raises(EngineAway):
            runtime.volumes.back_up(task("backup", to, pause=True))
    assert [*to.glob("locks/*")]

    assert len(runtime.volumes.back_up(task("backup", to))) == 3
    assert not [*to.glob("locks/*"), *tmp_path.rglob("backup_lockers")]


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_a_backup_leaves_an_empty_volume_to_its_owner(containers: DockerRuntime, tmp_path: Path) -> None:
    assert output(containers, start(containers, 1, "chown 1000 . && echo done")) == ["done"]
    containers.volumes.back_up(task("backup", repository_in(tmp_path)))
    looks = wanted(2, "stat", "-c", "%u", "/own", image="busybox:1", volumes=(Mount(source="data", target="/own"),))
    assert output(containers, containers.create(looks)) == ["1000"]


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_a_pause_does_not_freeze_a_health_check_that_is_starting(containers: DockerRuntime) -> None:
    """The container would stay paused for ever."""
    id, is_over = start(containers, 1, "sleep 1000"), Event()
    [seen], check = containers.list_replicas(), Healthcheck(test=("CMD", "true"))
    results = SimpleQueue()

    def check_all_the_time() -> None:
        while not is_over.wait(0.01):
            results.put(containers.is_healthy(seen, check))

    with ThreadPoolExecutor() as pool:
        pool.submit(check_all_the_time)
        try:
            for _ in range(5):
                until(lambda: results.get() == "")
                with containers.volumes.backups.pauses.paused([id]):
                    until(lambda: results.get() == "it is paused for a backup")
        finally:
            is_over.set()
    assert containers.is_healthy(seen, check) == ""


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_a_pause_lasts_until_its_last_backup_ends_and_commands_wait_for_that(containers, tmp_path: Path) -> None:
    id, to = start(containers, 1, "sleep 1000"), repository_in(tmp_path)

    def read_state() -> str:
        return ask_engine(containers._api.url, "inspect", "--format", "{{.State.Status}}", id)

    with ThreadPoolExecutor() as pool:
        with containers.volumes.backups.pauses.paused([id]):
            command = pool.submit(containers.volumes.back_up, task("prepare", to, before=("true",)))
            containers.volumes.back_up(task("backup", to, pause=True))
            assert (read_state(), command.done()) == ("paused", False)
        command.result()
    assert read_state() == "running"

    ask_engine(containers._api.url, "pause", id)
    containers.volumes.back_up(task("backup", to, pause=True))
    assert read_state() == "paused", "the pause of a user is not ours to end"
    ask_engine(containers._api.url, "unpause", id)


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_a_copy_during_which_a_container_has_run_is_not_a_backup(containers, tmp_path: Path, monkeypatch) -> None:
    id, catch_up = start(containers, 1, "sleep 1000"), LocalCopy.catch_up

    def unpause_and_copy(copy: LocalCopy, limit: Limit):
        ask_engine(containers._api.url, "unpause", id)
        return catch_up(copy, limit)

    monkeypatch.setattr(LocalCopy, "catch_up", unpause_and_copy)
    with pytest.raises(EngineConflict, match="during the pause"):
        containers.volumes.back_up(task("backup", repository_in(tmp_path), pause=True))


def test_output_that_arrives_together_with_the_headers_is_not_lost(containers, monkeypatch) -> None:
    """That happens if the server only gets a processor again after the command has ended."""
    id, begin = start(containers, 1, "sleep 1000"), HTTPResponse.begin

    def begin_late(response: HTTPResponse) -> None:
        if current_thread().name == "raftyard-command":
            waiting = unwrap_socket(response.fp.raw)
            until(lambda: b"hello" in waiting.recv(10_000, socket.MSG_PEEK))
        begin(response)

    monkeypatch.setattr(HTTPResponse, "begin", begin_late)
    assert BackgroundCommand(containers._api, id, ("echo", "hello"), {}).wait(60) == (0, "hello\n", "")


def test_the_command_before_the_copy_is_ended_after_its_time(runtime: Runtime, tmp_path: Path) -> None:
    start(runtime, 1, "sleep 1000")
    hangs = {"before": ("sh", "-c", "sleep 98765; true"), "before_timeout_s": 1}
    with pytest.raises(EngineRefused, match="^the command before the backup did not end within 1 s"):
        runtime.volumes.back_up(task("prepare", tmp_path / "backups", **hangs))
    until(lambda: subprocess.run(["pgrep", "-f", "sleep 9876[5]"], capture_output=True, check=False).returncode)


def test_restic_in_a_container_can_be_cancelled(containers: DockerRuntime, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(commands, "_MEASURE_S", 0)
    monkeypatch.setattr(repository, "OPENING", Limit(total_s=100, idle_s=100, stuck_s=0.5))
    control = BackupControl()
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor() as pool:
        to = f"rest:http://127.0.0.1:{silent.getsockname()[1]}/"
        job = pool.submit(containers.volumes.back_up, task("list", to, control=control))
        until(lambda: control.stuck.startswith("opening the repository has made no progress"))
        control.is_cancelled = True
        with pytest.raises(EngineRefused, match="^it was cancelled$"):
            job.result()


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_after_a_crash_containers_continue_and_the_copy_is_deleted(containers, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(LocalCopy, "catch_up", lambda copy, _: copy._repository.script("sleep 1000", "the copy"))
    id, to = start(containers, 1, "sleep 1000"), repository_in(tmp_path)

    def count_volumes() -> int:
        with containers._api.client() as client:
            return len(client.volumes()["Volumes"])

    volumes_before = count_volumes()

    def states() -> dict[str, str]:
        with containers._api.client() as client:
            return {row["Id"]: row["State"] for row in client.containers()}

    def back_up() -> None:
        with pytest.raises((EngineRefused, EngineAway)):
            containers.volumes.back_up(task("backup", to, pause=True))

    backup = Thread(target=back_up)
    backup.start()
    until(lambda: states()[id] == "paused" and len(states()) == 2)
    DockerRuntime(containers._api.url, HOME, tmp_path / "next").list_replicas()
    assert (states(), count_volumes()) == ({id: "running"}, volumes_before)
    backup.join()


@pytest.mark.parametrize("runtime", ["processes", "docker"], indirect=True)
def test_an_sftp_server_needs_only_the_line_with_the_key_of_the_cluster(
    runtime: Runtime, ssh_server: str, tmp_path: Path
) -> None:
    start(runtime, 1, "echo one >dump && sleep 1000")
    to, control = f"{ssh_server}{repository_in(tmp_path)}", BackupControl()
    with pytest.raises(EngineRefused, match=r"Permission denied \("):
        runtime.volumes.back_up(task("list", to, creates_key=True, control=control))
    (tmp_path / "authorized_keys").write_text(control.new_key.authorized_line)
    assert len(runtime.volumes.back_up(task("backup", to, ssh_key=control.new_key))) == 2

    [known_hosts] = tmp_path.rglob("backup_known_hosts")
    known_hosts.write_text(f"{known_hosts.read_text().split()[0]} {control.new_key.public}\n")
    with pytest.raises(EngineRefused, match=f"host key of the backup server has changed; .* delete {known_hosts} on"):
        runtime.volumes.back_up(task("list", to, ssh_key=control.new_key))


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_the_keys_and_settings_of_the_user_count(containers: DockerRuntime, ssh_server: str, tmp_path: Path) -> None:
    """That user is not root, like that of an installed server."""
    keys, port = tmp_path / ".ssh", ssh_server.rpartition(":")[2].strip("/")
    keys.mkdir()
    make_key(keys / "backups")
    shutil.copy(keys / "backups.pub", tmp_path / "authorized_keys")
    (keys / "config").write_text(f"Host nas\nHostName 127.0.0.1\nPort {port}\nIdentityFile {keys}/backups\n")
    for file in (keys, *keys.iterdir()):
        os.chown(file, 65534, 65534)
    assert len(containers.volumes.back_up(task("list", f"sftp:root@nas:{repository_in(tmp_path)}"))) == 1


@pytest.mark.release("s3")
def test_a_volume_is_backed_up_to_s3(processes: ProcessRuntime, s3_server: str) -> None:
    start(processes, 1, "echo one >dump && sleep 1000")
    until(lambda: "shop_data" in [one.name for one in processes.volumes.list_named()])
    keys = {"AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "a secret"}
    [made] = processes.volumes.back_up(task("backup", f"{s3_server}/backups", env=keys)) or ()
    assert processes.volumes.back_up(task("list", f"{s3_server}/backups", is_first=False, env=keys)) == (made,)


@pytest.fixture
def s3_server() -> Iterator[str]:
    """S3 in restic's notation."""
    if not shutil.which("moto_server"):
        pytest.skip("moto_server is not installed: .ci/long has it")
    port = free_base()
    server = subprocess.Popen(["moto_server", "-p", str(port)], stderr=subprocess.DEVNULL)
    until(lambda: socket.socket().connect_ex(("127.0.0.1", port)) == 0)
    yield f"s3:http://127.0.0.1:{port}"
    server.terminate()
    server.wait()


def make_key(file: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(file)], check=True)


@pytest.fixture
def ssh_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """A server in restic's notation, which accepts the keys in the file `authorized_keys`."""
    port = free_base()
    make_key(tmp_path / "host_key")
    options = {
        "ListenAddress": f"127.0.0.1:{port}",
        "HostKey": tmp_path / "host_key",
        "AuthorizedKeysFile": tmp_path / "authorized_keys",
        "Subsystem": "sftp internal-sftp",
        "PidFile": "none",
        "StrictModes": "no",
    }
    words = [word for name, value in options.items() for word in ("-o", f"{name}={value}")]
    server = subprocess.Popen([str(shutil.which("sshd")), "-D", "-e", "-f", "/dev/null", *words])
    monkeypatch.setenv("HOME", str(tmp_path))
    until(lambda: socket.socket().connect_ex(("127.0.0.1", port)) == 0)
    yield f"sftp://root@127.0.0.1:{port}/"
    server.terminate()
    server.wait()


@pytest.mark.parametrize("has_files", [False, True])
@pytest.mark.release("long-engine-tests")
def test_a_backup_looks_into_anonymous_volumes(containers: DockerRuntime, tmp_path: Path, has_files: bool) -> None:
    path = "/data/old orders"
    script = f"mkdir '{path}/base' && {'touch' if has_files else 'true'} '{path}/base/1' && echo done"
    replica = wanted(1, "sh", "-c", script, image="busybox:1", volumes=(DATA, Mount(target=path)))
    assert output(containers, containers.create(replica)) == ["done"]
    below = AnonymousPath(service="shop_web", path=path, is_below=True)
    backup = task("backup", repository_in(tmp_path), cluster="0", anonymous=(below,))

    [_, made] = containers.volumes.back_up(backup) or ()

    assert (made.lacks, backup.control.empty) == (((path,), ()) if has_files else ((), (below,)))
