"""An engine blocks the traffic of its machine for a limited time. A container stands for another host."""

import subprocess
import urllib.request

import pytest
from engine_case import wanted
from waiting import until

from raftyard.actors.messages.drills import HostOutage
from raftyard.actors.runtimes.containers.runtime import DockerRuntime

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

SERVE = "echo served >/tmp/index.html; httpd -p 8000 -h /tmp; exec httpd -f -p 80 -h /tmp"
ADDRESSES = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"


def answers(address: str, port: int) -> bool:
    try:
        with urllib.request.urlopen(f"http://{address}:{port}/", timeout=0.5) as answer:
            return bool(answer.read() == b"served\n")
    except OSError:
        return False


def test_a_peer_is_blocked_except_for_spared_ports_until_the_time_is_up(containers: DockerRuntime) -> None:
    id = containers.create(wanted(1, "sh", "-c", SERVE, kind="container", image="busybox:1"))
    inspect = ["docker", "--host", containers.address, "inspect", "--format", ADDRESSES, id]
    peer = subprocess.run(inspect, capture_output=True, text=True, check=True).stdout.strip()
    until(lambda: answers(peer, 80))
    outage = HostOutage(for_s=10, peers=(peer,), spared_ports=(22, 8000), closed_ports=(8080,))

    containers.block_traffic(outage, True)
    assert answers(peer, 80), "a trial changes nothing"
    containers.block_traffic(outage, False)

    assert not answers(peer, 80) and answers(peer, 8000)
    until(lambda: answers(peer, 80))
