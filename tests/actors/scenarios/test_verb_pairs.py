"""Every pair of verbs with every word: in a file, and with a Simulation, a Yard and a replicated state machine."""

import json
import warnings
from collections import Counter
from collections.abc import Iterable
from typing import Any, NamedTuple

import pytest
from scenario_texts import played

from raftyard import Yard
from raftyard.actors import Event, Replicated, SharedState, Virtual
from raftyard.actors.messages import node_actor
from raftyard.actors.scenarios import Simulation

pytestmark = pytest.mark.slow

SIZE = 5
WORDS = ("leader", "follower", "one", "minority", "majority", "random", "all")
KINDS = {"crash": "down", "pause": "paused", "isolate": "cut", "cut": "cut", "partition": "cut", "loss": "lossy"}
ENDS = {"restart": ("down", "paused"), "resume": ("paused",), "restore": ("cut",), "heal": ("cut", "lossy")}


class Step(NamedTuple):
    verb: str
    word: str
    for_: str | None = None

    def as_yaml(self) -> str:
        argument = {"partition": [[self.word]], "loss": {"share": "1%", "links": self.word}}.get(self.verb, self.word)
        return json.dumps({self.verb: argument} | ({"for": self.for_} if self.for_ else {}))

    def call(self, cluster: Any) -> None:
        options = {"for_": self.for_} if self.for_ else {}
        if self.verb == "loss":
            cluster.loss("1%", links=self.word, **options)
        else:
            getattr(cluster, self.verb)([[self.word]] if self.verb == "partition" else self.word, **options)


class Run(NamedTuple):
    """The faults after each of two steps, as pairs of a kind and a node or link, and the warnings."""

    first: set[tuple[str, Any]]
    second: set[tuple[str, Any]]
    warnings: list[str]


def read_faults(events: Iterable[Event]) -> set[tuple[str, Any]]:
    faults: set[tuple[str, Any]] = set()
    for event in events:
        node, link = event.data.get("name"), (event.data.get("source"), event.data.get("target"))
        match event.kind:
            case "node-crashed":
                faults = faults - {("paused", node)} | {("down", node)}
            case "node-paused":
                faults.add(("paused", node))
            case "node-started":
                faults.discard(("down", node))
            case "node-resumed":
                faults.discard(("paused", node))
            case "node-removed":
                faults.add(("removed", node))
            case "link-cut":
                faults.add(("cut", link))
            case "link-restored":
                faults.discard(("cut", link))
            case "link-changed":
                (faults.add if event.data["loss"] else faults.discard)(("lossy", link))
    return faults


def play_file(first: Step, second: Step, seed: int) -> Run:
    wait, mark = "{wait: 1s}", "{log: mark}"
    steps = [wait, first.as_yaml(), wait, mark, second.as_yaml(), wait, mark]
    outcome = played("\n".join(f"- {step}" for step in steps), f"cluster: {{nodes: {SIZE}}}", seed=seed)
    assert outcome.passed, outcome.failure
    marks = [place for place, event in enumerate(outcome.events) if event.data.get("text") == "mark"]
    return Run(*[read_faults(outcome.events[:place]) for place in marks], list(outcome.warnings))


def call_steps(cluster: Any, wait: Any, look: Any, steps: tuple[Step, Step]) -> Run:
    faults = []
    wait(1.0)
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always", UserWarning)
        for step in steps:
            step.call(cluster)
            wait(1.0)
            faults.append(look())
    return Run(*faults, [str(warning.message) for warning in warned])


def play_simulation(first: Step, second: Step, seed: int) -> Run:
    with Simulation(nodes=SIZE, seed=seed) as sim:
        run = call_steps(sim, sim.wait, lambda: read_faults(sim.events), (first, second))
        sim.calm()
        return run


def play_yard(first: Step, second: Step, seed: int) -> Run:
    with Yard(nodes=SIZE, clock="virtual", seed=seed) as yard:
        run = call_steps(yard, yard.wait, lambda: read_faults(yard.system.events.since(0)), (first, second))
        yard.calm()
        return run


def play_group(first: Step, second: Step, seed: int) -> Run:
    with Virtual(seed) as system, Replicated(system, "shared", SharedState, members=SIZE) as group:

        def look() -> set[tuple[str, Any]]:
            faults = read_faults(event for event in system.events.since(0) if event.kind.startswith("link-"))
            for member in group.members:
                actor = node_actor(group.name, member)
                if not system.is_alive(actor):
                    faults.add(("down", member))
                elif system.peek(actor).context.cell.held is not None:
                    faults.add(("paused", member))
            return faults

        # Without `for_`, a member restarts at once.
        steps = [step._replace(for_="5s") if step.verb == "crash" else step for step in (first, second)]
        return call_steps(group, system.run, look, tuple(steps))


PLAYERS = (play_file, play_simulation, play_yard, play_group)


def list_words(*verbs: str) -> list[str]:
    """A partition with all nodes on one side is refused."""
    return [word for word in WORDS if "partition" not in verbs or word not in ("all", "random")]


def count_hit(faults: set[tuple[str, Any]], kind: str) -> int:
    """Count the nodes that have a fault, or have it on all of their links."""
    places = [place for found, place in faults if found == kind]
    if kind in ("down", "paused"):
        return len(places)
    return sum(count == SIZE - 1 for count in Counter(source for source, _ in places).values())


@pytest.mark.parametrize("play", PLAYERS)
@pytest.mark.parametrize("remedy", ENDS)
@pytest.mark.parametrize("fault", KINDS)
def test_a_verb_ends_the_fault_of_the_same_word_or_warns(play, fault, remedy):
    is_match = KINDS[fault] in ENDS[remedy]
    for seed, word in enumerate(list_words(fault)):
        for for_ in (None, "4s") if is_match else (None,):
            run = play(Step(fault, word, for_), Step(remedy, word), seed)

            assert run.first, word
            if is_match:
                assert (run.second, run.warnings) == (set(), []), (word, for_)
            else:
                assert run.second == run.first, word
                assert len(run.warnings) == 1 and "ends no fault; `" in run.warnings[0], word


@pytest.mark.parametrize("play", PLAYERS)
@pytest.mark.parametrize(
    ("first", "second"),
    [(verb, verb) for verb in ("crash", "pause", "isolate", "cut", "loss")] + [("isolate", "cut"), ("cut", "isolate")],
)
def test_random_words_skip_the_nodes_that_have_the_fault(play, first, second):
    counts = {"follower": 2, "one": 2, "minority": SIZE, "majority": SIZE}
    if KINDS[first] in ("down", "paused"):
        counts["minority"] = 4  # With links, the fifth node is cut off as well.
    for word, count in counts.items():
        for seed in range(3):
            run = play(Step(first, word), Step(second, word), seed)

            assert count_hit(run.second, KINDS[second]) == count, (word, seed)
            has_too_few = word == "majority" and second != "loss"  # A second loss replaces the first one.
            assert bool(run.warnings) == has_too_few, (word, seed)


@pytest.mark.parametrize("play", PLAYERS[:3])
@pytest.mark.parametrize("fault", ["crash", "pause"])
@pytest.mark.parametrize("for_", [None, "4s"])
def test_remove_takes_the_nodes_that_the_same_word_has_stopped(play, fault, for_):
    for seed, word in enumerate(("leader", "follower", "one", "minority")):
        run = play(Step(fault, word, for_), Step("remove", word), seed)

        assert {node for kind, node in run.second if kind == "removed"} == {node for _, node in run.first}, word
        assert not run.warnings


@pytest.mark.parametrize("play", PLAYERS[:3])
def test_remove_selects_afresh_after_a_fault_of_links(play):
    run = play(Step("isolate", "leader"), Step("remove", "leader"), 1)

    (removed,) = [node for kind, node in run.second if kind == "removed"]
    assert sum(removed in link for _, link in run.first) == 2, "its only cut links led to the former leader"
