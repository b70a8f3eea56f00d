"""The order in which a state machine is used while many reads wait."""

from collections.abc import Callable

from raftyard.actors import Virtual
from raftyard.actors.replicated.machine_runner import MachineRunner, Patience, Work

READS = [f"read {number}" for number in range(5)]


def done_if(meanwhile: Callable[[Virtual, list[str]], object]) -> list[str]:
    """What a runner does if something happens during the first of many reads."""
    done: list[str] = []
    with Virtual(seed=1) as system:

        def read(name: str) -> None:
            done.append(name)
            if name == READS[0]:
                meanwhile(system, done)

        system.spawn(MachineRunner, "runner", "member")
        for name in READS:
            system.send("runner", Work(lambda name=name: read(name), print, Patience(0, 60)))
        system.run(1)
    return done


def test_commands_do_not_wait_for_many_reads() -> None:
    done = done_if(lambda system, done: system.send("runner", Work(lambda: done.append("entries"), print)))
    assert done == [READS[0], "entries", *READS[1:]]


def test_a_member_that_ends_does_not_wait_for_many_reads() -> None:
    assert done_if(lambda system, _: system.stop("runner")) == READS[:1]
