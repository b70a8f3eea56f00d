"""A scenario does not pass because its checks could not fail."""

import re

import pytest
from scenario_texts import played, scenario

from raftyard.actors.scenarios import Outcome, ScenarioFailed, Simulation, WrongScenario, told

LED = "- eventually: leader is not None\n"
DATABASE = "- {deploy: {stack: s, services: {db: {image: pg, volumes: ['db:/d']}}, volumes: {db: {}}}, within: 9s}\n"


def read_failure(outcome: Outcome) -> str:
    assert outcome.failure is not None, told(outcome)
    return outcome.failure.reason


@pytest.mark.slow
@pytest.mark.parametrize(
    "check",
    ["{scale: {web: 2}, within: 2s}", "expect: {replicas: {web: 1}}", "{eventually: {replicas: {web: 1}}, within: 2s}"],
)
def test_replicas_only_count_once_they_run(check: str) -> None:
    outcome = played(f"{LED}- update: {{web: {{replicas: 1, simulate: {{start_s: 600}}}}}}\n- wait: 100ms\n- {check}")

    assert "not running yet" in read_failure(outcome)


@pytest.mark.slow
@pytest.mark.parametrize("restart", ["any", "none"])
def test_a_service_that_cannot_start_has_not_converged(restart: str) -> None:
    spec = f"{{replicas: 1, restart: {{condition: {restart}, delay_s: 20}}, simulate: {{fails_to_start: true}}}}"

    outcome = played(f"{LED}- update: {{web: {spec}}}\n- wait: 1s", "cluster: {nodes: 1}\nalways: [converges]")

    assert "web does not run" in read_failure(outcome)


@pytest.mark.parametrize(
    "check",
    [
        "never: service('db').running > 1",
        "{never: leader is None and service('db').running > 1, for: 10ms}",
        "expect: service('db').running == service('db').replicas",
        "eventually: {replicas: {db: 0}}",
    ],
)
def test_a_condition_about_a_service_that_never_existed_fails_with_the_name_that_was_meant(check: str) -> None:
    reason = read_failure(played(f"{LED}- deploy: {{stack: s, services: {{db: {{image: pg}}}}}}\n- {check}"))

    assert reason == "nothing was checked: there has never been a service 'db'; did you mean 's_db'?"


def test_a_service_may_be_absent_before_its_creation_and_after_its_removal() -> None:
    absent = "- expect: {replicas: {web: 0}}\n"
    steps = f"{LED}{absent}- update: {{web: {{replicas: 0}}}}\n- {{delete: web, within: 5s}}\n{absent}"

    assert played(steps, "always: [service('web').running == 0]").passed


@pytest.mark.parametrize(
    ("promise", "cluster", "advice"),
    [
        ("no-write-lost", "{}", "all nodes share one machine"),
        ("no-write-lost", "{nodes: 1, engine: {per_node: true}}", "use the condition `lost() == 0`"),
        ("containers-run-once", "{}", "there is no container engine"),
        ("durable-stays-durable", "{}", "the nodes have no disks"),
    ],
)
def test_a_property_that_the_cluster_cannot_violate_fails(promise: str, cluster: str, advice: str) -> None:
    reason = read_failure(played(LED, f"cluster: {cluster}\nalways: [{promise}]"))

    assert reason.startswith("nothing was checked: ") and advice in reason


def test_properties_without_an_occasion_are_named_in_the_result() -> None:
    head = "always: [raft, linearizable, no-replica-lost, no-replica-twice]"

    idle, busy = played(LED, head), played(f"{LED}- write: {{web: 1}}\n- read: web", head)

    assert idle.passed and "not exercised, because no read was answered: linearizable" in told(idle)
    assert "not exercised, because no replica was placed: no-replica-lost, no-replica-twice" in told(idle)
    assert busy.passed and not busy.notes


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["", ", engine: {}"])
@pytest.mark.parametrize("fault", ["crash", "isolate", "drain"])
def test_data_only_follows_its_replica_to_another_node_if_one_machine_is_meant(fault: str, engine: str) -> None:
    steps = f"{LED}- wait: 1s\n{DATABASE}- expect: service('s_db').on['node_0']\n- {fault}: node_0\n- wait: 4s"

    reason = read_failure(played(steps, f"cluster: {{nodes: 3{engine}}}"))

    assert reason.startswith("s_db has left node_0 with its data") and "{hosts: 3}" in reason
    assert played(steps, f"cluster: {{nodes: 3, one_machine: true{engine}}}").passed


@pytest.mark.slow
def test_a_stack_that_was_replaced_without_a_grace_period_says_so() -> None:
    deploy = "- {deploy: {stack: s, services: {web: {image: web, deploy: {replicas: 3}}}}, within: 9s}\n"

    outcome = played(f"{LED}{deploy}- crash: node_1\n- wait: 4s", "cluster: {nodes: 3}")

    assert outcome.passed and "real hosts take longer" in told(outcome)


@pytest.mark.parametrize(
    ("condition", "message"),
    [
        ("count(n.role == 'LEADER' for n in nodes) > 1", "no role 'LEADER'; did you mean 'leader'?"),
        ("'dead' in set([n.role for n in nodes])", "no role 'dead'"),
        ("any(node('node_0').role == r for r in ('down', 'crashed'))", "no role 'crashed'"),
        ("node('node_0').role in ('Leader')", "no role 'Leader'"),
        ("'warn' == status.level", "no level 'warn'; did you mean 'warning'?"),
        ("status.level in ['error', 'critical']", "no level 'critical'"),
        ("'node-unreachable' in status.problems", "did you mean 'nodes-unreachable'?"),
        ("any(p == 'fire' for p in status.problems)", "no kind of problem 'fire'"),
        ("status.problems == 'volume-away'", "never equals a collection"),
        ("status.problems == ['volume-away']", "the problems are a tuple"),
        ("status == 'ok'", "compare one of its attributes: level"),
        ("service('web').update == 'rolled_back'", "no state of an update 'rolled_back'"),
        ("any(s.mode == 'job' for s in services)", "no mode 'job'"),
        ("service('web').running == '0'", "a number is never '0'"),
        ("leader == 'node1'", "no node 'node1'; did you mean 'node_1'?"),
        ("'node_7' in service('web').on", "no node 'node_7'"),
        ("any(l.cut and l.source == 'host_0' for l in links)", "no node 'host_0'"),
    ],
)
def test_a_comparison_that_can_never_be_true_is_refused(condition: str, message: str) -> None:
    with pytest.raises(WrongScenario, match=re.escape(message)):
        scenario(f'- never: "{condition}"')


def test_all_values_that_a_condition_can_see_are_accepted() -> None:
    scenario("""
        - never: leader in (None, 'node_1') and 'no-answer' in status.problems and status.problems != ()
        - never: service('web').update == '' or 'rollback' in service('web').update or 'well' in status.headline
        - never: sorted(n.role for n in nodes) == ['down', 'leader'] and service('web').on == service('db').on
    """)


@pytest.mark.parametrize("condition", ["any(s.name == 'wbe' for s in services)", "node('node_9').role == 'leader'"])
@pytest.mark.filterwarnings("ignore:.*so nothing was checked", "ignore:.*has watched for no time")
def test_a_name_that_never_existed_fails_a_condition_in_python(condition: str) -> None:
    with pytest.raises(ScenarioFailed, match="there has never been a"), Simulation(nodes=1) as sim:
        sim.never(condition)


def test_the_replicas_of_a_crashed_majority_do_not_count() -> None:
    steps = f"{LED}- {{update: {{web: {{replicas: 6}}}}, within: 5s}}\n- crash: [node_0, node_1]\n- wait: 2s\n"
    check = "service('web').placed == service('web').running == 2 and len(service('web').on) == 1"

    outcome = played(f"{steps}- expect: {check}\n- expect: {{replicas: {{web: 6}}}}", "cluster: {nodes: 3}")

    assert "expected 6 replicas of web, found 2" in read_failure(outcome)


@pytest.mark.parametrize(
    ("steps", "warning"),
    [
        ("- crash: majority\n- eventually: leader is not None", "held before the fault, and passed 0.000 s after"),
        ("- loss: 1%\n- eventually: status.level == 'ok'", "held before the fault"),
        ("- never: leader is None\n- crash: [node_0, node_1]", "step 2 (never: leader is None) ended 0.000 s after"),
        ("- crash: node_0\n- expect: node('node_0').role == 'down'", None),
        ("- crash: follower\n- wait: 1s\n- expect: leader is not None", None),
        ("- crash: leader\n- eventually: happened('leader-elected') > 1\n- expect: len(nodes) == 3", None),
        ("- {never: leader is None, for: 1s}\n- crash: follower", None),
    ],
)
def test_a_check_that_passes_before_its_fault_has_an_effect_is_named(steps: str, warning: str | None) -> None:
    outcome = played(LED + steps, "cluster: {nodes: 3}")

    assert outcome.passed, told(outcome)
    assert warning in told(outcome) if warning else not outcome.warnings


@pytest.mark.parametrize(
    "step", ["update: {db: {replicas: 1}}", "submit: {container: {name: db, replicas: 1}}", "write: {db: 1}"]
)
def test_a_step_that_creates_a_service_with_the_short_name_of_another_warns(step: str) -> None:
    outcome = played(f"{LED}{DATABASE}- {step}\n- update: {{s_db: {{replicas: 1}}}}")

    assert outcome.passed, told(outcome)
    [warning] = outcome.warnings
    assert re.search("creates the new service db; .* write s_db$", warning)


@pytest.mark.slow
@pytest.mark.parametrize("within", ["", ", within: 20s"])
@pytest.mark.parametrize("step", ["scale: {s_db: 2}", "submit: {container: {name: s_db, replicas: 2}}"])
def test_a_step_that_adds_a_second_writer_warns(step: str, within: str) -> None:
    [warning] = played(f"{LED}{DATABASE}- {{{step}{within}}}").warnings

    assert "s_db gets a second writer" in warning


def test_services_that_only_have_similar_names_cause_no_warning() -> None:
    outcome = played(f"{LED}- {{update: {{my_db: {{replicas: 1}}}}, within: 2s}}\n- update: {{db: {{replicas: 1}}}}")

    assert outcome.passed and not outcome.warnings, told(outcome)


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["virtual", "live"])
@pytest.mark.parametrize(
    ("spec", "reason"),
    [({"replicas": 3}, "no room: 1 of 3"), ({"placement": {"constraints": ["node.labels.a==b"]}}, "no suitable node")],
)
def test_converges_names_the_replicas_that_no_node_takes_on_both_clocks(clock: str, spec: dict, reason: str) -> None:
    with Simulation(nodes=1, capacity=2, clock=clock, always=("converges",)) as sim:
        sim.eventually("leader is not None")
        sim.update({"web": spec})
        sim.eventually("service('web').pending == 1")

        with pytest.warns(UserWarning, match=f"converges: not all replicas of web run: {reason}"):
            sim.end()


@pytest.mark.slow
def test_an_update_that_has_no_room_to_continue_has_not_converged() -> None:
    steps = "- {update: {web: {image: a, replicas: 2, update: {order: start-first}}}, within: 5s}\n"

    outcome = played(
        f"{LED}{steps}- update: {{web: {{image: b}}}}", "cluster: {nodes: 1, capacity: 2}\nalways: [converges]"
    )

    assert "the update of web is in progress" in read_failure(outcome)


@pytest.mark.parametrize("condition", ["all(n.load == 0 for n in nodes)", lambda v: all(n.load == 0 for n in v.nodes)])
def test_a_failed_condition_shows_the_values_that_it_is_about(condition: str) -> None:
    with Simulation(nodes=1) as sim:
        sim.eventually("leader is not None")
        sim.update({"web": {"replicas": 3}}, within="2s")

        with pytest.raises(ScenarioFailed, match="now: node_0 leader load=3; web 3/3"):
            sim.expect(condition)


WEB = "- {update: {web: {image: a, replicas: 2, simulate: {start_s: 1}, update: {order: stop-first}}}, within: 2s}\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    ["update: {web: {image: b}}", "restart_service: web", "submit: {container: {name: web, replicas: 1}}"],
)
def test_a_run_lasts_until_its_last_change_has_had_its_effect(change: str) -> None:
    outcome = played(f"{WEB}- never: service('web').running < 2\n- {change}", "cluster: {nodes: 1}")

    assert read_failure(outcome).startswith("the condition became true; now: node_0 leader")


@pytest.mark.slow
def test_a_change_that_cannot_settle_only_warns_and_its_fault_stays() -> None:
    steps = f"{WEB}- update: {{web: {{image: b}}}}\n- crash: all\n- never: node('node_0').role != 'down'"

    outcome = played(steps, "cluster: {nodes: 1}")

    assert outcome.passed and "update has not settled 300 s after the last step" in told(outcome)


@pytest.mark.slow
def test_a_check_that_passes_before_its_change_has_begun_is_named() -> None:
    with Simulation(nodes=1) as sim:
        sim.update({"web": {"image": "a", "replicas": 2, "update": {"order": "start-first"}}}, within="1s")
        before = sim.now
        sim.update({"web": {"image": "b", "simulate": {"run_s": 2, "exit_code": 1}}})
        assert sim.now - before < 0.1

        with pytest.warns(UserWarning, match="after update, which may have had no effect yet"):
            sim.eventually(replicas={"web": 2})


def test_a_loop_over_no_services_is_named() -> None:
    assert "has had no services" in told(played(f"{LED}- never: any(s.running == 0 for s in services)"))


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"nodes": 1}, {"hosts": 1}, {"nodes": 1, "clock": "live"}], ids=str)
@pytest.mark.filterwarnings("ignore:.*may have had no effect yet")
def test_a_cluster_without_a_live_node_still_has_its_services(options: dict) -> None:
    with Simulation(**options, always=()) as sim:
        sim.update({"web": {"image": "a", "replicas": 2}}, within="10s")
        sim.never("len(services) != 1 or len(nodes) != 1")

        with sim.lose("all", for_="1s") if "hosts" in options else sim.crash("all"):
            sim.eventually("[(s.replicas, s.running, s.pending) for s in services] == [(2, 0, 2)]", within="500ms")
        sim.eventually(replicas={"web": 2}, within="1m")
