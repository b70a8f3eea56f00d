"""Seeded sequences of edits and commands under the real Docker Compose and under Raftyard. After each step, the exit
codes, the running programs and the data must be the same, except for what `twin_differences.py` lists.

RAFTYARD_SEED is the first of the 200 seeds. Three runs share them with:

    .ci/engine-tests .venv/bin/pytest --stage twin tests/engines/test_twin_sequences.py
"""

import os
from collections.abc import Iterator
from contextlib import closing
from itertools import count
from pathlib import Path

import docker
import pytest
from engine_case import engine_socket
from project_paths import ROOT
from twin_differences import EXCUSES, OTHER_COMMANDS, IntendedDifference
from twin_player import SequencePlayer, SequenceSide
from twin_project import TwinServer
from twin_sequences import draw_sequence
from twin_shop import RELEASES

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.timeout(900)]

FIRST = int(os.environ.get("RAFTYARD_SEED", "1"))
IN_CI = [21]
"""It removes the project, runs a one-off command, renames a backend that the site's settings name, and restarts the
site."""
LONGER = [pytest.param(seed, marks=pytest.mark.release("twin")) for seed in range(FIRST, FIRST + 200)]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TwinServer]:
    with closing(TwinServer(tmp_path_factory.mktemp("sequences") / "server")) as running:
        yield running


@pytest.fixture(scope="module")
def engine() -> Iterator[docker.APIClient]:
    with closing(docker.APIClient(engine_socket("docker"), version="auto")) as client:
        yield client


@pytest.fixture(scope="module")
def image(engine: docker.APIClient) -> str:
    name = "twin-shop"
    container = engine.create_container("busybox:1")
    for release in RELEASES:
        volumes = ["VOLUME /state"] if release == RELEASES[-1] else []
        engine.commit(container, name, str(release), changes=[f"ENV RELEASE={release}", *volumes])
    engine.remove_container(container)
    return name


@pytest.fixture(scope="module")
def numbers() -> Iterator[int]:
    """The server remembers removed stacks, so each sequence gets a new name."""
    return count(10)


@pytest.mark.parametrize("seed", [*[pytest.param(seed, id=f"ci-{seed}") for seed in IN_CI], *LONGER])
def test_a_sequence_goes_as_under_compose(
    server: TwinServer, engine: docker.APIClient, image: str, numbers: Iterator[int], tmp_path: Path, seed: int
) -> None:
    number = next(numbers)
    engine.tag(f"{image}:1", image, "latest")
    theirs = SequenceSide("docker compose", tmp_path / f"original{number}", server.environment, server.port + 20)
    ours = SequenceSide("raftyard", tmp_path / f"twin{number}", server.environment, server.port + 21)
    with closing(SequencePlayer(engine, theirs, ours)) as player:
        for step in draw_sequence(seed, image):
            player.play(step)


@pytest.mark.parametrize("difference", [*OTHER_COMMANDS, *EXCUSES], ids=lambda difference: difference.handler.__name__)
def test_the_manual_has_each_intended_difference(difference: IntendedDifference) -> None:
    assert difference.reason in (ROOT / "docs" / difference.page).read_text()
