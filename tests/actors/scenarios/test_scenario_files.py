"""Scenario files: what can be read, and where and how each mistake is named."""

from textwrap import dedent

import pytest
from scenario_texts import ISOLATION, scenario

from raftyard.actors.scenarios import CHECKERS, WrongScenario, json_schema, read_scenario, read_scenario_file
from raftyard.actors.scenarios.format import FOR_ALL, MODIFIERS, VERBS


def mistakes(text: str) -> list[str]:
    with pytest.raises(WrongScenario) as caught:
        read_scenario(dedent(text), "f.yaml")
    return [str(mistake) for mistake in caught.value.mistakes]


def step_mistake(step: str, head: str = "") -> str:
    """The only mistake in a file of one step, from its line on; the step is in line 5."""
    (found,) = mistakes(f"scenario: t\nversion: 1\n{head or 'seed: 1'}\nsteps:\n{step}\n")
    return found.removeprefix("f.yaml:")


def test_the_example_of_the_design_is_read():
    read = read_scenario(ISOLATION)
    assert read.title == "a leader is isolated and its service survives"
    assert (read.seed, read.clock, read.cluster.nodes) == (42, "virtual", 5)
    assert [step.verb for step in read.steps] == "eventually submit isolate cut partition heal expect".split()
    assert (read.steps[2].for_, read.steps[3].at, read.steps[0].within) == ("4s", "8s", "5s")
    assert [(step.line, step.column) for step in read.steps][:2] == [(8, 5), (10, 5)]


@pytest.mark.parametrize(
    ("step", "mistake"),
    [
        ("- heel: all", "5:3: unknown word 'heel'; did you mean 'heal'?"),
        ("- sleep: 5s", "5:3: unknown word 'sleep'; did you mean 'wait'?"),
        ("- kill: leader", "5:3: unknown word 'kill'; did you mean 'crash'?"),
        ("- assert: now > 1", "5:3: unknown word 'assert'; did you mean 'expect'?"),
        ("- service: web", "5:3: unknown word 'service'; did you mean 'update'?"),
        ("- isolate: leeder", "5:12: no node 'leeder'; did you mean 'leader'?"),
        ("- isolate: leader\n  for: 4", "6:8: 4 is not a time with its unit, such as 250ms, 5s or 2m"),
        ("- wait: 12:30:00", "5:9: '12:30:00' is not a time with its unit, such as 250ms, 5s or 2m"),
        ("- isolate: leader\n  crash: one", "5:3: a step has exactly one verb, found isolate, crash"),
        ("- for: 4s", "5:3: a step has exactly one verb, found none"),
        ("- cut: node_1->node_7", "5:8: no node 'node_7'; did you mean 'node_4'?"),
        ("- cut: [node_1-node_2, node_x-all]", "5:24: no node 'node_x'; did you mean 'node_4'?"),
        ("- loss: 5", "5:9: 5 is not a share from 0% to 100%, such as 5%"),
        ("- loss: {share: 101%}", "5:17: '101%' is not a share from 0% to 100%, such as 5%"),
        ("- delay: {by: 5ms, jiter: 1ms}", "5:20: unknown word 'jiter'; did you mean 'jitter'?"),
        ("- delay: {jitter: 1ms}", "5:10: 'by' is missing"),
        (
            "- partition: quarters",
            "5:14: 'quarters' is not known here; known are halves, majority, ring, bridge",
        ),
        ("- partition: [[node_0], [nod_1]]", "5:26: no node 'nod_1'; did you mean 'node_1'?"),
        (
            "- expect: leader is not None\n  within: 5s",
            "6:3: expect does not support 'within'; use `eventually`, which waits",
        ),
        ("- wait: 5s\n  for: 5s", "6:3: wait does not support 'for'; it supports at, name, repeat"),
        ("- expect: {replicas: {web: ten}}", "5:28: expected a whole number, got 'ten'"),
        ("- expect: {}", "5:11: this has no effect; add replicas, leader, leaders, nodes or roles"),
        (
            "- expect: {roles: {node_1: boss}}",
            "5:28: 'boss' is not known here; known are leader, follower, candidate",
        ),
        ("- expect: count(n.rol == 1 for n in nodes)", "5:11: unknown attribute 'rol'; did you mean 'role'?"),
        ("- submit: {containers: [{description: web}]}", "5:25: the number of replicas is missing"),
        (
            "- submit: {containers: [{name: web, replica: 3}]}",
            "5:37: unknown field replica; did you mean replicas?",
        ),
        ("- disk: {full: true}", "5:9: disk faults need `cluster: {disks: {}}`"),
        ("- clock: {of: leader}", "5:10: this has no effect; add leap or rate"),
        ("- clock: {leap: 5}", "5:17: 5 is not a time with its unit"),
        ("- clock: {rate: 0}", "5:17: the number is too small; it must be at least 0.1"),
        ("- scale: {web: lots}", "5:16: expected a whole number, got 'lots'"),
        ("- update: {web: {imge: x}}", "5:18: unknown field imge; did you mean image?"),
        ("- update: {web: 3}", "5:17: expected an object; send what is to change"),
        ("- drain: nobody", "5:10: no node 'nobody'"),
        ("- transfer: all", "5:13: a single node is required; use its name, or follower"),
        ("- add: a b", "5:8: 'a b' is not a name for a node; use letters, digits, _ and ."),
        (
            "- isolate: leader\n  repeat: {times: 2, evry: 1s}",
            "6:22: unknown word 'evry'; did you mean 'every'?",
        ),
        (
            "- isolate: leader\n  isolate: one",
            "6:3: duplicate key 'isolate', first in line 5; keep only one",
        ),
        (
            "- isolate: &a leader\n- heal: *a",
            "5:12: aliases (*name) are not supported",
        ),
        ("- isolate: !x leader", "5:12: the tag !x is not supported; write plain text"),
        ("- isolate: []", "5:12: the list is empty; add a node"),
        ("- cut: []", "5:8: the list is empty; add links"),
        ("- cut: node_0-node_0", "5:8: a link joins two nodes, and 'node_0-node_0' names one; for all links of it"),
        ("- cut: node_0-node_1-node_2", "5:8: 'node_0-node_1-node_2' is not a link; write a-b for both directions"),
        ("- partition: []", "5:14: all groups are empty; list the nodes of at least one"),
        ("- partition: [[node_0, node_1], [node_1]]", "5:34: node_1 is in two groups; list each node once"),
        ("- partition: [[all], [node_1]]", "5:16: all leaves no nodes for another group"),
        ("- partition: [[all]]", "5:16: all leaves no nodes for another group"),
        (
            "- partition: [[node_0, node_1, node_2, node_3, node_4]]",
            "5:14: all nodes are in one group, so nothing is cut; omit one, or use two groups",
        ),
        ("- scale: {}", "5:10: nothing changes; write {SERVICE: REPLICAS}"),
        ("- write: {}", "5:10: nothing changes; write {SERVICE: REPLICAS}"),
        ("- update: {}", "5:11: nothing changes; write {SERVICE: {FIELD: VALUE}}"),
        ("- write: {w w: 3}", "5:11: 'w w' is not a name that a service can have; use letters, digits"),
        ("- read: w w", "5:9: 'w w' is not a name that a service can have"),
        ("- read: {key: web, via: all}", "5:25: a single node is required; use its name, leader, follower or one"),
        ("- read: {key: web, via: [node_1]}", "5:25: expected one node: its name, or leader, follower or one"),
        ("- eventually: {replicas: {}}", "5:26: this is empty; add an entry, or omit it"),
        ("- expect: {leaders: 1, roles: {}}", "5:31: this is empty"),
        (
            "- never: happened('leader-elcted') > 0",
            "5:10: no event is of the kind 'leader-elcted'; did you mean 'leader-elected'?",
        ),
        ("""- expect: node("node_9").role == 'down'""", "5:11: no node 'node_9'; did you mean 'node_4'?"),
        ("- never: is_cut('node_0', 'nod_1')", "5:10: no node 'nod_1'; did you mean 'node_1'?"),
        ("- just words", "5:3: a step is a mapping: one verb and its modifiers, such as `- isolate: leader`"),
    ],
)
def test_a_mistake_in_a_step_is_named_with_its_place_and_the_right_word(step: str, mistake: str):
    assert step_mistake(step).startswith(mistake)


def test_a_condition_may_name_a_node_that_a_later_step_adds():
    scenario("- never: node('spare').role == 'leader'\n- add: spare", "always: [node('spare').term >= 0]")
    scenario("- add: {capacity: 5}\n  repeat: 3\n- isolate: node_7\n- expect: node('node_7').role != 'leader'")
    assert step_mistake("- never: node('spar').role == 'leader'\n- add: spare").endswith("did you mean 'spare'?")


def test_a_node_that_is_added_is_known_from_there_on():
    assert scenario("- add: spare\n- isolate: spare").steps[1].argument == "spare"
    assert step_mistake("- isolate: spare\n- add: spare").startswith("5:12: no node 'spare'")


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        (
            "scenario: t\nversion: 1\nchaos: {for: 1s, every: 0.0s}",
            "f.yaml:3:25: the time between faults is 0; use more than 0s",
        ),
        (
            "scenario: t\nversion: 1\nchaos: {for: 0s}",
            "f.yaml:3:14: the duration is 0, so nothing happens; use more than 0s, or omit chaos",
        ),
        ("", "f.yaml:1:1: a scenario is a mapping that begins with `scenario: TITLE`"),
        ("scenario: [", "f.yaml:2:1: not YAML: did not find expected node content"),
        ("scenario: t\nsteps: []", "f.yaml:1:1: the version is missing; add `version: 1`"),
        ("version: 1\nsteps: []", "f.yaml:1:1: the title is missing; begin with `scenario: TITLE`"),
        ("scenario: t\nversion: 2\nsteps: []", "f.yaml:2:10: this version of Raftyard supports version 1"),
        ("scenario: t\nversion: 1\nsteps: []", "f.yaml:3:8: nothing happens; add a step or `chaos:`"),
        ("scenario: t\nversion: 1\nchaos:", "f.yaml:3:7: expected a mapping with for, every, lasting"),
        ("scenario: t\nversion: 1", "f.yaml:1:1: nothing happens; add `steps:` or `chaos:`"),
        (
            "scenario: t\nversion: 1\nstep: []\nsteps: []",
            "f.yaml:3:1: unknown section 'step'; did you mean 'steps'?",
        ),
        (
            "scenario: t\nversion: 1\nclock: real\nsteps: []",
            "f.yaml:3:8: 'real' is not known here; known are virtual, live",
        ),
        (
            "scenario: t\nversion: 1\nalways: [raff]\nsteps: []",
            "f.yaml:3:10: unknown property 'raff'; did you mean 'raft'?",
        ),
        (
            "scenario: t\nversion: 1\ncluster: {nodes: 0}\nsteps: []",
            "f.yaml:3:18: the number is too small; it must be at least 1",
        ),
        (
            "scenario: t\nversion: 1\nchaos: {for: 5s, faults: {cutt: 1}}",
            "f.yaml:3:27: no random fault 'cutt'; did you mean",
        ),
        (
            'scenario: t\nversion: 1\ncluster: {wall_clock: "0000-01-01T00:00Z"}\nsteps: [wait: 1s]',
            "f.yaml:3:23: '0000-01-01T00:00Z' is not a date and time in UTC",
        ),
        (
            f"scenario: t\nversion: 1\ncluster: {{raft: {{election_max: {'9' * 400}s}}}}\nsteps: [wait: 1s]",
            "f.yaml:3:32: '999",
        ),
        ("scenario: t\nversion: 1\nchaos: {every: 1s}", "f.yaml:3:8: 'for' is missing"),
    ],
)
def test_a_mistake_outside_of_steps_is_named(text: str, mistake: str):
    assert mistakes(text)[0].startswith(mistake)


def test_nodes_of_a_cluster_that_runs_may_have_dashes_in_their_names():
    names = ("web-1", "web-2")
    steps = "steps: [cut: web-1, restore: web-1->web-2, delay: {by: 5ms, links: [web-2, leader->web-1]}]"
    assert len(read_scenario(f"scenario: t\nversion: 1\n{steps}", nodes=names).steps) == 3
    with pytest.raises(WrongScenario, match="'web-1-web-2' is not a link; .* where names have dashes write a->b"):
        read_scenario("scenario: t\nversion: 1\nsteps: [cut: web-1-web-2]", nodes=names)


def test_every_mistake_of_a_file_is_found_at_once_in_its_order():
    found = mistakes(
        """\
        scenario: t
        version: 1
        cluster: {nodes: many, capcity: 3}
        steps:
          - isolate: leeder
          - heel: all
        """
    )
    assert [mistake.split(":")[1] for mistake in found] == ["3", "3", "5", "6"]


@pytest.mark.parametrize(
    ("text", "found"),
    [
        (
            "always: [raf, 'leader = 1', 3]\nsteps: [{wait: 1s}]",
            ["unknown property 'raf'", "not a condition", "expected a string, got 3"],
        ),
        (
            "chaos: {for: soon, every: 0s, clients: x, faults: {cutt: 1, crash: -1, disk: 1}}",
            [
                "'soon' is not a time",
                "the time between faults is 0",
                "expected a whole number, got 'x'",
                "no random fault 'cutt'",
                "the number is too small; it must be at least 0",
                "disk faults need",
            ],
        ),
        ("steps:\n  - expect: {leader: nod_1, leaders: x}", ["no node 'nod_1'", "expected a whole number, got 'x'"]),
        ("steps:\n  - label: {nod_1: {a: 1}}", ["no node 'nod_1'", "expected a string, got 1"]),
        ("steps:\n  - disk: {slow: 5}", ["disk faults need `cluster", "5 is not a time"]),
        ("steps:\n  - {heel: all, for: 4}", ["unknown word 'heel'", "4 is not a time"]),
        ("steps:\n  - {isolate: nod_1, crash: one}", ["a step has exactly one verb", "no node 'nod_1'"]),
        ("cluster: {nodes: 7, capcity: 3, disks: {}}\nsteps:\n  - disk: {of: node_6, full: true}", ["unknown word"]),
        ("steps:\n  - update: {w w: {}, web: {imge: x}}", ["'w w' is not a name", "unknown field imge"]),
    ],
)
def test_every_mistake_is_found_also_beside_others_and_none_that_only_follows(text: str, found: list[str]):
    told = mistakes(f"scenario: t\nversion: 1\n{text}")
    for one, expected in zip(told, found, strict=True):
        assert expected in one


def test_a_file_that_cannot_be_read_is_a_mistake_too(tmp_path):
    with pytest.raises(WrongScenario, match="missing.yaml:1:1: cannot be read: No such file"):
        read_scenario_file(tmp_path / "missing.yaml")


def test_the_json_schema_has_every_verb_with_its_modifiers_and_every_promise():
    schema = json_schema()
    steps = schema["properties"]["steps"]["items"]["oneOf"]
    assert [step["required"] for step in steps] == [[verb] for verb in VERBS]
    for step, (name, verb) in zip(steps, VERBS.items(), strict=True):
        assert set(step["properties"]) == {name, *FOR_ALL, *verb.modifiers}
    assert schema["properties"]["always"]["items"]["anyOf"][0]["enum"] == list(CHECKERS)
    assert {word for verb in VERBS.values() for word in verb.modifiers} < set(MODIFIERS)


PARTS = """
- update: {mails: {mode: cron, schedule: '30 10 * * *'}}
- update: {mails: {schedule: '31 10 * * *', overlap: allow}}
- update: {gpu: {reservations: {gpus: 1}}}
- update: {gpu: {reservations: {gpu_milli: 500}}}
- deploy: {stack: shop, services: {job: {image: a, deploy: {mode: replicated-job}}}}
- update: {shop_job: {max_concurrent: 2}}
"""


def test_an_update_names_only_what_changes_of_a_service_that_an_earlier_step_made():
    assert len(read_scenario("scenario: parts\nversion: 1\nsteps:" + PARTS).steps) == 6
    assert mistakes("scenario: parts\nversion: 1\nsteps:" + PARTS + "- update: {mails: {max_attempts: 1}}\n")


def test_a_scenario_for_a_running_cluster_may_update_services_that_it_does_not_create():
    text = "scenario: parts\nversion: 1\nsteps:\n- update: {mails: {schedule: '31 10 * * *'}}\n"
    assert mistakes(text)
    assert read_scenario(text, nodes=("node_0",)).steps
    with pytest.raises(WrongScenario):
        read_scenario(text.replace("schedule", "schedul"), nodes=("node_0",))
