"""The switch in front of several engines hands everything on."""

from raftyard.actors import Probe, Virtual
from raftyard.actors.messages import DescribeReplicas, NodeAnswer
from raftyard.actors.replicas.engine.switch import EngineSwitch
from raftyard.actors.replicas.engine.worker import MayHaveChanged


def test_a_message_that_concerns_no_single_node_reaches_every_engine() -> None:
    with Virtual(seed=1) as system:
        shared, own = Probe(system, "shared"), Probe(system, "own")
        system.spawn(EngineSwitch, "engines", "shared", {"0/node_2": "own"})
        system.send("engines", MayHaveChanged())
        assert (shared.expect(MayHaveChanged), own.expect(MayHaveChanged)) == (MayHaveChanged(), MayHaveChanged())


def test_an_answer_that_nobody_waits_for_is_not_handed_on() -> None:
    with Virtual(seed=1) as system:
        shared = Probe(system, "shared")
        system.spawn(EngineSwitch, "engines", "shared", {})
        system.send("engines", NodeAnswer(ref=7, node="own", value={}))
        shared.expect_nothing(1)


def test_a_description_has_the_listeners_and_the_failed_pull_of_any_engine() -> None:
    empty = {"replicas": {}, "pull": None, "ports": [], "problem": ""}
    found = {"shared": {"listening": [("web", True)]}, "own": {"listening": [("db", False)], "pull_problem": "denied"}}
    with Virtual(seed=1) as system:
        door, engines = Probe(system, "door"), {name: Probe(system, name) for name in found}
        system.spawn(EngineSwitch, "engines", "shared", {"0/node_2": "own"})
        system.send("engines", DescribeReplicas(ref=1, reply_to="door", cluster="0"))
        for name, engine in engines.items():
            asked = engine.expect(DescribeReplicas)
            system.send("engines", NodeAnswer(ref=asked.ref, node=name, value=empty | found[name]))
        joined = door.expect(NodeAnswer).value
    assert (joined["listening"], joined["pull_problem"]) == ([("web", True), ("db", False)], "denied")
