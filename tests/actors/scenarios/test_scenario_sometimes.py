"""A campaign fails unless each `sometimes` holds with some seed. A single run only reports it."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from click.testing import CliRunner
from scenario_texts import played

from raftyard import Yard
from raftyard.actors.scenarios import Simulation, play, read_scenario, run_campaign, told
from raftyard.cli import main

ONE_NODE = "cluster: {nodes: 1}"
HEAD = "scenario: luck\nversion: 1\ncluster: {nodes: 3}\nsteps:\n- eventually: leader is not None\n"


def test_a_single_run_reports_each_step_and_passes() -> None:
    steps = """
        - sometimes: leader is None
        - {sometimes: now > 1.5, for: 1s}
        - {sometimes: {leaders: 1}, name: elected}
        - wait: 2s
        - sometimes: leader is None
    """

    outcome = played(steps, "cluster: {nodes: 3}")

    assert outcome.passed and list(outcome.sometimes.values()) == [True, False, True, False]
    assert "step 3 (elected) held with this seed" in told(outcome)
    assert "step 5 (sometimes: leader is None) did not hold with this seed" in told(outcome)


def test_a_moment_between_two_steps_counts() -> None:
    outcome = played("- sometimes: any(n.role == 'candidate' for n in nodes)\n- wait: 1s", "cluster: {nodes: 3}")

    assert list(outcome.sometimes.values()) == [True]


def test_a_misspelt_service_proves_nothing() -> None:
    held = played("- sometimes: service('wbe').running == 0", ONE_NODE)
    missed = played("- sometimes: service('wbe').running > 0", ONE_NODE)

    assert not held.passed and "nothing was checked" in told(held)
    assert missed.passed and "there has never been a service 'wbe'" in missed.warnings[0]


@pytest.mark.slow
def test_a_campaign_counts_the_seeds_of_all_its_batches() -> None:
    text = f"{HEAD}- sometimes: leader == 'node_0'\n"
    lucky = sum(all(play(read_scenario(text), seed=seed).sometimes.values()) for seed in range(22))

    with ThreadPoolExecutor(1) as pool:
        campaign = run_campaign(text, "f.yaml", range(22), pool)

    assert campaign.passed and 0 < lucky < 22
    assert campaign.sometimes == {"step 2 (sometimes: leader == 'node_0')": lucky}


@pytest.mark.slow
def test_the_command_fails_a_campaign_that_never_meets_its_subject(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("f.yaml").write_text(f"{HEAD}- sometimes: {{leaders: 1}}\n- sometimes: {{leaders: 3}}\n")

    campaign = CliRunner().invoke(main, ["scenario", "run", "f.yaml", "--seeds", "2", "--jobs", "1"])
    replay = CliRunner().invoke(main, ["scenario", "run", "f.yaml", "--seed", "1"])

    assert (campaign.exit_code, replay.exit_code) == (1, 0)
    assert "step 2 (sometimes: {leaders: 1}) held for 2 of 2 seeds" in campaign.output
    assert "violated step 3 (sometimes: {leaders: 3}): no seed has met" in campaign.output
    assert not list(tmp_path.glob("*-seed-*"))


@pytest.mark.parametrize("open_cluster", [lambda: Simulation(1), lambda: Yard(1, clock="virtual")])
def test_a_program_reads_the_result(open_cluster, monkeypatch) -> None:
    monkeypatch.setattr("raftyard.actors.scenarios.verbs.conditions._sometimes_collectors", [])
    with open_cluster() as cluster:
        late = cluster.sometimes("now > 2")
        with cluster.sometimes("now > 2") as early:
            cluster.wait("100ms")
        cluster.wait("2s")

    assert late.has_held and not early.has_held
    assert str(late) != str(early)
