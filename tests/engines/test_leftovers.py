"""`raftyard replicas` finds and removes replicas of servers that no longer exist, and no others."""

import shutil
import uuid
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner, Result
from engine_case import seen, wanted
from waiting import until

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.runtimes.leftovers import left_processes
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.storage.folder import DataFolder
from raftyard.cli import main
from raftyard.server.installation_id import installation_id
from raftyard.server.runtimes import open_runtimes
from raftyard.server.settings import Settings

pytestmark = pytest.mark.engines


def of_home(replica: DesiredReplica, home: str) -> DesiredReplica:
    return msgspec.structs.replace(replica, key=ReplicaKey(home, "0", replica.key.task))


def has_pid(data: Path, id: str) -> bool:
    return (data / ".runtimes/replicas" / id / "pid").exists()


def replicas(*arguments: str, engine: str, answer: str = "") -> Result:
    return CliRunner().invoke(main, ["replicas", *arguments], env={"DOCKER_HOST": engine}, input=answer)


def test_processes_are_found_after_their_folder_was_deleted(tmp_path: Path):
    home, nobody = uuid.uuid4().hex, f"unix://{tmp_path}/nobody.sock"
    data = tmp_path / "data"
    runtime = ProcessRuntime(data / ".runtimes", home)
    ready = tmp_path / "ready"
    stubborn = f"trap '' TERM; (setsid sleep 4322 &); : > {ready}; while :; do sleep 0.1; done"
    id = runtime.create(of_home(wanted(1, "sleep", "1000"), home))
    runtime.create(of_home(wanted(2, "sh", "-c", stubborn, env={"a.b": "needs the launcher"}), home))
    until(lambda: has_pid(data, id) and ready.exists())
    shutil.rmtree(data)

    listed = replicas("list", engine=nobody)
    assert f"{home}  {data}  " in listed.output
    assert "containers are not listed" in listed.output
    assert replicas("remove", home, engine=nobody, answer="n\n").exit_code == 1
    removed = replicas("remove", str(data), "--yes", engine=nobody)
    assert removed.output.endswith("removed 2 replicas\n"), removed.output
    assert not [one for one in left_processes() if one.home == home]


def test_nothing_is_removed_while_the_server_runs(tmp_path: Path):
    home, nobody = uuid.uuid4().hex, f"unix://{tmp_path}/nobody.sock"
    runtime = ProcessRuntime(tmp_path / ".runtimes", home)
    id = runtime.create(of_home(wanted(), home))
    until(lambda: has_pid(tmp_path, id))
    folder = DataFolder(tmp_path)
    folder.lock()
    try:
        refused = replicas("remove", home, "--yes", engine=nobody)
        assert refused.exit_code == 1 and f"the server that uses {tmp_path} is running" in refused.output
        assert seen(runtime, id).state == "running"
    finally:
        folder.unlock()
        runtime.remove(id)


def test_nothing_is_removed_while_a_server_without_data_runs(tmp_path: Path):
    with open_runtimes(Settings(runtime=("process",), data_dir=None)) as opened:
        runtime = opened.engines["process"]
        id = runtime.create(of_home(wanted(), opened.home))
        until(lambda: [one for one in left_processes() if one.home == opened.home])
        refused = replicas("remove", opened.home, "--yes", engine=f"unix://{tmp_path}/nobody.sock")
        assert refused.exit_code == 1 and "is running; stop it first" in refused.output
        assert seen(runtime, id).state == "running"


def test_containers_are_removed_and_other_installations_keep_theirs(containers: DockerRuntime, tmp_path: Path):
    home = uuid.uuid4().hex
    other = DockerRuntime(containers._api.url, home, tmp_path / "other")
    replica = wanted(1, kind="container", image="busybox:1", stack="", init=False, stop_signal="SIGKILL")
    other.create(of_home(replica, home))
    # Podman keeps the first one until this has ended, which takes its grace period.
    sidecar = {"network_mode": "service:shop_web", "init": False, "stop_grace_period_s": 1}
    other.create(of_home(wanted(2, kind="container", image="busybox:1", stack="", **sidecar), home))
    containers.create(replica)
    removed = replicas("remove", home, "--yes", engine=containers._api.url)
    assert removed.output.endswith("removed 2 replicas\n"), removed.output
    assert other.list_replicas() == () and len(containers.list_replicas()) == 1


def test_the_networks_of_an_installation_without_replicas_are_removed(containers: DockerRuntime, tmp_path: Path):
    folder = tmp_path / "data" / ".runtimes"
    folder.mkdir(parents=True)
    home = installation_id(folder)
    other = DockerRuntime(containers._api.url, home, folder)
    id = other.create(of_home(wanted(1, kind="container", image="busybox:1", stack=home), home))
    with containers._api.client() as client:
        client.remove_container(id, force=True)
        assert client.networks(names=[f"{home}_default"])
        assert replicas("remove", str(folder.parent), engine=containers._api.url).output == "no replicas found\n"
        assert not client.networks(names=[f"{home}_default"])


def test_replicas_remove_requires_an_installation_or_all(tmp_path: Path):
    refused = replicas("remove", "--yes", engine=f"unix://{tmp_path}/nobody.sock")
    assert refused.exit_code == 2 and "name an installation, or use --all" in refused.output
