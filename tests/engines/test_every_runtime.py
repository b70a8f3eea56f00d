"""Every runtime passes the same tests: processes, Docker and Podman."""

import os
import subprocess
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from typing import Any

import msgspec
import pytest
from engine_case import HOME, clear, ended, engine_socket, output, seen, wanted
from waiting import until

from raftyard.actors.messages import ReadOutput
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import (
    DesiredReplica,
    EngineConflict,
    EngineRefused,
    OutputSources,
    Runtime,
)
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Healthcheck, Mount, MountedFile
from raftyard.actors.state.specs.service import HostPort, Limits

pytestmark = pytest.mark.engines


@dataclass
class Case:
    runtime: Runtime

    def wanted(self, task: int = 1, *command: str, **spec: Any) -> DesiredReplica:
        if isinstance(self.runtime, ProcessRuntime):
            return wanted(task, *command, **spec)
        return wanted(task, *command, kind="container", image="busybox:1", **spec)

    def create(self, task: int = 1, *command: str, **spec: Any) -> str:
        return self.runtime.create(self.wanted(task, *command, **spec))


@pytest.fixture
def case(runtime: Runtime) -> Case:
    return Case(runtime)


def test_a_replica_runs_until_it_is_stopped_and_is_seen_until_it_is_removed(case: Case):
    id = case.create(
        1, "sh", "-c", "trap 'exit 5' USR1; echo ready; while :; do sleep 0.01; done", stop_signal="SIGUSR1"
    )
    until(lambda: case.runtime.logs(id, 0, None))
    one = seen(case.runtime, id)
    assert (one.state, one.whole, one.has_run, one.exit_code) == ("running", True, True, None)
    assert (one.key, one.digest, one.node, one.service, one.slot) == (
        case.wanted().key,
        "d1",
        "node_0",
        "shop_web",
        1,
    )

    case.runtime.stop(id, "")
    assert ended(case.runtime, id).exit_code == 5
    case.runtime.remove(id)
    assert case.runtime.list_replicas() == ()


def test_a_replica_that_ignores_its_signal_is_killed(case: Case):
    id = case.create(1, "sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.01; done")
    until(lambda: case.runtime.logs(id, 0, None))
    case.runtime.stop(id, "SIGTERM")
    assert seen(case.runtime, id).state == "running"
    case.runtime.kill(id)
    assert ended(case.runtime, id).exit_code == 137


def test_an_ended_replica_keeps_its_exit_code_and_the_reason(case: Case):
    id = case.create(1, "sh", "-c", "echo no such database >&2; exit 3")
    assert ended(case.runtime, id).exit_code == 3
    assert case.runtime.why_ended(id) == "exit code 3\nno such database"


def test_the_output_of_a_removed_replica_can_be_searched(case: Case):
    id = case.create(1, "sh", "-c", "echo ready; echo No Database >&2; exit 3")
    one = ended(case.runtime, id)
    assert sorted(line.text for line in case.runtime.keep_output(one)) == ["No Database", "ready"]
    case.runtime.remove(id)
    asked = ReadOutput(ref=1, reply_to="", cluster="0", service="shop_web", search="database", stacks=("shop",))
    [line] = case.runtime.begin_reading(1, asked, OutputSources())["lines"]
    assert (line["task"], line["slot"], line["node"], line["text"]) == (1, 1, "node_0", "No Database")


def test_a_task_has_one_replica(case: Case):
    case.create()
    with pytest.raises(EngineConflict):
        case.create()
    assert len(case.runtime.list_replicas()) == 1


def test_a_replica_that_has_run_is_never_started_again(case: Case):
    id = case.create(1, "sh", "-c", "echo ran")
    ended(case.runtime, id)
    try:
        case.runtime.start(id)
    except EngineRefused:
        pass
    assert output(case.runtime, id) == ["ran"]


def test_environment_working_directory_and_entrypoint_are_as_asked_for(case: Case):
    id = case.create(
        1, "-c", 'echo "$GREETING"; pwd', entrypoint=("sh",), env={"GREETING": "a b=c"}, working_dir="/tmp"
    )
    assert output(case.runtime, id) == ["a b=c", os.path.realpath("/tmp")]


def test_secrets_and_configs_are_files(case: Case):
    secret = MountedFile(target="/run/secrets/key", content="czNjcmV0Cg==", is_base64=True, mode=0o400)
    config = MountedFile(target="/etc/app/app.conf", content="port=1\n")
    id = case.create(1, "cat", "/run/secrets/key", "/etc/app/app.conf", secrets=(secret,), configs=(config,))
    assert output(case.runtime, id) == ["s3cret", "port=1"]


def test_a_named_volume_outlives_its_replicas(case: Case):
    volumes = (Mount(source="db", target="/data"),)
    first = case.create(1, "sh", "-c", "echo kept > file", working_dir="/data", volumes=volumes)
    assert ended(case.runtime, first).exit_code == 0
    case.runtime.remove(first)
    assert output(case.runtime, case.create(2, "cat", "/data/file", volumes=volumes)) == ["kept"]


def test_too_much_memory_ends_a_replica(case: Case):
    greedy = "x=xxxxxxxxxxxxxxxx; while :; do x=$x$x; done"
    id = case.create(1, "sh", "-c", greedy, limits=Limits(memory_mib=50))
    assert ended(case.runtime, id).exit_code not in (0, None)


def test_a_check_runs_in_the_replica(case: Case):
    id = case.create(1, "sh", "-c", "echo > ready; sleep 1000", working_dir="/tmp")
    one = until(lambda: (it := seen(case.runtime, id)) and it.state == "running" and it)

    def check(*test: str, timeout_s: float = 30.0) -> str:
        return case.runtime.is_healthy(one, Healthcheck(test=test, timeout_s=timeout_s))

    assert check("CMD", "true") == ""
    assert check("CMD-SHELL", "echo broken; exit 4") == "the check ended with 4: broken"
    assert "no-such" in check("CMD", "no-such-command")


def test_a_check_that_takes_too_long_is_ended_with_all_that_it_started(case: Case):
    one = until(
        lambda: (
            seen(case.runtime, case.create()) if not case.runtime.list_replicas() else case.runtime.list_replicas()[0]
        )
    )
    slow = Healthcheck(test=("CMD-SHELL", "sleep 4321; true"), timeout_s=0.5)
    assert case.runtime.is_healthy(one, slow) == "the check did not end within 0.5 s"
    until(lambda: not running("4321"))
    assert case.runtime.is_healthy(one, Healthcheck(test=("CMD", "true"))) == ""


def running(word: str) -> bool:
    """Whether a process of this machine has this argument."""
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/cmdline", encoding="utf-8", errors="replace") as file:
                if word in file.read().split("\0"):
                    return True
        except OSError:
            pass
    return False


def test_logs_begin_after_a_time_and_end_with_the_last_lines(case: Case):
    counts = "trap 'echo 6' USR1; for i in 1 2 3 4 5; do echo $i; done; while :; do sleep 0.01; done"
    id = case.create(1, "sh", "-c", counts)
    until(lambda: len(case.runtime.logs(id, 0, None)) == 5)
    last = case.runtime.logs(id, 0, 2)
    assert [line.text for line in last] == ["4", "5"]
    case.runtime.stop(id, "SIGUSR1")
    news = until(lambda: case.runtime.logs(id, last[-1].time_ns, None))
    assert [line.text for line in news] == ["6"]
    assert abs(news[0].time_ns / 1e9 - time.time()) < 60


def test_usage_is_told_of_those_that_run(case: Case):
    id = case.create(1, "sh", "-c", "while :; do :; done")
    until(lambda: (case.runtime.usage((id, "gone")).get(id) or none).cpu_milli > 100)
    usage = case.runtime.usage((id, "gone"))
    assert list(usage) == [id] and usage[id].memory_mib > 0


class none:
    cpu_milli = 0.0


def test_an_event_says_that_a_replica_has_ended(case: Case):
    events = case.runtime.events()
    next(events)
    id = case.create(1, "true")
    until(lambda: next(events) is not False and seen(case.runtime, id).state == "ended")
    events.close()


def test_docker_s_list_is_used_again_until_somebody_creates_a_volume(tmp_path):
    runtime = DockerRuntime(socket := engine_socket("docker"), HOME, tmp_path)
    volume = ("docker", "--host", socket, "volume")
    with ExitStack() as undo:
        next(undo.enter_context(closing(runtime.events())))
        undo.callback(clear, runtime)
        runtime.create(wanted(1, image="busybox:1", kind="container"))
        before = until(lambda: (listed := runtime.list_replicas()) is runtime.list_replicas() and listed)
        subprocess.run([*volume, "create", "by-hand"], check=True)
        undo.callback(subprocess.run, [*volume, "rm", "by-hand"], check=True)
        until(lambda: runtime.list_replicas() is not before, 30)


def test_a_published_port_is_reached_at_the_address_that_it_says(case: Case):
    ports = (HostPort(published=80, target=8080, mode="ingress"),)
    id = case.create(1, "sh", "-c", "sleep 1000", ports=ports)
    one = until(lambda: (it := seen(case.runtime, id)) and it.address and it)
    assert [inside for inside, _ in one.ports] == [8080]


def test_the_next_replica_in_a_slot_has_the_anonymous_volume_of_the_previous_one(case: Case):
    def told(task: int, slot: int, command: str) -> list[str]:
        made = case.wanted(task, "sh", "-c", command, volumes=(Mount(target="/data"),), env={"AT": "/data"})
        id = case.runtime.create(msgspec.structs.replace(made, slot=slot, number=7))
        lines = output(case.runtime, id)
        case.runtime.remove(id)
        return lines

    assert told(1, 1, "touch $AT/a") == []
    assert told(2, 1, "ls $AT") == ["a"]
    assert told(3, 2, "ls $AT") == []
    unused = case.runtime.volumes.unused()
    assert sorted([(one.service, one.number, one.slot) for one in unused]) == [("shop_web", 7, 1), ("shop_web", 7, 2)]
    case.runtime.volumes.remove_unused(tuple([one.name for one in unused]))
    assert case.runtime.volumes.unused() == ()


def test_named_volumes_are_listed_with_their_users_and_only_removed_without_any(case: Case):
    volumes = (Mount(target="/data", source="data"), Mount(target="/own"))
    script = "head -c 3000000 /dev/urandom > $AT/a; echo; sleep 1000"
    id = case.create(1, "sh", "-c", script, volumes=volumes, env={"AT": "/data"})
    until(lambda: case.runtime.logs(id, 0, None))
    assert "shop_data" in [one.name for one in case.runtime.volumes.list_named()]
    assert all("shop_web" not in one.name for one in case.runtime.volumes.list_named())
    [found] = [one for one in case.runtime.volumes.measured() if one.name == "shop_data"]
    assert (found.size_mib, found.users) == (3, ("shop_web",))
    assert abs(time.time() - found.created_s) < 1_000
    with pytest.raises(EngineRefused, match="use"):
        case.runtime.volumes.remove("shop_data")
    case.runtime.kill(id)
    ended(case.runtime, id)
    case.runtime.remove(id)
    case.runtime.volumes.remove("shop_data")
    assert "shop_data" not in [one.name for one in case.runtime.volumes.list_named()]
