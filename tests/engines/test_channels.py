"""Commands in replicas and connections to their ports, on every engine."""

import random
import sys
from pathlib import Path
from typing import Any

import pytest
from channel_client import ChannelClient
from docker import APIClient
from engine_case import HOME, seen, wanted
from waiting import until

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import ObservedReplica, Runtime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.service import HostPort

pytestmark = pytest.mark.engines


ECHO = """
import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    client, _ = server.accept()
    while data := client.recv(65536):
        client.sendall(data)
    client.close()
"""


def replica_of(runtime: Runtime) -> ObservedReplica:
    """A replica that sends back what its port 8080 receives."""
    settings: dict[str, Any] = {"env": {"COLOR": "blue"}, "ports": (HostPort(target=8080, published=18080),)}
    if isinstance(runtime, ProcessRuntime):
        one = wanted(1, sys.executable, "-c", ECHO, **settings)
    else:
        one = wanted(1, "nc", "-ll", "-p", "8080", "-e", "cat", kind="container", image="busybox:1", **settings)
    id = runtime.create(one)
    return until(lambda: (replica := seen(runtime, id)) and replica.state == "running" and replica)


def test_a_command_has_what_its_replica_has_and_everything_arrives(runtime: Runtime) -> None:
    replica = replica_of(runtime)
    data = bytes(range(256)) * 12_000
    script = 'cat; echo "$COLOR $SIZE $PWD" >&2; exit 7'
    client = ChannelClient(
        runtime, replica, "sh", "-c", script, stdin=True, env={"SIZE": "5"}, working_dir="/tmp", user="0"
    )
    assert client.exchange(data) == (7, data, b"blue 5 /tmp\n")
    assert until(lambda: ChannelClient(runtime, replica, port=8080).exchange(data)[:2] == (0, data))

    assert ChannelClient(runtime, replica, "nothing-like-this").exchange(b"")[0] in (126, 127)
    assert ChannelClient(runtime, replica, "cat").exchange(b"") == (0, b"", b"")

    terminal = ChannelClient(runtime, replica, "sh", stdin=True, tty=True, rows=33, columns=99)
    terminal.send(b"stty size; echo $((6 * 7))\r")
    terminal.read_until(b"33 99\r\n42\r\n")
    terminal.end.resize(44, 55)
    terminal.send(b"while ! stty size | grep 44; do sleep 0.01; done\r")
    terminal.read_until(b"44 55\r\n")
    terminal.send(b"exit 3\r")
    assert terminal.exchange(b"")[0] == 3

    waiting = ChannelClient(
        runtime, replica, "sh", "-c", "trap 'exit 5' TERM; echo ready; while :; do sleep 0.01; done"
    )
    waiting.read_until(b"ready\n")
    waiting.end.signal("TERM")
    assert waiting.exchange(b"")[0] == 5

    number = str(random.randrange(10**9))  # Processes see those of other tests.
    killed = ChannelClient(runtime, replica, "sh", "-c", f"echo $$; exec sleep {number}")
    killed.read_until(b"\n")
    killed.end.close()
    until(lambda: killed.buffers.exit_code is not None)
    lists = ("sh", "-c", "cat /proc/[0-9]*/cmdline | tr '\\0' ' '")
    until(lambda: f"sleep {number}".encode() not in ChannelClient(runtime, replica, *lists).exchange(b"")[1])


def test_a_signal_arrives_although_the_engine_does_not_know_the_process_yet(
    containers: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = ChannelClient(containers, replica_of(containers), "sh", "-c", "echo ready; exec sleep 20")
    command.read_until(b"ready\n")
    inspect, early = APIClient.exec_inspect, [{"Running": True, "Pid": 0, "ExitCode": None}] * 2
    monkeypatch.setattr(APIClient, "exec_inspect", lambda *arguments: early.pop() if early else inspect(*arguments))
    command.end.signal("KILL")
    assert command.exchange(b"")[0] == 137


def test_a_command_can_begin_with_the_entrypoint_of_the_image(containers: DockerRuntime) -> None:
    id = containers.create(wanted(1, "sleep", "1000", kind="container", image="traefik/whoami", entrypoint=()))
    replica = until(lambda: (one := seen(containers, id)) and one.state == "running" and one)
    assert b"Usage" in ChannelClient(containers, replica, "--help", entrypoint=True).exchange(b"")[2]
    assert ChannelClient(containers, replica, "--help").exchange(b"")[0] in (126, 127)


def test_commands_end_with_their_replica_even_if_the_server_has_restarted(
    processes: ProcessRuntime, tmp_path: Path
) -> None:
    id = processes.create(wanted(1))
    replica = until(lambda: (one := seen(processes, id)) and one.state == "running" and one)
    command = ChannelClient(processes, replica, "sh", "-c", "echo started; sleep 87654")
    command.read_until(b"started\n")
    ProcessRuntime(tmp_path, HOME).remove(id)
    assert command.exchange(b"")[0] == 137
