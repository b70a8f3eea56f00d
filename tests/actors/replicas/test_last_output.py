"""The last output of replicas that the engine has removed."""

from typing import Any

from raftyard.actors.messages import ReadOutput
from raftyard.actors.runtimes.interface import ObservedReplica, OutputLine, OutputSources, ReplicaKey
from raftyard.actors.runtimes.last_output import KEPT_S, LastOutput
from raftyard.actors.runtimes.output_reading import OutputReadings
from raftyard.actors.units import ns_from_s


def replica(task: int, slot: int = 1, service: str = "web") -> ObservedReplica:
    return ObservedReplica(
        id=f"c{task}",
        key=ReplicaKey("home", "0", task),
        kind="container",
        state="ended",
        digest="",
        service=service,
        slot=slot,
    )


def read(kept: LastOutput, now_ns: int = 0, **question: Any) -> dict[int, list[str]]:
    asked = ReadOutput(ref=1, reply_to="", cluster="0", **question)
    sources = OutputSources(remembered=tuple(kept.asked_for(asked, now_ns)))
    page = OutputReadings().begin(1, asked, sources, lambda *_: ())
    return {task: [line["text"] for line in page["lines"] if line["task"] == task] for _, task in page["ended"]}


def test_the_last_five_outputs_of_a_crashing_replica_are_kept_for_two_days() -> None:
    kept = LastOutput()
    for task in range(1, 10):
        kept.keep(replica(task), [OutputLine(time_ns=task, text=f"end {task}")], 0)
    kept.keep(replica(10, slot=2), [OutputLine(time_ns=10, text="other")], 0)
    assert list(read(kept, service="web")) == [5, 6, 7, 8, 9, 10]
    assert read(kept, task=7) == {7: ["end 7"]}
    assert read(kept, service="api") == {}
    assert read(kept, ns_from_s(KEPT_S) + 1, service="web") == {}


def test_only_new_lines_are_told_and_of_many_the_last() -> None:
    kept = LastOutput()
    kept.keep(replica(1), [OutputLine(time_ns=time, text=str(time)) for time in range(1, 6)], 0)
    assert read(kept, service="web", tail=2) == {1: ["4", "5"]}
    assert read(kept, service="web", since_ns=3) == {1: ["4", "5"]}
    assert read(kept, service="web", after=((1, 4),)) == {1: ["5"]}
    assert read(kept, service="web", tail=0) == {1: []}


def test_long_output_is_cut_at_its_beginning() -> None:
    kept = LastOutput()
    kept.keep(replica(1), [OutputLine(time_ns=1, text="x" * 60_000), OutputLine(time_ns=2, text="y" * 10_000)], 0)
    assert read(kept, service="web") == {1: ["y" * 10_000]}
