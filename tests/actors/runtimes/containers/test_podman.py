"""What Podman's compatible API is asked for, where Docker's would be understood differently."""

import json
from pathlib import Path
from typing import Any

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.interface import EngineConflict, EngineRefused
from raftyard.actors.state.specs.containers import EngineOptions, Mount

PROFILE = '{"defaultAction":"SCMP_ACT_ERRNO"}'


@pytest.mark.slow
def test_gpus_are_requested_as_each_engine_reads_it(tmp_path: Path) -> None:
    found = []
    for podman in ("", "5.4.0"):
        with FakeEngine(tmp_path, podman=podman) as engine:
            engine.runtime().create(wanted(devices=(0, 2)))
            found.append(engine.created()["HostConfig"]["DeviceRequests"])
        (tmp_path / "engine.sock").unlink()
    assert found == [
        [{"Driver": "nvidia", "DeviceIDs": ["0", "2"], "Capabilities": [["gpu"]]}],
        [{"Driver": "cdi", "DeviceIDs": ["nvidia.com/gpu=0", "nvidia.com/gpu=2"]}],
    ]


@pytest.mark.parametrize(
    ("version", "asked", "reason"),
    [
        ("5.3.2", {"devices": (0,)}, r"Podman 5\.3\.2 would start the replica without its GPU"),
        (
            "5.4.0",
            {"engine_options": EngineOptions(runtime="runsc")},
            "cannot run a single container with runsc",
        ),
        ("5.4.0", {"engine_options": EngineOptions(cgroup="host")}, "ignores `cgroup: host`"),
        (
            "5.4.0",
            {"engine_options": EngineOptions(domainname="lan")},
            "ignores `domainname` without `hostname`",
        ),
    ],
)
def test_what_podman_would_ignore_is_refused(tmp_path: Path, version: str, asked: dict[str, Any], reason: str) -> None:
    with FakeEngine(tmp_path, podman=version) as engine:
        with pytest.raises(EngineRefused, match=reason):
            engine.runtime(Policy(privileged=True)).create(wanted(**asked))
        assert not engine.asked("POST /containers/create")


@pytest.mark.slow
def test_podman_gets_settings_in_its_own_form(tmp_path: Path) -> None:
    options = EngineOptions(domainname="lan", runtime="runc", unset_env=("HTTP_PROXY",))
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        security = ("seccomp=" + PROFILE, "no-new-privileges:true", "label:type:web_t")
        asked = wanted(hostname="web", env={"A": "1"}, engine_options=options, security_opt=security)
        engine.runtime(Policy(privileged=True)).create(asked)
        body = engine.created()
    assert (body["Hostname"], body["Env"], body["UnsetEnv"]) == ("web.lan", ["A=1"], ["HTTP_PROXY"])
    assert not {"Domainname"} & body.keys()
    seccomp, *others = body["HostConfig"]["SecurityOpt"]
    assert json.loads(Path(seccomp.removeprefix("seccomp=")).read_text()) == json.loads(PROFILE)
    assert others == ["no-new-privileges", "label=type:web_t"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "reason"),
    [
        (409, "Conflict. The container name is in use by container 1"),
        (500, 'the container name "web" is in use'),
        (500, "renaming container 1: UNIQUE constraint failed: ContainerConfig.Name"),
    ],
)
def test_a_name_that_is_still_in_use_is_a_conflict(tmp_path: Path, status: int, reason: str) -> None:
    with FakeEngine(tmp_path, podman="5.8.0") as engine:
        engine.answers["POST /containers/.+/rename"] = status, {"message": reason}
        with pytest.raises(EngineConflict):
            engine.runtime().create(wanted())


@pytest.mark.slow
def test_a_volume_that_another_replica_has_just_created_is_used(tmp_path: Path) -> None:
    answers = [
        (500, {"message": "UNIQUE constraint failed: VolumeConfig.Name"}),
        (201, {"Name": "shop_data"}),
    ]
    with FakeEngine(tmp_path, podman="5.8.0") as engine:
        engine.answers["POST /volumes/create"] = lambda _: answers.pop(0)
        assert engine.runtime().create(wanted(volumes=(Mount(source="data", target="/data"),)))


@pytest.mark.parametrize("auths", [{}, {"other.example": {"auth": "dTpw"}}, {"private.example": {"auth": "dTpw"}}])
def test_credentials_are_only_sent_if_there_are_some(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, auths: dict[str, Any]
) -> None:
    (tmp_path / "config.json").write_text(json.dumps({"auths": auths}))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        image = {"Id": "sha256:1", "RepoDigests": ["private.example/app@sha256:2"]}
        answers = [(404, {"message": "no such image"}), (200, image)]
        engine.answers["GET /images/.+"] = lambda _: answers.pop(0)
        engine.answers["POST /images/create"] = 200, b'{"status":"Download complete"}\n'
        spec = wanted().spec
        asked = type(spec)(image="private.example/app:1")
        assert engine.runtime().images.pin(asked, lambda _: None) == "private.example/app@sha256:2"
        (pull,) = engine.asked("POST /images/create")
    assert pull.query == {"fromImage": "private.example/app", "tag": "1"}
    assert ("x-registry-auth" in pull.headers) == ("private.example" in auths)


@pytest.mark.slow
@pytest.mark.parametrize(("podman", "removals"), [("4.3.1", 1), ("", 0)])
def test_a_removal_that_podman_does_not_resume_after_a_crash_is_repeated(
    tmp_path: Path, podman: str, removals: int
) -> None:
    with FakeEngine(tmp_path, podman=podman) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "removing")
        assert runtime.list_replicas() == ()
        assert len(engine.asked(f"DELETE /containers/{id}")) == removals


@pytest.mark.slow
def test_a_list_does_not_wait_for_a_removal_in_progress(tmp_path: Path) -> None:
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "removing")
        meanwhile = [runtime.list_replicas]

        def remove(_):
            while meanwhile:
                meanwhile.pop()()
            return 204, None

        engine.answers[f"DELETE /containers/{id}"] = remove
        runtime.remove(id)
        assert (meanwhile, len(engine.asked(f"DELETE /containers/{id}"))) == ([], 1)


def test_the_user_is_told_how_to_finish_a_removal_that_fails_again(tmp_path: Path) -> None:
    id, broken = "c" * 64, (500, {"message": f'reading information about layer "{"d" * 64}": layer not known'})
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        runtime = engine.runtime()
        runtime.list_replicas()
        row = {"Id": id, "State": "exited", "Labels": {"raftyard.home": "home1"}}
        engine.answers["GET /libpod/containers/json"] = 200, [row]
        engine.answers["(GET|DELETE) /containers/.+"] = broken
        with pytest.raises(EngineRefused, match=f"podman rm --force {id[:12]}$"):
            runtime.list_replicas()
        assert engine.asked(f"DELETE /containers/{id}")


@pytest.mark.slow
def test_a_read_that_fails_because_a_container_ends_is_repeated_but_no_change_is(tmp_path: Path) -> None:
    race = 500, {"message": "open /proc/8208/cgroup: no such process"}
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        runtime.list_replicas()
        answers = [race, race, (200, [engine.row(id)])]
        engine.answers["GET /containers/json"] = lambda _: answers.pop(0)
        assert [one.id for one in runtime.list_replicas()] == [id]
        engine.answers[f"DELETE /containers/{id}"] = race
        with pytest.raises(EngineRefused, match="no such process"):
            runtime.remove(id)
        assert len(engine.asked(f"DELETE /containers/{id}")) == 1
