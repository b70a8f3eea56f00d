"""The messages of `raftyard serve` about container engines."""

from pathlib import Path
from threading import Event
from types import SimpleNamespace

import pytest

from raftyard.actors.runtimes.interface import EngineAway
from raftyard.cli.server import serve
from raftyard.server import runtimes
from raftyard.server.settings import Settings


class Described:
    """A runtime that knows nothing but what it is."""

    def __init__(self, said: str | Exception, answers: Event | None = None) -> None:
        self.said = said
        self.answers = answers

    def describe(self) -> str:
        if self.answers is not None:
            self.answers.wait()
        if isinstance(self.said, Exception):
            raise self.said
        return self.said


def described(within_s: float = 60.0, **engines: Described) -> str:
    return runtimes.describe(runtimes.Runtimes(engines=engines), within_s)  # type: ignore[arg-type]


def test_the_start_names_the_engine_and_where_it_is() -> None:
    docker = Described(" on Docker 20.10.24 at unix:///run/docker.sock")
    assert described(container=docker, process=Described("")) == (
        "containers on Docker 20.10.24 at unix:///run/docker.sock and processes of this machine"
    )


def test_an_engine_that_does_not_answer_is_named_with_what_to_do() -> None:
    said = described(container=Described(EngineAway("the container engine at unix:///x does not answer: No such file")))
    assert said == (
        "containers, but the container engine at unix:///x does not answer: No such file; "
        "start Docker or Podman, or set DOCKER_HOST; replicas wait until it answers"
    )


def test_the_engines_of_single_nodes_are_named_too() -> None:
    away = Described(EngineAway("the container engine at ssh://gpu does not answer: Connection refused"))
    engines = runtimes.Runtimes(engines={"container": Described(" on x")}, node_engines={"0/node_3": away})  # type: ignore[dict-item]
    assert runtimes.describe(engines) == (
        "containers on x and replicas of node_3, but the container engine at ssh://gpu does not answer: "
        "Connection refused; node_3 is down until it answers"
    )


def test_the_end_says_which_replicas_keep_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    class Running:
        def list_replicas(self) -> list[SimpleNamespace]:
            return [SimpleNamespace(state=state) for state in ("running", "ended", "running")]

    opened = runtimes.Runtimes(engines={"process": Running()})  # type: ignore[dict-item]
    monkeypatch.setattr(runtimes, "_opened", lambda *_: opened)
    with runtimes.open_runtimes(Settings(data_dir=tmp_path, runtime=("process",)), print):
        assert capsys.readouterr().out == ""
    assert capsys.readouterr().out == (
        "2 replicas keep running, and the next start manages them again; "
        f"to stop them: raftyard replicas remove {tmp_path}\n"
    )


def test_an_engine_that_takes_long_to_answer_does_not_delay_the_start() -> None:
    answers = Event()
    try:
        said = described(0.0, container=Described("", answers))
    finally:
        answers.set()
    assert said == "containers, but the engine has not answered yet"


def test_containers_without_the_docker_package_are_refused_with_how_to_install_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("raftyard.server.assembly.find_spec", lambda name: None)
    with pytest.raises(serve.CannotStart, match="pip install 'docker>=7'"):
        serve.serve(Settings(runtime=("container",)))


@pytest.mark.slow
def test_a_server_without_data_ends_in_order_though_its_engine_does_not_answer(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
    with runtimes.open_runtimes(Settings(runtime=("container",), data_dir=None)) as opened:
        assert list(opened.engines) == ["container"]
    assert "replicas may be left behind: the container engine at" in caplog.text


def test_a_server_without_data_does_not_wait_for_an_engine_that_hangs(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    class Hanging:
        def list_replicas(self) -> tuple[()]:
            answers.wait()
            return ()

    answers = Event()
    monkeypatch.setattr(runtimes, "END_S", 0.0)
    try:
        runtimes._end_for_good(runtimes.Runtimes(engines={"container": Hanging()}))  # type: ignore[dict-item]
    finally:
        answers.set()
    assert "replicas may be left behind: an engine has not answered" in caplog.text
