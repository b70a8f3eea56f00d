"""Containers are removed, whatever they do at the same moment."""

from pathlib import Path

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.interface import EngineRefused


@pytest.mark.slow
def test_a_container_that_ends_while_podman_removes_it_is_removed_by_the_next_call(tmp_path: Path) -> None:
    answers = [(204, None), (500, {"message": "container not running"})]
    with FakeEngine(tmp_path, podman="4.3.1") as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"DELETE /containers/{id}"] = lambda _: answers.pop()
        runtime.remove(id)
    assert not answers


@pytest.mark.slow
def test_other_failures_are_told(tmp_path: Path) -> None:
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"DELETE /containers/{id}"] = 500, {"message": "the disk is broken"}
        with pytest.raises(EngineRefused, match="the disk is broken"):
            runtime.remove(id)
