"""The checker of histories accepts linearizable ones, refuses all others, and says why."""

import os
import random
from itertools import permutations

import pytest

from raftyard.actors.scenarios.checkers.linearizability import (
    NotLinearizable,
    check,
    is_linearizable,
    register,
    smallest,
)
from raftyard.actors.scenarios.histories import Operation


def op(text: str) -> Operation:
    """`A 1-4 put x`, `B 2-3 get -> x`, `C 2-? put y`: client, times, what, and what it heard."""
    client, times, kind, *rest = text.split()
    start, _, end = times.partition("-")
    result = rest[rest.index("->") + 1] if "->" in rest else None
    argument = rest[0] if rest and rest[0] != "->" else None
    return Operation(
        client=client,
        key="k",
        kind=kind,
        argument=argument,
        result=None if result == "nothing" else result,
        start=float(start),
        end=None if end == "?" else float(end),
    )


@pytest.mark.parametrize(
    "history",
    [
        [],
        ["A 1-2 get -> nothing"],
        ["A 1-2 put x", "B 3-4 get -> x"],
        ["A 1-5 put x", "B 2-3 get -> nothing", "C 4-6 get -> x"],
        ["A 1-5 put x", "B 2-3 get -> x"],
        ["A 1-5 put x", "B 1-5 put y", "C 6-7 get -> x"],
        ["A 1-? put x", "B 2-3 get -> nothing", "B 4-5 get -> nothing"],
        ["A 1-? put x", "B 2-3 get -> nothing", "B 40-50 get -> x"],
        ["A 1-? add x", "B 2-3 add y", "B 4-5 get -> y", "B 6-7 get -> yx"],
    ],
)
def test_linearizable_histories_are_accepted(history: list[str]) -> None:
    check(op(line) for line in history)


@pytest.mark.parametrize(
    "history",
    [
        ["A 1-2 get -> x"],
        ["A 1-2 put x", "B 3-4 get -> nothing"],
        ["A 1-2 put x", "B 3-4 put y", "C 5-6 get -> x"],
        ["A 1-9 put x", "B 2-3 get -> x", "C 4-5 get -> nothing"],
        ["A 1-? put x", "B 2-3 get -> x", "B 4-5 get -> nothing"],
        ["A 3-? put x", "B 1-2 get -> x"],
        ["A 1-2 add x", "B 3-4 get -> xx"],
        ["A 1-5 put x", "B 1-5 put y", "C 6-7 get -> x", "D 6-7 get -> y"],
    ],
)
def test_histories_without_a_valid_order_are_refused(history: list[str]) -> None:
    with pytest.raises(NotLinearizable):
        check(op(line) for line in history)


def test_keys_are_checked_one_by_one() -> None:
    write = op("A 1-2 put x")
    read = Operation(client="B", key="other", kind="get", start=3, end=4)
    check([write, read])


def test_a_compare_and_set_succeeds_once() -> None:
    swaps = [
        Operation(client=client, key="k", kind="cas", argument=(None, client), result=True, start=1, end=2)
        for client in "AB"
    ]
    assert is_linearizable(swaps[:1])
    assert not is_linearizable(swaps)


def test_a_contradiction_is_shown_without_what_it_does_not_need() -> None:
    history = [op(f"A {time}-{time + 0.5} put v{time}") for time in range(1, 40)]
    history += [op(f"B {time + 0.6}-{time + 0.9} get -> v{time}") for time in range(1, 40) if time != 20]
    history.append(op("C 20.6-20.9 get -> v7"))
    with pytest.raises(NotLinearizable) as caught:
        check(history)
    assert str(caught.value).splitlines() == [
        "no order explains these 3 operations on key k:",
        "  [7 .. 7.5] A: put k 'v7' -> None",
        "  [20 .. 20.5] A: put k 'v20' -> None",
        "  [20.6 .. 20.9] C: get k -> 'v7'",
        "the longest order that fits:",
        "  [7 .. 7.5] A: put k 'v7' -> None",
        "  [20 .. 20.5] A: put k 'v20' -> None",
        "then k is 'v20', and none of these can come next:",
        "  [20.6 .. 20.9] C: get k -> 'v7'",
    ]


def has_an_order(history: list[Operation]) -> bool:
    """The definition: some order of all known and some unknown ones keeps to the times and the answers."""
    known = [operation for operation in history if operation.end is not None]
    unknown = [operation for operation in history if operation.end is None]
    for count in range(len(unknown) + 1):
        for chosen in permutations(unknown, count):
            for order in permutations((*known, *chosen)):
                if _keeps(order):
                    return True
    return False


def _keeps(order: tuple[Operation, ...]) -> bool:
    state = None
    for at, operation in enumerate(order):
        if any(later.end is not None and later.end < operation.start for later in order[at:]):
            return False
        state, answer = register(state, operation)
        if operation.end is not None and answer != operation.result:
            return False
    return True


def test_small_random_histories_are_judged_as_by_trying_every_order() -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "626454"))
    print(f"replay: RAFTYARD_SEED={seed}")
    draw = random.Random(seed)
    refused = 0
    for _ in range(400):
        history = []
        for number in range(draw.randint(1, 5)):
            start = draw.randint(0, 8)
            kind = draw.choice(("get", "put", "add"))
            history.append(
                Operation(
                    client=f"c{number}",
                    key="k",
                    kind=kind,
                    argument=None if kind == "get" else draw.choice("ab"),
                    result=draw.choice((None, "a", "b", "ab")) if kind == "get" else None,
                    start=start,
                    end=None if draw.random() < 0.2 else start + draw.randint(1, 6),
                )
            )
        expected = has_an_order(history)
        refused += not expected
        assert is_linearizable(history) == expected, history
        if not expected:
            assert not is_linearizable(smallest(history))
    assert 50 < refused < 350, "the draw is one-sided"


@pytest.mark.slow
def test_a_long_history_of_many_clients_is_checked_fast() -> None:
    """Thousands of operations, ten at a time, with unknown outcomes among them: no more than a few tries each."""
    draw = random.Random(5)
    history, state = [], None
    for time in range(3_000):
        kind = draw.choice(("get", "put"))
        operation = Operation(
            client=f"c{time % 10}",
            key="k",
            kind=kind,
            argument=f"v{time}" if kind == "put" else None,
            start=time - draw.random() * 5,
            end=time + draw.random() * 5,
        )
        state, answer = register(state, operation)
        history.append(
            Operation(
                client=operation.client,
                key="k",
                kind=kind,
                argument=operation.argument,
                result=answer,
                start=operation.start,
                end=operation.end,
            )
        )
    history += [Operation(client=f"u{n}", key="k", kind="put", argument=f"u{n}", start=n * 100.0) for n in range(20)]
    check(history)


@pytest.mark.slow
def test_many_writes_at_the_same_time_do_not_cost_all_their_orders() -> None:
    """A cluster without a leader: writes of which nobody hears pile up, and some are read much later. The story `chaos`
    with seed 3019617286 was such a history, and was searched for longer than anybody waits."""
    open_ones = [
        Operation(client=f"w{n}", key="k", kind="put", argument=str(n), start=n / 100, end=None) for n in range(30)
    ]
    late = [
        Operation(client=f"v{n}", key="k", kind="put", argument=f"v{n}", start=1 + n / 100, end=60 + n)
        for n in range(12)
    ]
    for seed in range(20):
        values = [operation.argument for operation in (*open_ones, *late)]
        seen = random.Random(seed).sample(values, 14)
        reads = [
            Operation(client="r", key="k", kind="get", result=value, start=10 + n, end=10.5 + n)
            for n, value in enumerate(seen)
        ]
        assert is_linearizable([*open_ones, *late, *reads])
        again = Operation(client="r", key="k", kind="get", result=seen[0], start=50, end=51)
        assert not is_linearizable([*open_ones, *late, *reads, again])


@pytest.mark.slow
def test_a_long_text_is_checked_fast_though_nobody_reads_for_a_while() -> None:
    """Without the order that the last read shows, the checker would try all orders of the words between two reads."""
    draw = random.Random(5)
    history, text = [], ""
    for time in range(2_000):
        text += f"<{time}>"
        start, end = time - draw.random() * 8, time + draw.random() * 8
        history.append(Operation(client="c", key="k", kind="add", argument=f"<{time}>", start=start, end=end))
        if time % 100 == 99:
            history.append(Operation(client="r", key="k", kind="get", result=text, start=time, end=time + 0.5))
    check(history)
    stale = Operation(client="r", key="k", kind="get", result=text[:-6], start=3_000, end=3_001)
    assert not is_linearizable([*history, stale])


@pytest.mark.slow
@pytest.mark.parametrize("write", ["put", "add"])
def test_skipping_hopeless_orders_does_not_change_the_verdict(write: str) -> None:
    def plain(state: str | None, operation: Operation) -> tuple[str | None, object]:
        return register(state, operation)

    answers = {True: 0, False: 0}
    for seed in range(3_000):
        draw = random.Random(seed)
        history = []
        text = "".join(draw.sample("01234567", 8))
        for number in range(draw.randint(2, 8)):
            start = draw.randint(0, 12)
            end = start + draw.randint(1, 8) + 0.5
            if draw.random() < 0.5:
                heard = None if draw.random() < 0.4 else end
                word = str(number) if write == "put" else text[number % 3]
                history.append(Operation(client="c", key="k", kind=write, argument=word, start=start, end=heard))
            else:
                value = draw.choice([None, *map(str, range(8))] if write == "put" else [None, text[:1], text[:2]])
                heard = None if draw.random() < 0.1 else end
                history.append(Operation(client="c", key="k", kind="get", result=value, start=start, end=heard))
        found = is_linearizable(history)
        assert found == is_linearizable(history, plain), f"seed {seed}"
        answers[found] += 1
    assert min(answers.values()) > 200, answers
