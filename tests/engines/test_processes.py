"""Features that only processes have."""

import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from engine_case import HOME, ended, output, seen, wanted
from project_paths import HARNESSES
from waiting import until

from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Logging, Mount, MountedFile, Ulimit
from raftyard.actors.state.specs.service import HostPort, Limits

pytestmark = pytest.mark.engines

STARTS_AND_DIES = """
import os, signal, sys
from pathlib import Path
from engine_case import HOME, wanted
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
runtime = ProcessRuntime(Path(sys.argv[1]), HOME)
runtime.create(wanted(1, "sleep", "1000"))
runtime.create(wanted(2, "sh", "-c", "until [ -e go ]; do sleep 0.01; done; exit 7"))
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_replicas_outlive_a_killed_program_and_keep_their_exit_codes(tmp_path: Path, processes: ProcessRuntime):
    environment = os.environ | {"PYTHONPATH": HARNESSES}
    ran = subprocess.run([sys.executable, "-c", STARTS_AND_DIES, tmp_path], env=environment, check=False)
    assert ran.returncode == -signal.SIGKILL

    first, second = processes.list_replicas()
    assert (first.state, first.has_run, first.exit_code) == ("running", True, None)
    (tmp_path / "replicas" / second.id / "work" / "go").touch()
    assert ended(processes, second.id).exit_code == 7
    processes.stop(first.id, "SIGTERM")
    assert ended(processes, first.id).exit_code == 128 + signal.SIGTERM


def test_a_replica_whose_shim_was_killed_still_runs(processes: ProcessRuntime, tmp_path: Path):
    id = processes.create(wanted())
    pid_file = tmp_path / "replicas" / id / "pid"
    pid = int(until(lambda: pid_file.exists() and pid_file.read_text()).split()[0])
    os.kill(os.getpgid(pid), signal.SIGKILL)

    until(lambda: not processes.list_replicas() or processes._shims == set())
    assert seen(processes, id).state == "running"
    processes.kill(id)
    assert ended(processes, id).exit_code is None


def test_the_uptime_of_a_replica_is_found_in_its_folder(processes: ProcessRuntime, tmp_path: Path):
    id = processes.create(wanted())
    pid_file = tmp_path / "replicas" / id / "pid"
    until(lambda: pid_file.exists() and pid_file.read_text())
    an_hour_earlier = pid_file.stat().st_mtime - 3600
    os.utime(pid_file, (an_hour_earlier, an_hour_earlier))

    assert 3600 <= processes.uptime_s(id) < 7200
    assert processes.uptime_s("gone") is None


def test_an_unknown_command_is_refused_with_its_name(processes: ProcessRuntime):
    with pytest.raises(EngineRefused, match="no such command: ngnix"):
        processes.create(wanted(1, "ngnix"))
    assert processes.list_replicas() == ()


def test_options_that_processes_do_not_support_are_refused_by_name(processes: ProcessRuntime):
    with pytest.raises(EngineRefused, match="cannot have privileged, cap_drop"):
        processes.create(wanted(1, "true", privileged=True, cap_drop=("ALL",)))


def test_the_programs_own_environment_is_not_handed_on(processes: ProcessRuntime, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("AUTH_TOKEN", "secret")
    lines = output(processes, processes.create(wanted(1, "env", env={"a.b": "1", "C": "x y"})))
    assert "a.b=1" in lines and "C=x y" in lines
    assert not any("AUTH_TOKEN" in line for line in lines)


def test_files_are_where_their_paths_are_rewritten_to(processes: ProcessRuntime):
    secret = MountedFile(target="/run/secrets/key", content="s3cret\n", mode=0o400)
    id = processes.create(wanted(1, "cat", "/run/secrets/key", secrets=(secret,)))
    assert output(processes, id) == ["s3cret"]


def test_a_named_volume_outlives_its_replicas(processes: ProcessRuntime):
    volume = Mount(source="db", target="/data")
    write = wanted(1, "sh", "-c", "echo kept > file", working_dir="/data", volumes=(volume,))
    first = processes.create(write)
    assert ended(processes, first).exit_code == 0
    processes.remove(first)
    assert output(processes, processes.create(wanted(2, "cat", "/data/file", volumes=(volume,)))) == ["kept"]


def test_every_replica_has_its_own_port_for_a_published_one(processes: ProcessRuntime):
    ports = (HostPort(published=80, target=8080, mode="ingress"),)
    ids = [processes.create(wanted(task, "sh", "-c", "echo $PORT $PORT_8080", ports=ports)) for task in (1, 2)]
    told = [output(processes, id)[0].split() for id in ids]
    assert [[str(port) for _, port in seen(processes, id).ports] * 2 for id in ids] == told
    assert told[0] != told[1]


def test_a_target_that_is_published_twice_has_one_port(processes: ProcessRuntime):
    pairs = ((8080, 80), (8443, 443), (8081, 80))
    ports = tuple(HostPort(published=published, target=target, mode="ingress") for published, target in pairs)
    id = processes.create(wanted(1, "sh", "-c", "echo $PORT $PORT_80 $PORT_443", ports=ports))
    (_, http), (_, https) = seen(processes, id).ports
    assert output(processes, id) == [f"{http} {http} {https}"]


def test_only_the_end_of_much_output_is_stored_and_none_of_that_is_lost(processes: ProcessRuntime, tmp_path: Path):
    loud = "import os; [os.write(1, b'%07d\\n' % i) for i in range(400_000)]"
    logging = Logging(max_size_mib=1, max_files=2)
    id = processes.create(wanted(1, sys.executable, "-c", loud, logging=logging))
    ended(processes, id)
    processes.list_replicas()
    lines = [int(line.text) for line in processes.logs(id, 0, None)]
    assert lines[1:] == list(range(lines[1], 400_000))
    assert 100_000 < len(lines) < 2 * 1024 * 1024 / 8
    assert (tmp_path / "replicas" / id / "log").stat().st_blocks * 512 <= 2 * 1024 * 1024 + 4096


def test_a_replica_that_uses_too_much_memory_is_ended_and_says_so(processes: ProcessRuntime):
    greedy = "import time; kept = b'x' * 100_000_000; time.sleep(1000)"
    id = processes.create(wanted(1, sys.executable, "-c", greedy, limits=Limits(memory_mib=50)))
    assert ended(processes, id).exit_code == 137
    assert processes.why_ended(id).startswith("out of memory")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become somebody else")
def test_a_process_runs_as_its_user_within_its_ulimits(processes: ProcessRuntime):
    limits = {"nofile": Ulimit(soft=100, hard=200)}
    id = processes.create(wanted(1, "sh", "-c", "id -u; ulimit -n; ulimit -Hn", user="nobody", ulimits=limits))
    assert output(processes, id) == ["65534", "100", "200"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become somebody else")
def test_another_user_reaches_its_own_files_and_nobody_elses():
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o711)
        runtime = ProcessRuntime(Path(folder) / "data", HOME)
        secret = (MountedFile(target="/run/secrets/key", content="s3cret\n"),)
        owner = runtime.create(wanted(1, "cat", "/run/secrets/key", user="nobody", secrets=secret))
        assert output(runtime, owner) == ["s3cret"]
        theirs = f"{folder}/data/replicas/{owner}/root/run/secrets/key"
        other = runtime.create(wanted(2, "cat", theirs, user="daemon"))
        assert "Permission denied" in output(runtime, other)[0]
        home = runtime.create(wanted(3, "sh", "-c", "echo $HOME $USER", user="daemon"))
        assert output(runtime, home) == ["/usr/sbin daemon"]
        for id in (owner, other, home):
            runtime.remove(id)


def test_another_installation_does_not_see_them(processes: ProcessRuntime, tmp_path: Path):
    processes.create(wanted())
    assert ProcessRuntime(tmp_path, HOME + "other").list_replicas() == ()
