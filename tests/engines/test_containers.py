"""Features that only containers have, on Docker and Podman."""

import io
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import msgspec
import pytest
from engine_case import HOME, ended, output, seen, wanted
from project_paths import HARNESSES
from waiting import until

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, EngineAway, EngineRefused, ReplicaKey
from raftyard.actors.state.specs.containers import (
    EngineOptions,
    Healthcheck,
    Mount,
    MountedFile,
    Network,
    StartCommand,
    Subnet,
    Ulimit,
)
from raftyard.actors.state.specs.service import HostPort, Limits, Reservations

pytestmark = pytest.mark.engines

IMAGE = "busybox:1"


MIB = 1024 * 1024
LIMITS = (
    {"memory.max": f"{64 * MIB}", "memory.low": f"{32 * MIB}", "cpu.max": "25000 100000"}
    if Path("/sys/fs/cgroup/cgroup.controllers").exists()
    else {
        "memory/memory.limit_in_bytes": f"{64 * MIB}",
        "memory/memory.memsw.limit_in_bytes": f"{64 * MIB}",
        "cpu/cpu.shares": "512",
        "cpu/cpu.cfs_quota_us": "25000",
        "cpu/cpu.cfs_period_us": "100000",
    }
)
"""What the kernel is told for the limits below, by the files of version 2 or 1 of its control groups. Recent kernels
ignore the reservation of memory in version 1."""


def container(task: int = 1, *command: str, **spec: Any) -> DesiredReplica:
    return wanted(task, *command, kind="container", image=IMAGE, **spec)


def told(containers: DockerRuntime, *command: str, **spec: Any) -> list[str]:
    """What a container with this spec writes."""
    id = containers.create(container(1, *command, **spec))
    lines = output(containers, id)
    containers.remove(id)
    return lines


def test_everything_that_a_spec_asks_for_is_carried_out(containers: DockerRuntime):
    script = """
        echo $(id -u) $(id -g) $(id -G)
        hostname
        grep db.example /etc/hosts | tr '\t' ' '
        df -m /cache /dev/shm | awk 'NR > 1 {print $2}'
        cat /proc/sys/net/ipv4/ip_unprivileged_port_start
        ulimit -n; ulimit -Hn
        grep CapBnd /proc/self/status | tr '\t' ' '
        cd /sys/fs/cgroup
    """
    script += f"cat {' '.join(LIMITS)}"
    lines = told(
        containers,
        *("sh", "-c", script),
        user="1000:1001",
        group_add=("1002",),
        hostname="web-1",
        extra_hosts=("db.example=10.1.2.3",),
        volumes=(Mount(type="tmpfs", target="/cache", size_mib=3),),
        shm_size_mib=5,
        sysctls={"net.ipv4.ip_unprivileged_port_start": "70"},
        ulimits={"nofile": Ulimit(soft=100, hard=200), "nproc": Ulimit(soft=1000, hard=1000)},
        cap_drop=("ALL",),
        cap_add=("NET_BIND_SERVICE",),
        limits=Limits(memory_mib=64, cpu_milli=250),
        reservations=Reservations(memory_mib=32, cpu_milli=500),
    )
    assert lines == [
        *("1000 1001 1001 1002", "web-1", "10.1.2.3 db.example", "3", "5", "70", "100", "200"),
        *("CapBnd: 0000000000000400", *LIMITS.values()),
    ]


def test_a_read_only_container_has_its_files(containers: DockerRuntime):
    secret = MountedFile(target="/run/secrets/key", content="s3cret\n", uid=1000, mode=0o400)
    config = MountedFile(target="/etc/app/app.conf", content="port=1\n")
    script = "cat /run/secrets/key /etc/app/app.conf; stat -c '%u %a' /run/secrets/key; touch /x 2>/dev/null || echo no"
    files = {"secrets": (secret,), "configs": (config,)}
    assert told(containers, "sh", "-c", script, user="1000", read_only=True, **files) == [
        *("s3cret", "port=1", "1000 400", "no"),
    ]


def test_init_passes_signals_on(containers: DockerRuntime):
    try:
        id = containers.create(container(1, "sleep", "1000", init=True))
    except EngineRefused as refused:
        pytest.skip(str(refused))  # Podman needs the package catatonit for it.
    until(lambda: seen(containers, id).state == "running")
    containers.stop(id, "")
    assert ended(containers, id).exit_code == 143


def test_a_terminal_is_one(containers: DockerRuntime):
    assert told(containers, "sh", "-c", "test -t 1 && echo terminal", tty=True) == ["terminal"]


def test_services_of_a_stack_find_each_other_by_name(containers: DockerRuntime):
    networks = {"front": Network(aliases=("api",)), "back": Network(internal=True)}
    containers.create(container(1, "httpd", "-f", "-p", "80", networks=networks, working_dir="/etc"))
    script = "for name in web shop_web api; do wget -qO- http://$name/passwd; done"
    assert len(told2(containers, script, {"front": Network()})) == 3
    assert len(told2(containers, script.replace(" api", ""), {"back": Network()})) == 2


def told2(containers: DockerRuntime, script: str, networks: dict[str, Network]) -> list[str]:
    """What another service's container writes."""
    id = containers.create(container(2, "sh", "-c", script, networks=networks))
    lines = output(containers, id)
    containers.remove(id)
    return lines


def test_a_port_is_reached_at_the_containers_address(containers: DockerRuntime):
    ports = (HostPort(published=0, target=8080, mode="ingress"), HostPort(published=18080, target=8080))
    server = container(1, "httpd", "-f", "-p", "8080", working_dir="/etc", ports=ports)
    one = seen(containers, containers.create(server))
    assert one.ports == ((8080, 8080), (8080, 8080))
    for place in (f"{one.address}:8080", "127.0.0.1:18080"):
        asked = ["curl", "-s", "--retry", "5", "--retry-connrefused", f"http://{place}/passwd"]
        assert "root" in subprocess.run(asked, capture_output=True, text=True, check=True).stdout


def test_ports_are_published_where_addresses_are_out_of_reach(containers: DockerRuntime):
    containers.list_replicas()
    containers._api.publishes_at = "127.0.0.1"  # as with rootless engines and Docker Desktop
    ports, check = (HostPort(published=0, target=8080, mode="ingress"),), Healthcheck(tcp=8081)
    script = "httpd -p 8081; exec httpd -f -p 8080"
    id = containers.create(container(1, "sh", "-c", script, working_dir="/etc", ports=ports, healthcheck=check))
    one = seen(containers, id)
    assert one.address == "127.0.0.1" and [inside for inside, _ in one.ports] == [8080, 8081]
    for _, port in one.ports:
        asked = ["curl", "-s", "--retry", "9", "--retry-all-errors", f"http://127.0.0.1:{port}/passwd"]
        assert "root" in subprocess.run(asked, capture_output=True, text=True, check=True).stdout


def test_a_container_that_cannot_be_started_has_ended_with_a_reason(containers: DockerRuntime):
    for task, spec in ((1, {"command": "ngnix"}), (2, {"user": "nobody-here"})):
        id = containers.create(container(task, spec.pop("command", "true"), **spec))
        one = seen(containers, id)
        assert (one.state, one.has_run, one.exit_code != 0) == ("ended", True, True)
        assert ("ngnix" if task == 1 else "nobody-here") in containers.why_ended(id)


def test_commands_run_after_the_start_and_a_failed_one_is_reported(containers: DockerRuntime):
    commands = (
        StartCommand(command=("sh", "-c", "echo $A $(pwd) > /tmp/made"), working_dir="/bin", env={"A": "1"}),
        StartCommand(command=("sh", "-c", "cat /tmp/made; exit 3")),
    )
    options = EngineOptions(post_start=commands)
    id = containers.create(container(1, "sleep", "1000", engine_options=options))

    until(lambda: seen(containers, id).start_problem)

    assert seen(containers, id).start_problem == "sh: exit code 3: 1 /bin"
    assert seen(containers, id).state == "running"


def test_the_stop_signal_follows_the_commands_even_if_one_fails(containers: DockerRuntime):
    commands = (StartCommand(command=("sh", "-c", "echo saved >/tmp/state")), StartCommand(command=("false",)))
    script = "trap 'cat /tmp/state' TERM; echo ready; while :; do sleep 1000 & wait; done"
    options = EngineOptions(pre_stop=commands)
    id = containers.create(container(1, "sh", "-c", script, engine_options=options, stop_grace_period_s=1))
    until(lambda: containers.logs(id, 0, None))

    containers.stop(id, "")

    assert ended(containers, id).exit_code == 137, "it ignores the signal, and is killed after its grace period"
    assert [line.text for line in containers.logs(id, 0, None)] == ["ready", "saved"]


def test_a_container_shares_the_memory_and_processes_of_another_service(containers: DockerRuntime):
    owner = container(1, "sh", "-c", "echo shared >/dev/shm/a; echo ready; exec sleep 1234", ipc="shareable")
    options = EngineOptions(ipc_of=f"service:{owner.service}", pid_of=f"service:{owner.service}")
    guest = container(2, "sh", "-c", "cat /dev/shm/a; grep -c 1234 /proc/1/cmdline", engine_options=options)
    with pytest.raises(EngineRefused, match="runs on this host"):
        containers.create(guest)
    owner_id = containers.create(owner)
    until(lambda: containers.logs(owner_id, 0, None))
    with pytest.raises(EngineRefused, match="into one stack"):
        containers.create(msgspec.structs.replace(guest, stack="other"))
    with pytest.raises(EngineRefused, match="with another container"):
        containers.create(container(2, "true", engine_options=EngineOptions(pid_of=f"container:{owner_id}")))

    id = containers.create(guest)

    ended(containers, id)
    assert [line.text for line in containers.logs(id, 0, None)] == ["shared", "1"]
    containers.remove(id)  # Podman does not remove its owner first.


def test_a_missing_image_is_gone_and_leaves_nothing(containers: DockerRuntime):
    with pytest.raises(EngineRefused, match="image nosuch:1 is not on this machine") as refused:
        containers.create(wanted(1, kind="container", image="nosuch:1"))
    assert refused.value.is_gone
    assert containers.list_replicas() == ()


def test_the_machine_is_out_of_reach_unless_a_setting_allows_it(containers: DockerRuntime, tmp_path: Path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "way-out").symlink_to("/")
    refusals = {
        "ALLOW_PRIVILEGED": {"privileged": True},
        "ALLOW_MOUNTS": {"volumes": (Mount(type="bind", source=f"{tmp_path}/data/way-out/etc", target="/x"),)},
        "ALLOW_MOUNTS=.*/run/docker.sock": {"volumes": (Mount(type="bind", source="/run/docker.sock", target="/x"),)},
    }
    containers._access._policy = Policy(mounts=(f"{tmp_path}/data",))
    for setting, spec in refusals.items():
        with pytest.raises(EngineRefused, match=setting):
            containers.create(container(1, **spec))
    bind = Mount(type="bind", source=f"{tmp_path}/data/new", target="/data")
    assert told(containers, "sh", "-c", "echo 1 > /data/x; cat /data/x", volumes=(bind,)) == ["1"]
    assert (tmp_path / "data" / "new" / "x").read_text() == "1\n"


STARTS_AND_DIES = """
import os, signal, sys, threading
from pathlib import Path
from engine_case import HOME, wanted
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
runtime = DockerRuntime(sys.argv[1], HOME, Path(sys.argv[2]))
runtime.create(wanted(1, "sleep", "1000", kind="container", image="busybox:1"))
runtime._complete = lambda *_: os.kill(os.getpid(), signal.SIGKILL)
runtime.create(wanted(2, "sleep", "1000", kind="container", image="busybox:1"))
"""


def test_containers_of_a_killed_program_are_found_again(containers: DockerRuntime, tmp_path: Path):
    environment = os.environ | {"PYTHONPATH": HARNESSES}
    arguments = [sys.executable, "-c", STARTS_AND_DIES, containers._api.url, str(tmp_path)]
    assert subprocess.run(arguments, env=environment, check=False).returncode == -signal.SIGKILL
    whole, half = containers.list_replicas()
    assert (whole.key.task, whole.state, whole.whole) == (1, "running", True)
    assert (half.key.task, half.state, half.whole, half.has_run) == (2, "created", False, False)


def test_two_installations_share_nothing_by_accident_and_one_that_is_gone_leaves_its_data(
    containers: DockerRuntime, tmp_path: Path
):
    other = DockerRuntime(containers._api.url, "home2", tmp_path / "other")
    volumes = (Mount(source="db", target="/data"),)
    first = containers.create(container(1, "sh", "-c", "echo kept > /data/file", volumes=volumes))
    ended(containers, first)
    read = msgspec.structs.replace(container(1, "cat", "/data/file", volumes=volumes), key=ReplicaKey("home2", "0", 1))
    for what, spec in (("volume shop_db", read.spec), ("network shop_default", container(1, "true").spec)):
        with pytest.raises(EngineRefused, match=f"the {what} is in use by another Raftyard"):
            other.create(msgspec.structs.replace(read, spec=spec))

    containers.remove(first)
    second = other.create(read)
    assert output(other, second) == ["kept"]
    other.remove(second)
    other.prune(frozenset())


def test_an_engine_that_is_not_there_is_away(tmp_path: Path):
    nobody = DockerRuntime(f"unix://{tmp_path}/nobody.sock", HOME, tmp_path)
    with pytest.raises(EngineAway, match=r"nobody\.sock does not answer"):
        nobody.list_replicas()


def test_the_images_own_check_is_told(containers: DockerRuntime):
    dockerfile = f"FROM {IMAGE}\nHEALTHCHECK --interval=7s --retries=2 CMD true\n"
    with containers._api.client() as client:
        list(client.build(fileobj=io.BytesIO(dockerfile.encode()), tag="raftyard-test:check", rm=True))
    try:
        one = wanted(1, kind="container", image="raftyard-test:check")
        assert seen(containers, containers.create(one)).healthcheck == Healthcheck(
            test=("CMD-SHELL", "true"), interval_s=7, retries=2
        )
    finally:
        for left in containers.list_replicas():
            containers.remove(left.id)
        with containers._api.client() as client:
            client.remove_image("raftyard-test:check")


def test_a_replica_has_its_fixed_address_in_a_network_of_an_exact_name(containers: DockerRuntime):
    network = Network(
        exact_name=True,
        ipv4_address="10.211.5.7",
        subnets=(Subnet(subnet="10.211.5.0/24", gateway="10.211.5.1"),),
    )
    lines = told(containers, "sh", "-c", "ip -4 addr show eth0 | grep inet", networks={"raftyard-lan": network})
    assert "10.211.5.7/24" in lines[0]


def test_a_replica_is_in_the_network_of_another_service(containers: DockerRuntime):
    other = containers.create(container(7, "sleep", "1000"))
    lines = told(containers, "ip", "-4", "addr", "show", "eth0", network_mode="service:shop_web")
    assert seen(containers, other).address in " ".join(lines)
    containers.remove(other)
    with pytest.raises(EngineRefused, match="no container of shop_web runs"):
        containers.create(container(1, "hostname", network_mode="service:shop_web"))


def test_a_tmpfs_has_the_options_that_it_is_given(containers: DockerRuntime):
    mounts = (Mount(type="tmpfs", target="/run", size_mib=2, options="mode=1750"),)
    assert told(containers, "stat", "-c", "%a", "/run", volumes=mounts) == ["1750"]


def test_a_volume_of_the_machine_needs_the_setting_that_a_bind_mount_needs(containers: DockerRuntime):
    options = {"type": "nfs", "o": "bind", "device": "/"}
    with pytest.raises(EngineRefused, match="ALLOW_PRIVILEGED"):
        containers.create(container(1, "ls", volumes=(Mount(target="/a", source="a", driver_opts=options),)))
