"""Containers in an internal network, and the containers of a trial, do not reach a mail server outside."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from engine_case import HOME, Raftyard, ask_engine, engine_socket, seen, wanted
from moving_project import MovingProject
from msgspec.structs import replace
from network_hosts import Namespace
from outside import HOST, MAIL_PORT, OUTSIDE, MailServer, can_send_mail, outside_machine
from restic_case import PASSWORD, RESTIC, repository_in, restic
from waiting import until
from yard_process import YardProcess, free_base

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, EngineRefused
from raftyard.actors.runtimes.leftovers import left_containers, remove_containers
from raftyard.actors.state.specs.containers import Network

pytestmark = pytest.mark.engines
SERVER = ["sh", "-c", "echo hello >/tmp/index.html; exec httpd -f -p 80 -h /tmp"]
SERVICE = {"image": "busybox:1", "command": SERVER, "stop_signal": "SIGKILL", "restart": "always"}
Outside = tuple[Namespace, MailServer]


@pytest.fixture(autouse=True)
def outside() -> Iterator[Outside]:
    with outside_machine() as machine:
        yield machine


@pytest.fixture(autouse=True)
def podman_forwards() -> Iterator[None]:
    """Docker runs here too, and drops what no rule accepts. Podman writes no rules for its internal networks."""
    rule = ["FORWARD", "-i", "podman+", "-o", "podman+", "-j", "ACCEPT"]
    subprocess.run(["iptables", "-A", *rule], check=True)
    yield
    subprocess.run(["iptables", "-D", *rule], check=True)


def web_server(task: int, **spec: Any) -> DesiredReplica:
    return wanted(task, *SERVER, kind="container", image="busybox:1", **spec)


def fetch(engine: str, container: str, host: str) -> str:
    return ask_engine(engine, "exec", container, "sh", "-c", f"wget -q -T 3 -O - http://{host} || true")


def list_tables() -> str:
    return subprocess.run(["nft", "list", "tables", "inet"], capture_output=True, text=True, check=True).stdout


def test_a_network_closes_and_opens_around_the_containers_in_it(containers: DockerRuntime) -> None:
    engine = containers.address
    stays, stopped = containers.create(web_server(1)), containers.create(web_server(2))
    containers.kill(stopped)
    address = seen(containers, stays).address
    assert can_send_mail(engine, stays)

    for task, internal in ((3, True), (4, False)):
        new = containers.create(web_server(task, networks={"default": Network(internal=internal)}))
        assert [can_send_mail(engine, id) for id in (stays, new)] == [not internal] * 2
        assert (seen(containers, stays).address, seen(containers, new).outdated_networks) == (address, ())
        assert fetch(engine, new, "web-1") == "hello"
    ask_engine(engine, "start", stopped)
    assert can_send_mail(engine, stopped)


@pytest.mark.release("long-engine-tests")
def test_a_stack_does_not_open_a_network_that_somebody_else_has_created(containers: DockerRuntime) -> None:
    ask_engine(containers.address, "network", "create", "--internal", "by-hand")
    id = containers.create(web_server(1, networks={"by-hand": Network(exact_name=True)}))
    assert not can_send_mail(containers.address, id)
    containers.remove(id)
    ask_engine(containers.address, "network", "rm", "by-hand")


def test_the_containers_of_a_trial_only_reach_each_other(containers: DockerRuntime) -> None:
    engine = containers.address
    specs = [web_server(1), web_server(2), web_server(3, stack=""), web_server(4, network_mode="bridge")]
    with closing(MailServer()):
        ids = [containers.create(replace(spec, is_confined=True)) for spec in specs]
        assert not any(can_send_mail(engine, id, address) for id in ids[1:] for address in (OUTSIDE, HOST))
        assert fetch(engine, ids[0], "web-2") == "hello"
        build = ask_engine(engine, "run", "--detach", "busybox:1", "sleep", "100")
        assert can_send_mail(engine, build) and can_send_mail(engine, build, HOST)
        ask_engine(engine, "rm", "--force", build)
    with pytest.raises(EngineRefused, match="a trial must not reach the outside.*network_mode: host"):
        containers.create(replace(web_server(5, network_mode="host"), is_confined=True))

    api = EngineApi(engine)
    remove_containers(api, [replace(found, grace_s=0) for found in left_containers(api) if found.home == HOME])
    assert HOME not in list_tables()


@pytest.mark.release("takeovers")
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("raftyard", "networks"),
    [("docker", "ours"), ("docker", "docker"), ("docker", "compose"), ("podman", "ours")],
    indirect=["raftyard"],
)
def test_up_applies_internal_in_both_directions(raftyard: Raftyard, tmp_path: Path, networks: str) -> None:
    engine = raftyard.environment["DOCKER_HOST"]

    def write_file(*, internal: bool) -> None:
        services = {"web": SERVICE | {"depends_on": ["db"]}, "db": SERVICE}
        ours = {"x-raftyard": {"docker_networks": True}} if networks == "docker" else {}
        site.write(json.dumps({"services": services, "networks": {"default": {"internal": internal}}} | ours))

    def check(*, internal: bool) -> None:
        [web], [db] = [
            site.run(f"docker ps -q -f label=raftyard.service=site_{name}").split() for name in ("web", "db")
        ]
        assert [can_send_mail(engine, id) for id in (web, db)] == [not internal] * 2
        assert (fetch(engine, web, "db"), fetch(engine, db, "web")) == ("hello", "hello")
        assert "old settings" not in site.run("raftyard status")

    with closing(MovingProject(tmp_path / "site", raftyard.environment)) as site:
        write_file(internal=False)
        site.run("docker compose up -d" if networks == "compose" else "raftyard up")
        write_file(internal=True)
        site.run("raftyard up --yes")
        check(internal=True)
        write_file(internal=False)
        assert "site_default is no longer internal" in site.run("raftyard up")
        check(internal=False)
        write_file(internal=True)
        site.run("raftyard up --no-deps web")
        check(internal=True)


@pytest.mark.release("long-engine-tests")
@pytest.mark.timeout(300)
@pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")
def test_a_restored_trial_serves_its_site_and_sends_no_mail(tmp_path: Path, outside: Outside) -> None:
    visitor, mail = outside
    engine, base, to = engine_socket("docker"), free_base(), repository_in(tmp_path)
    settings = {"DOCKER_HOST": engine, "RUNTIME": "container", "NODES": "1", "TOKEN": "token", "PORT": str(base)}
    settings |= {"PUBLISH_HOST": "0.0.0.0", "ALLOW_MOUNTS": str(to), "RESTIC_PASSWORD": PASSWORD}
    send = f"timeout 2 nc {OUTSIDE} {MAIL_PORT} </dev/null"
    ports = [f"{base + 50}:80", {"published": base + 51, "target": 80, "mode": "host"}]
    web = {"command": ["sh", "-c", f"{send}; exec httpd -f -p 80 -h /data"], "volumes": ["data:/data"], "ports": ports}
    schedule = {"mode": "cron", "schedule": "*/5 * * * * *"}
    letters = {"image": "busybox:1", "command": ["sh", "-c", send], "x-raftyard": schedule}
    volumes = {"data": {"x-raftyard": {"backup": {"to": str(to), "password": PASSWORD}}}}
    site = MovingProject(tmp_path / "site", os.environ | settings)
    site.write(json.dumps({"services": {"web": SERVICE | web, "letters": letters}, "volumes": volumes}))
    restic(to, "forget", "latest")

    def serve(data: str) -> YardProcess:
        yard = YardProcess(site.folder, "--data", data, **settings)
        yard.wait_for_line("leads cluster 0")
        return yard

    def lose(yard: YardProcess, data: str) -> None:
        yard.stop()
        site.run(f"raftyard replicas remove {data} --yes")
        site.run("docker volume rm --force site_data")

    def visit(port: int) -> str:
        command = visitor.inside("curl", "--silent", "--noproxy", "*", "--max-time", "3", f"http://{HOST}:{port}")
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()

    original = serve("old")
    try:
        site.run("raftyard up --yes")
        site.run("raftyard exec site_web sh -c 'echo orders >/data/index.html'")
        until(lambda: len(mail.visitors) >= 2)
        site.run("raftyard volume backup site_data")
        restore = re.search("raftyard restore .*", site.run(f"raftyard backup --to {to}"))[0]
    finally:
        lose(original, "old")
    mail.visitors.clear()

    site.run(f"{restore} --trial --data new")
    trial = serve("new")
    try:
        until(lambda: [visit(base + 50), visit(base + 51)] == ["orders"] * 2, 90)
        subprocess.run(["nft", "delete", "table", "inet", re.search(r"raftyard_\w+", list_tables())[0]], check=True)
        site.run("raftyard up --force-recreate --yes")  # The rules are gone, as after a reboot.
        assert visit(base + 50) == "orders"
        assert "suspended" in site.run("raftyard ps")
        assert site.run("raftyard exec site_web wget -q -O - http://web") == "orders"
        assert mail.visitors == []
    finally:
        lose(trial, "new")
    assert "raftyard_" not in list_tables()
