"""The Engine actor on a simulated engine: the states of its replicas, and what happens when the engine fails."""

from collections.abc import Iterator
from random import Random

import msgspec
import pytest
from engine_bench import Bench, replica
from msgspec.structs import replace

from raftyard.actors.messages import DescribeReplicas, NodeAnswer
from raftyard.actors.replicas.engine.engine import NodesHere, RunReplicas
from raftyard.actors.replicas.engine.worker import MayHaveChanged
from raftyard.actors.replicas.engine_messages import PullReport
from raftyard.actors.runtimes.interface import (
    ComposeRival,
    EngineRefused,
    ObservedReplica,
    PullProgress,
)
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.state.specs.containers import Healthcheck
from raftyard.actors.state.specs.service import Simulated
from raftyard.actors.state.values.like_compose import LikeCompose
from raftyard.actors.system import Virtual
from raftyard.actors.units import NS_PER_S


@pytest.fixture
def bench() -> Iterator[Bench]:
    with Virtual(seed=1, raise_crashes=True) as system:
        made = Bench(system)
        yield made
        assert made.engine.broken == []


def test_replicas_start_and_stop_as_they_are_wanted(bench: Bench) -> None:
    bench.want(1, 2, 3)
    bench.until({1: "RUNNING", 2: "RUNNING", 3: "RUNNING"})
    bench.want(2)
    bench.until({2: "RUNNING"})
    assert bench.there() == {2: "running"}


def test_nothing_starts_beside_compose_if_its_stack_is_assigned_while_the_list_is_being_read(bench: Bench) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.system.run(0.3)
    bench.engine.rivals = {"shop_web": ComposeRival(name="shop-web-1")}
    bench.system.send("engine", MayHaveChanged())
    bench.wanted[2] = replace(replica(2), stack="shop", service="shop_web", like_compose=LikeCompose())
    bench.want(1, 2)
    bench.system.run(3)
    assert bench.there() == {1: "running"}


def test_names_do_not_lead_to_a_replica_that_is_about_to_end(bench: Bench) -> None:
    bench.want(1, 2)
    bench.until({1: "RUNNING", 2: "RUNNING"})
    assert bench.system.run_until(lambda: bench.engine.routing.health == {}, 2)
    ending = next(one.id for one in bench.engine.seen() if one.key.task == 1)
    bench.want(2)
    assert bench.system.run_until(lambda: bench.engine.routing.health == {ending: False}, 1)


def test_a_replica_that_ended_stays_until_it_is_no_longer_wanted(bench: Bench) -> None:
    bench.want(1, simulate=Simulated(run_s=2))
    bench.until({1: "COMPLETE"})
    bench.system.run(10)
    assert bench.there() == {1: "ended"}
    bench.want()
    bench.until({})
    assert bench.there() == {}


def test_the_reason_comes_with_the_end(bench: Bench) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.engine.kill(bench.system.now_ns)
    bench.until({1: "FAILED"}, within_s=0.5)
    assert bench.why() == {1: "out of memory"}
    assert bench.said().ended[0].exit_code == 137


def test_a_replica_that_somebody_removed_has_failed_and_is_not_made_again(bench: Bench) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.engine.lose(bench.system.now_ns)
    bench.until({1: "FAILED"})
    bench.system.run(10)
    assert bench.there() == {}
    assert bench.why() == {1: "the container was removed by another program"}


def test_a_restarted_program_adopts_what_runs(bench: Bench) -> None:
    bench.want(1, 2)
    bench.until({1: "RUNNING", 2: "RUNNING"})
    before = bench.engine.seen()
    bench.restart()
    bench.system.run(5)
    assert bench.engine.seen() == before  # nobody has said yet what should run
    bench.tell()
    bench.until({1: "RUNNING", 2: "RUNNING"})
    assert bench.engine.seen() == before


def test_a_container_that_has_run_and_was_removed_during_a_restart_is_not_created_again(
    bench: Bench,
) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.restart()
    bench.engine.lose(bench.system.now_ns)
    bench.tell(has_run=(1,))
    bench.until({1: "FAILED"})
    bench.system.run(5)
    assert bench.there() == {}


def test_replicas_keep_their_last_states_while_the_engine_is_unavailable(bench: Bench) -> None:
    bench.want(1, 2)
    bench.until({1: "RUNNING", 2: "RUNNING"})
    told = len(bench.agent.received)
    bench.engine.restart(bench.system.now_ns, 20)
    bench.system.run(7)
    assert len(bench.agent.received) == told
    bench.system.run(3)
    assert sorted(bench.agent.received[-1].outage.answering) == [1, 2]
    bench.want(2, 3)
    assert bench.states() == {1: "RUNNING", 2: "RUNNING"}
    bench.until({2: "RUNNING", 3: "RUNNING"}, within_s=15)


def test_an_engine_whose_list_is_late_is_not_broken_as_long_as_it_answers_other_requests(bench: Bench) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.engine.faults = EngineFaults(is_frozen=True)
    for _ in range(15):
        bench.engine.answered_s += 1
        bench.system.run(1)
    assert not any(one.outage for one in bench.agent.received)
    bench.system.run(9)
    assert bench.agent.received[-1].outage


def test_an_agent_hears_no_states_before_the_engine_has_answered_once() -> None:
    with Virtual(seed=1, raise_crashes=True) as system:
        bench = Bench(system, is_away=True)
        bench.want(1)
        system.run(10)
        assert [(one.version, one.states, bool(one.outage)) for one in bench.agent.received] == [(-1, (), True)]
        bench.engine.faults = EngineFaults()
        bench.until({1: "RUNNING"})


def test_an_image_is_pinned_once_and_not_run_before_the_log_knows_it(bench: Bench) -> None:
    bench.want(1, 2, image="")
    bench.until({1: "PREPARING", 2: "PREPARING"})
    bench.system.run(5)
    assert bench.there() == {}
    assert bench.said().pins == (("web", 1, "web@sha256:0003"),)
    bench.wanted = {}
    bench.want(1, 2, image="web@sha256:0003")
    bench.until({1: "RUNNING", 2: "RUNNING"})


def test_an_image_that_does_not_exist_rejects_its_replicas_with_the_reason(bench: Bench) -> None:
    bench.want(1, image="missing@sha256:1")
    bench.until({1: "REJECTED"})
    assert bench.why() == {1: "no such image: missing@sha256:1"}


def test_a_command_that_cannot_start_is_rejected_and_not_tried_for_ever(bench: Bench) -> None:
    bench.want(1, simulate=Simulated(fails_to_start=True))
    bench.until({1: "REJECTED"})
    assert bench.why() == {1: "the command was not found"}
    bench.system.run(5)
    assert bench.engine.starts == {}


def test_a_replica_that_ignores_the_signal_is_killed_after_its_grace_period() -> None:
    with Virtual(seed=1, raise_crashes=True) as system:
        bench = Bench(system, ignored_signals=1.0)
        bench.want(1, stop_grace_period_s=5)
        bench.until({1: "RUNNING"})
        bench.want()
        system.run(4.5)
        assert bench.there() == {1: "running"}
        bench.until({}, within_s=1.5)


class SignalRecorder(SimulatedEngine):
    """Records when each replica is asked to stop, and when it is killed."""

    def __init__(self, faults: EngineFaults) -> None:
        super().__init__(Random(1), faults)
        self.sent_s: dict[str, dict[str, float]] = {"stop": {}, "kill": {}}

    def begin(self, step, now_ns):
        if step.kind in self.sent_s:
            self.sent_s[step.kind][step.id] = now_ns / NS_PER_S
        return super().begin(step, now_ns)


def test_a_grace_period_does_not_pass_while_the_stop_signal_waits_for_other_calls() -> None:
    engine = SignalRecorder(EngineFaults(call_ms=1000, ignored_signals=1.0))
    old, new = range(1, 41), range(41, 101)
    with Virtual(seed=1, raise_crashes=True) as system:
        bench = Bench(system, engine)
        bench.want(*old, stop_grace_period_s=5)
        bench.until(dict.fromkeys(old, "RUNNING"), within_s=60)
        bench.want(*old, *new)
        system.run(5)
        bench.want(*new)
        bench.until(dict.fromkeys(new, "RUNNING"), within_s=120)
    graces_s = [engine.sent_s["kill"][id] - stop_s for id, stop_s in engine.sent_s["stop"].items()]
    assert len(graces_s) == len(old)
    assert min(graces_s) >= 5


def test_a_replica_runs_once_its_check_passes(bench: Bench) -> None:
    bench.want(1, simulate=Simulated(start_s=3), healthcheck=Healthcheck(test=("CMD", "true")))
    bench.system.run(2)
    assert bench.states() == {1: "STARTING"}
    bench.until({1: "RUNNING"}, within_s=5)


def test_a_replica_that_becomes_unhealthy_has_failed_with_the_checks_words(bench: Bench) -> None:
    check = Healthcheck(test=("CMD", "true"), interval_s=1, retries=3)
    bench.want(1, simulate=Simulated(start_s=1_000), healthcheck=check)
    bench.until({1: "FAILED"}, within_s=6)
    assert bench.why()[1].startswith("unhealthy: it is not ready yet; not healthy 3 s after its start")
    assert "increase start_period" in bench.why()[1]


@pytest.mark.slow
def test_a_check_that_is_due_for_a_replica_that_is_wanted_no_more_is_left_out(bench: Bench) -> None:
    check = Healthcheck(test=("CMD", "true"), interval_s=0.1)
    bench.want(*range(1, 9), healthcheck=check)
    bench.system.run(5)
    for last in range(8, 0, -1):
        bench.want(*range(1, last))
        bench.system.run(0.3)
    bench.until({})


def test_replicas_of_a_node_that_has_left_are_stopped(bench: Bench) -> None:
    bench.want(1)
    bench.until({1: "RUNNING"})
    bench.restart()
    bench.system.send("engine", NodesHere(cluster="0", nodes=("node_0",)))
    bench.system.run(3)
    assert bench.there() == {1: "running"}
    bench.system.send("engine", NodesHere(cluster="0", nodes=("node_1",)))
    bench.system.run(3)
    assert bench.there() == {}


def test_a_half_made_replica_of_a_killed_program_is_made_anew(bench: Bench) -> None:
    bench.want(1)
    assert bench.system.run_until(lambda: bool(bench.engine.seen()), 5)
    half: ObservedReplica = bench.engine.seen()[0]
    assert not half.whole
    bench.restart()
    bench.tell()
    bench.until({1: "RUNNING"})
    assert [one.id for one in bench.engine.seen()] != [half.id]


def test_a_service_shows_how_far_the_image_of_its_next_version_has_been_pulled(bench: Bench) -> None:
    bench.engine.faults = EngineFaults(pull_ms=60_000)
    coming = msgspec.structs.replace(replica(0), image="web:2@sha256:2", version=2)
    bench.system.send(
        "engine", RunReplicas(agent="agent", cluster="0", node="node_0", version=1, wanted=(), next=(coming,))
    )
    bench.system.run(5)
    progress = PullProgress(image=coming.image, done=4, total=10)
    for ref in range(20):  # Only the one that is under way counts.
        bench.system.send("engine", PullReport(ref=ref, progress=progress))
    bench.system.send("engine", DescribeReplicas(ref=1, reply_to="agent", cluster="0", service="web"))
    bench.system.run(0.01)
    (answer,) = [message for message in bench.agent.received if isinstance(message, NodeAnswer)]
    assert answer.value["pull"] == {"image": "web:2@sha256:2", "done": 4, "total": 10, "percent": 40}


def test_a_refused_removal_is_repeated_once_a_second(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    attempts, change = [], bench.engine._change

    def refuse(step, container):
        if step.kind != "remove":
            return change(step, container)
        attempts.append(step)
        raise EngineRefused("it has dependent containers")

    bench.want(1)
    bench.until({1: "RUNNING"})
    monkeypatch.setattr(bench.engine, "_change", refuse)
    bench.want(2)
    bench.until({1: "SHUTDOWN", 2: "RUNNING"})
    attempts.clear()
    bench.system.run(30)
    assert 25 <= len(attempts) <= 35
    monkeypatch.undo()
    bench.until({2: "RUNNING"})
