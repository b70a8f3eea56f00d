"""The stories of the package: each passes on any seed, says what to watch, and can be written and read again."""

import functools
import logging
import os
from concurrent.futures import ThreadPoolExecutor

import jsonschema
import pytest
import yaml

from raftyard.actors.parsing.yaml_document import Document
from raftyard.actors.scenarios import (
    WrongScenario,
    as_yaml,
    describe_stories,
    find_scenario,
    json_schema,
    play,
    read_scenario,
    read_scenario_file,
    stories,
    told,
)

SEED = int(os.environ.get("RAFTYARD_SEED", "0"))
CAMPAIGN = 100 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 1
NAMES = list(stories())
LONG = ("autoscaling", "chaos", "copy-takes-over", "election", "one-cut-link")
LONG += tuple(name for name, file in stories().items() if file.parent.name == "hosts")


@functools.cache
def editor() -> jsonschema.Draft202012Validator:
    """Checks a file as an editor with the schema does."""
    return jsonschema.Draft202012Validator(json_schema())


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.release("long-tests")] * (name in LONG)) for name in NAMES]
)
def test_a_story_passes(name: str):
    outcome = play(read_scenario_file(stories()[name]), seed=SEED)
    assert outcome.passed and not outcome.warnings, told(outcome)


@pytest.mark.campaign
@pytest.mark.parametrize("name", NAMES)
def test_a_story_passes_on_many_seeds(name: str):
    read = read_scenario_file(stories()[name])
    for seed in range(SEED, SEED + CAMPAIGN):
        print(f"replay: raftyard scenario run {name} --seed {seed}")
        outcome = play(read, seed=seed)
        assert outcome.passed, told(outcome)


@pytest.mark.campaign
@pytest.mark.parametrize("name", [name for name in NAMES if "sometimes:" in stories()[name].read_text()])
def test_a_story_that_depends_on_chance_meets_its_subject(name: str):
    read = read_scenario_file(stories()[name])
    unmet = {str(step) for step in read.steps if step.verb == "sometimes"}
    seed = SEED
    while unmet and seed < SEED + 20:
        unmet -= {step for step, has_held in play(read, seed=seed).sometimes.items() if has_held}
        seed += 1
    assert not unmet


@pytest.mark.release("real-time")
def test_every_story_passes_on_the_live_clock(caplog: pytest.LogCaptureFixture):
    """Several at a time, because they mostly wait. They promise times, and need an idle machine."""
    caplog.set_level(logging.CRITICAL, "raftyard")  # what is killed on purpose says so

    # First on the virtual clock, which would take the processor from those in real time.
    every = [read_scenario_file(stories()[name]) for name in NAMES]
    every = [read for read in every if not read.cluster.hosts]  # Simulated hosts need the virtual clock.
    chosen = [read for read in every if CAMPAIGN == 100 or play(read, seed=SEED).t_ns < 35e9]
    with ThreadPoolExecutor(6) as pool:
        outcomes = [*pool.map(lambda read: play(read, seed=SEED, clock="live"), chosen)]
    assert len(outcomes) > 15
    failed = [told(outcome) for outcome in outcomes if not outcome.passed]
    assert not failed, "\n".join(failed)


@pytest.mark.release("long-tests")
def test_there_are_twenty_and_each_says_what_happens():
    described = describe_stories()
    assert len(described) >= 20
    assert all(len(about.split()) >= 30 for _, _, about in described)


@pytest.mark.parametrize("name", NAMES)
def test_a_story_written_anew_is_the_same_story(name: str):
    read = read_scenario_file(stories()[name])
    again = read_scenario(as_yaml(read, 5))
    assert [str(step) for step in again.steps] == [str(step) for step in read.steps]
    assert (again.cluster, again.always, again.chaos, again.seed) == (
        read.cluster,
        read.always,
        read.chaos,
        5,
    )


@pytest.mark.parametrize("name", NAMES)
def test_an_editor_that_knows_the_schema_finds_no_mistake_in_a_story(name: str):
    editor().validate(yaml.safe_load(stories()[name].read_text()))


@pytest.mark.release("long-tests")
def test_the_schema_is_a_json_schema():
    editor().check_schema(json_schema())


@pytest.mark.parametrize(
    ("text", "is_right"),
    [
        ("seed:\nsteps: [{wait: 1s}]", True),
        ("seed: 5.0\nsteps: [{wait: 1s}]", True),
        ("seed: 5.5\nsteps: [{wait: 1s}]", False),
        ("cluster: {nodes: 3.0}\nsteps: [{wait: 1s}]", True),
        ("about: no steps", False),
        ("steps: []", False),
        ("steps: []\nchaos: {for: 1s}", True),
        ("chaos:", False),
        ("chaos: {for: 1s, faults: {cutt: 1}}", False),
        *(
            (f"cluster: {{disks: {{}}}}\nsteps: [{{{step}}}]", is_right)
            for step, is_right in (
                ("isolate: []", False),
                ("isolate: [leader]", True),
                ("cut: []", False),
                ("delete: []", False),
                ("rollback: []", False),
                ("undeploy: []", False),
                ("partition: []", False),
                ("partition: [[]]", False),
                ("partition: [[], [node_1]]", True),
                ("add: a-b", False),
                ("add: leader", False),
                ("add: leader2", True),
                ("add: {capacity: 0}", False),
                ("add: a.b", True),
                ("add: {name: a-b}", False),
                ("transfer: [node_1]", False),
                ("transfer: leader", False),
                ("transfer: follower", True),
                ("read: {key: web, via: all}", False),
                ("clock: {}", False),
                ("clock: {leap: null}", False),
                ("disk: {of: leader}", False),
                ("disk: {full: true}", True),
                ("settings: {}", False),
                ("expect: {}", False),
                ("expect: {leader: null}", False),
                ("expect: {replicas: {}}", False),
                ("expect: {replicas: {web: 3}}", True),
                ("scale: {}", False),
                ("update: {}", False),
                ("write: {w w: 3}", False),
                ("write: {'a.b:c@d': 3}", True),
                ("write: {..: 3}", False),
                ("drain: {of: []}", False),
                ("delay: {by: 5ms, links: []}", False),
            )
        ),
    ],
)
def test_the_schema_and_the_reader_are_of_one_mind(text: str, is_right: bool):
    text = f"scenario: t\nversion: 1\n{text}\n"
    assert editor().is_valid(Document(text, "f.yaml").value) == is_right
    if is_right:
        read_scenario(text)
    else:
        with pytest.raises(WrongScenario):
            read_scenario(text)


def test_an_editor_that_knows_the_schema_finds_mistakes():
    for wrong in ("isolate: {leader: 1}", "isolat: leader", "wait: 5", "isolate: leader, for: 4"):
        text = f"{{scenario: t, version: 1, steps: [{{{wrong}}}]}}"
        with pytest.raises(jsonschema.ValidationError):
            editor().validate(yaml.safe_load(text))


def test_a_story_is_found_by_its_name_and_a_wrong_name_is_answered_with_the_nearest():
    assert find_scenario("election") == str(stories()["election"])
    with pytest.raises(FileNotFoundError, match="did you mean 'election'?"):
        find_scenario("electoin")


def test_a_folder_hides_no_story_of_its_name_and_a_file_does(tmp_path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "chaos").mkdir()
    (tmp_path / "election").write_text("scenario: my own")
    assert find_scenario("chaos") == str(stories()["chaos"])
    assert find_scenario("election") == "election"
    with pytest.raises(FileNotFoundError, match="no file or built-in scenario '.'"):
        find_scenario(".")
