"""A Yard is the same on either clock and over HTTP, and leaves its process as it found it."""

import inspect
import logging
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from falcon.testing import simulate_get

from raftyard import CannotStart, Yard
from raftyard.actors import (
    Actor,
    ActorCrashed,
    ChangeService,
    Conflict,
    DescribeService,
    InvalidRequest,
    OrchestratorSettings,
    SystemClosed,
    TimedOut,
    UnknownService,
    Virtual,
    cluster_actor,
    start_orchestrator,
)
from raftyard.actors.scenarios import ScenarioFailed, Simulation
from raftyard.api import Client, create_app

pytestmark = pytest.mark.slow
needs_processes = pytest.mark.skipif(sys.platform == "win32", reason="real replicas need Linux or macOS")
QUICKLY = "update_config: {monitor: 100ms}"


@pytest.fixture(autouse=True)
def unchanged_process(capfd: pytest.CaptureFixture[str]) -> Iterator[None]:
    def read_settings() -> object:
        return signal.getsignal(signal.SIGINT), signal.getsignal(signal.SIGTERM), logging.getLogger().level

    threads, settings = set(threading.enumerate()), read_settings()
    yield
    assert set(threading.enumerate()) - threads == set()
    assert read_settings() == settings
    assert capfd.readouterr().out == ""


@pytest.mark.parametrize("kind", ["virtual", "live", "remote"])
def test_the_same_code_drives_every_kind_of_cluster(kind: str, tmp_path: Path) -> None:
    file = tmp_path / "compose.yaml"
    file.write_text(f"name: shop\nservices: {{web: {{image: 'web:${{TAG}}', deploy: {{replicas: 3, {QUICKLY}}}}}}}")
    (tmp_path / ".env").write_text("TAG=7")
    with ExitStack() as opened:
        yard = opened.enter_context(Yard(3, port=0, token="secret") if kind == "remote" else Yard(3, clock=kind))
        if kind == "remote":
            yard = opened.enter_context(Yard.connect(yard.url, token="secret"))
        yard.deploy(str(file), within="30s")
        assert yard.send(DescribeService(service="shop_web"))["spec"]["image"] == "web:7"
        leader = yard.leader()
        with yard.isolate("leader"):
            yard.eventually(f"leader not in (None, {leader!r})", within="30s")
            yard.wait(yard.scale({"shop_web": 6}), within="30s")
        yard.settle()
        with yard.drain("node_1", within="30s"):
            assert "node_1" not in yard.service("shop_web")["load_distribution"]
        assert yard.rebalance(max_parallel=6, within="30s")["moved"] >= 2
        assert len(yard.label({"all": {"zone": "a"}})) == 3
        yard.add("new-one", within="30s")
        with yard.cut("new-one-node_0"):
            assert sum(link.cut for link in yard.view.links) == 2
        yard.remove("new-one", within="30s")
        yard.undeploy("shop", within="30s")
        with pytest.raises(UnknownService):
            yard.service("shop_web")
    with pytest.raises(SystemClosed):
        yard.services()


def test_common_verbs_accept_the_options_of_client_and_simulation() -> None:
    for origin in (Client, Simulation):
        for name, verb in inspect.getmembers(origin, inspect.isfunction):
            if hasattr(Yard, name) and not name.startswith(("_", "ask", "settings")):
                options = inspect.getfullargspec(verb).kwonlyargs
                assert set(options) <= set(inspect.signature(getattr(Yard, name)).parameters), name


def test_virtual_time_is_reproducible_and_only_passes_while_verbs_wait() -> None:
    def play(seed: int) -> str:
        with Yard(3, clock="virtual", seed=seed, shape={"disks": {}}) as yard:
            yard.cut("all", for_="2s")
            yard.update({"web": {"replicas": 2}}, within="20s")
            assert yard.system.now_ns > 2e9
            yard.transfer("follower", within="5s")
            yard.disk("leader", lose_power=True)
            yard.crash("one", for_="1s")
            yard.settle()
            with pytest.raises(TimedOut):
                yard.drain("all", max_parallel=1, within="1s")
            return yard.digest()

    assert play(1) == play(1) != play(2)


@pytest.mark.parametrize("clock", ["virtual", "live"])
def test_a_violated_condition_is_raised(clock: Any) -> None:
    def play() -> None:
        with Yard(1, clock=clock) as yard:
            yard.never("len(services) > 0")
            yard.update({"web": {"replicas": 1}})
            yard.wait("30s")

    with pytest.raises(ScenarioFailed, match="never: "):
        play()


def test_faults_end_on_time_without_a_verb_and_with_their_yard() -> None:
    with Yard(3, port=0) as server:
        has_ended = threading.Event()
        server.system.events.subscribe(lambda event: event.kind == "fault-ended" and has_ended.set())
        server.cut("node_0-node_1", for_="50ms")
        assert has_ended.wait(30)
        with Yard.connect(server.url) as remote:
            remote.cut("node_0->node_2")
            assert sum(link.cut for link in server.view.links) == 1
            with pytest.raises(InvalidRequest, match="crash needs a cluster that runs in this program"):
                remote.crash("leader")
        assert not any(link.cut for link in server.view.links)


def test_two_yards_share_a_process_but_neither_data_nor_ports(tmp_path: Path) -> None:
    with Yard(1, data=str(tmp_path / "a"), port=0) as first:
        first.update({"web": {"replicas": 2}})
        with pytest.raises(CannotStart, match=r"is in use.*Yard.connect\(url\)$") as refusal:
            Yard(1, data=tmp_path / "a")
        assert "--data" not in str(refusal.value)
        with pytest.raises(CannotStart, match="is in use.*port=0"):
            Yard(1, data=tmp_path / "b", port=int(first.url.rpartition(":")[2]))
        with Yard(1, data=tmp_path / "b") as second:
            assert second.services() == []
    with Yard(data=tmp_path / "a") as again:
        assert again.service("web")["replicas"] == 2


@needs_processes
@pytest.mark.parametrize("first_token", [None, "4f1c9a7be2d05863"])
def test_the_data_of_real_replicas_needs_a_token_without_a_runtime(tmp_path: Path, first_token: str | None) -> None:
    with Yard(1, runtime="process", data=tmp_path / "state", token=first_token) as yard:
        earlier = yard.token
    with Yard(data=tmp_path / "state") as yard:
        assert simulate_get(yard.wsgi_app, "/clusters/0/copy", host="localhost").status_code == 401
        assert (yard.token == earlier) == (first_token is None)
        assert yard.services() == []
    with Yard(1, data=tmp_path / "only-simulated") as yard:
        assert yard.token is None


@needs_processes
def test_real_processes_need_a_token_and_are_adopted_by_the_next_yard(tmp_path: Path) -> None:
    file = tmp_path / "compose.yaml"
    file.write_text(f"services: {{web: {{command: [sh, -c, 'echo $$$$; exec sleep 100'], deploy: {{{QUICKLY}}}}}}}")
    with Yard(1, runtime="process", data=tmp_path / "state") as yard:
        yard.deploy(file, name="shop", within="30s")
        assert simulate_get(yard.wsgi_app, "/clusters", host="localhost").status_code == 401
        lines = yard.follow("services/shop_web/logs", follow="true")
        process = int(next(lines)["text"])
    assert list(lines) == []
    with Yard(runtime="process", data=tmp_path / "state") as yard:
        os.kill(process, 0)
        assert yard.service("shop_web")["running"] == 1
        yard.undeploy("shop", within="30s")


@needs_processes
def test_a_fork_leaves_the_replicas_alone_and_the_end_of_the_program_stops_them() -> None:
    program = Path(__file__).with_name("forking_program.py")
    in_child, running, process = subprocess.check_output([sys.executable, program], text=True).splitlines()
    assert "Yard.connect" in in_child
    assert running == "1"
    state = subprocess.run(["ps", "-o", "stat=", "-p", process], capture_output=True, text=True, check=False).stdout
    assert state.strip()[:1] in ("", "Z")


@pytest.mark.parametrize(
    ("arguments", "kind", "message"),
    [
        ({"nodes": 0}, ValueError, "^nodes=0: expected a whole number from 1 to 5000$"),
        ({"runtime": "docker"}, ValueError, "^runtime=docker: expected simulated, container"),
        ({"runtime": "process", "clock": "virtual"}, ValueError, "omit runtime and data"),
        ({"shape": {"disk": {}}, "clock": "virtual"}, ValueError, "unknown field `disk`"),
        ({"token": ""}, ValueError, "token is empty"),
        ({"capasity": 3}, TypeError, "did you mean.*capacity"),
        ({"default_host": "0.0.0.0"}, CannotStart, "^default_host=0.0.0.0: .*pass a token$"),
        ({"data": __file__}, CannotStart, "cannot be used for data .*; pass another directory"),
    ],
)
def test_wrong_arguments_are_explained_in_the_terms_of_the_program(arguments: Any, kind: Any, message: str) -> None:
    with pytest.raises(kind, match=message):
        Yard(**arguments)


@pytest.mark.parametrize("clock", ["virtual", "live"])
def test_mistakes_leave_the_cluster_working(clock: Any, tmp_path: Path) -> None:
    class Impatient(Actor):
        def on_receive(self, message: Any) -> Any:
            return yard.services()

    with Yard(1, clock=clock) as yard:
        yard.system.spawn(Impatient, "impatient")
        with pytest.raises(ActorCrashed, match="a verb of Yard inside a handler"):
            yard.system.ask("impatient", "go")
        with pytest.raises(InvalidRequest, match="missing.yaml"):
            yard.deploy(tmp_path / "missing.yaml")
        with pytest.raises(TypeError, match="wsgi_app"):
            create_app(yard.system)
        assert yard.services() == []


def test_files_are_merged_and_what_has_no_effect_is_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    files = [tmp_path / "compose.yaml", tmp_path / "debug.yaml"]
    files[0].write_text("services: {web: {image: web, network_mode: bridge}}")
    files[1].write_text("services: {shell: {image: 'shell:${TAG}', profiles: [debug]}}")
    (tmp_path / "test.env").write_text("TAG=2")
    with Yard(1, clock="virtual") as yard:
        yard.deploy(files, name="shop", profiles="debug", env_files=tmp_path / "test.env")
        assert {service["spec"]["image"] for service in yard.services()} == {"web", "shell:2"}
    assert "stack shop: $.services.web.network_mode" in caplog.text


def test_a_simulation_needs_no_with() -> None:
    simulation = Simulation(3)
    simulation.eventually("leader is not None")
    with Simulation(3) as other:
        other.eventually("leader is not None")
        assert other.digest() == simulation.digest()
    simulation.close()


def test_an_orchestrator_locks_and_releases_a_directory_given_as_text(tmp_path: Path) -> None:
    settings = OrchestratorSettings(nodes=1, data=str(tmp_path))
    with Virtual() as system, Virtual() as other:
        start_orchestrator(system, settings)
        system.ask(cluster_actor("0"), ChangeService(service="web", body={"replicas": 2}))
        with pytest.raises(Conflict, match="is in use"):
            start_orchestrator(other, settings)
    with Yard(data=tmp_path) as yard:
        assert yard.service("web")["replicas"] == 2


@pytest.mark.slow
@pytest.mark.parametrize(("token", "is_short"), [("hunter2", True), ("4f1c9a7be2d05863" * 2, False)])
def test_a_token_that_can_be_guessed_causes_a_warning(caplog, token: str, is_short: bool) -> None:
    Yard(1, token=token).close()
    assert ("can be guessed" in caplog.text) == is_short and token not in caplog.text
