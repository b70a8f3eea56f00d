"""MIT 6.5840's Raft tests (parts 3A to 3C) with their numbers, in virtual time.

Indexes are one higher than there: a leader begins its term with an entry of its own.
"""

import random

import msgspec
import pytest
from raft_simulation import RaftSimulation

from raftyard.actors.raft.events import Ready

SECOND = 1_000.0


def others(simulation: RaftSimulation, *names: str) -> tuple[str, ...]:
    return tuple(name for name in simulation.names if name not in names)


# --- 3A: elections ---


def test_three_members_elect_one_leader_and_keep_it() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect(within_ms=1 * SECOND)
    term = simulation.core(leader).term
    simulation.run(10 * SECOND)
    assert simulation.leaders() == [leader]
    assert {core.term for core in simulation.cores.values()} == {term} and term >= 1


def test_a_leader_that_is_cut_off_is_replaced_and_follows_when_it_returns() -> None:
    simulation = RaftSimulation(voters=3)
    first = simulation.elect()
    simulation.isolate(first)
    second = simulation.elect(among=others(simulation, first))
    term = simulation.core(second).term
    simulation.heal()
    simulation.run(2 * SECOND)
    assert simulation.leaders() == [second]
    assert simulation.core(second).term == term, "the return of the old leader disturbs nobody"


def test_without_a_quorum_nobody_leads_and_with_one_somebody_does() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    other = others(simulation, leader)[0]
    simulation.isolate(leader)
    simulation.isolate(other)
    simulation.run(3 * SECOND)
    assert simulation.leaders() == []
    simulation.heal(other)
    simulation.elect(within_ms=2 * SECOND)
    simulation.heal()
    simulation.run(2 * SECOND)
    assert len(simulation.leaders()) == 1


@pytest.mark.slow
def test_seven_members_elect_again_and_again_while_three_are_away() -> None:
    simulation = RaftSimulation(voters=7, seed=3)
    draw = random.Random(3)
    simulation.elect()
    for _ in range(10):
        away = draw.sample(simulation.names, 3)
        for name in away:
            simulation.isolate(name)
        simulation.run(2 * SECOND)
        leading = [name for name in simulation.leaders() if name not in away]
        assert len(leading) == 1 and simulation.leaders() == leading
        simulation.heal()
    simulation.run(2 * SECOND)
    assert len(simulation.leaders()) == 1


# --- 3B: agreement ---


def test_commands_are_committed_in_order_right_after_the_leaders_own_entry() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    for number in (1, 2, 3):
        assert not simulation.all_applied(b"%d" % number, simulation.names[:1])
        ready = simulation.propose(leader, b"%d" % number)
        assert ready.accepted[0].index == 1 + number
        simulation.run(100)
    assert all(simulation.applied(name) == [b"1", b"2", b"3"] for name in simulation.names)


def test_each_command_travels_once_to_each_follower() -> None:
    """Ten commands of 5,000 bytes: all that is sent stays below three times that and 50 kB."""
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    carried = total = 0

    def count(name: str, event: object, ready: Ready) -> None:
        nonlocal carried, total
        for message in ready.send + ready.send_after_durable:
            total += len(msgspec.msgpack.encode(message))
            carried += sum(map(len, getattr(message, "payloads", ())))

    simulation.observers.append(count)
    for number in range(10):
        simulation.propose(leader, b"%04d" % number + b"x" * 4_996)
        simulation.run(50)
    assert carried == 2 * 10 * 5_000
    assert total <= 3 * 10 * 5_000 + 50_000


def test_followers_may_fail_as_long_as_a_quorum_is_left() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    simulation.agree(b"101", simulation.names)
    first, second = others(simulation, leader)
    simulation.isolate(first)
    simulation.agree(b"102", (leader, second))
    simulation.agree(b"103", (leader, second))
    simulation.isolate(second)
    ready = simulation.propose(leader, b"104")
    assert ready.accepted[0].index == 1 + 4, "a leader takes it in, for it does not know yet"
    simulation.run(3 * SECOND)
    assert not simulation.all_applied(b"104", (leader,))


def test_leaders_may_fail_as_long_as_a_quorum_is_left() -> None:
    simulation = RaftSimulation(voters=3)
    first = simulation.elect()
    simulation.isolate(first)
    rest = others(simulation, first)
    second = simulation.elect(among=rest)
    simulation.agree(b"one", rest)
    simulation.isolate(second)
    for name in simulation.names:
        simulation.propose(name, b"lost")
    simulation.run(3 * SECOND)
    assert not any(simulation.all_applied(b"lost", (name,)) for name in simulation.names)


def test_a_follower_that_was_away_catches_up() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    away, other = others(simulation, leader)
    simulation.agree(b"0", simulation.names)
    simulation.isolate(away)
    for number in range(1, 5):
        simulation.agree(b"%d" % number, (leader, other))
    simulation.heal()
    simulation.agree(b"5", simulation.names)
    assert simulation.applied(away) == [b"0", b"1", b"2", b"3", b"4", b"5"]


def test_without_a_quorum_nothing_is_committed_and_the_next_index_follows_on() -> None:
    simulation = RaftSimulation(voters=5)
    leader = simulation.elect()
    simulation.agree(b"10", simulation.names)
    away = others(simulation, leader)[:3]
    for name in away:
        simulation.isolate(name)
    index = simulation.propose(leader, b"20").accepted[0].index
    simulation.run(2 * SECOND)
    assert simulation.invariants.committed_index < index
    simulation.heal()
    leader = simulation.elect()
    following = simulation.propose(leader, b"30").accepted[0].index
    # MIT's two places (the lost command was kept, or not), and one more for the new leader's own entry.
    assert following in (index + 1, index + 2)
    simulation.agree(b"1000", simulation.names)


def test_five_concurrent_commands_are_all_committed() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    for number in range(5):
        simulation.propose(leader, b"%d" % number)
    simulation.run(200)
    assert all(sorted(simulation.applied(name)) == [b"0", b"1", b"2", b"3", b"4"] for name in simulation.names)


def test_uncommitted_entries_of_an_isolated_leader_are_replaced_when_it_rejoins() -> None:
    simulation = RaftSimulation(voters=3)
    first = simulation.elect()
    simulation.agree(b"101", simulation.names)
    simulation.isolate(first)
    for payload in (b"102", b"103", b"104"):
        simulation.propose(first, payload)
    rest = others(simulation, first)
    second = simulation.elect(among=rest)
    simulation.agree(b"203", rest)
    simulation.heal()
    simulation.isolate(second)
    simulation.agree(b"104x", others(simulation, second))
    simulation.heal()
    simulation.agree(b"105", simulation.names)
    for name in simulation.names:
        assert simulation.applied(name) == [b"101", b"203", b"104x", b"105"]


@pytest.mark.slow
def test_logs_that_parted_far_back_come_together_fast() -> None:
    """Fifty uncommitted entries on each of two halves, fifty committed ones between them, and leadership moves."""
    simulation = RaftSimulation(voters=5, seed=1)
    first = simulation.elect()
    simulation.agree(b"start", simulation.names)
    friend = others(simulation, first)[0]
    rest = others(simulation, first, friend)
    simulation.isolate(first, friend)
    for number in range(50):
        simulation.propose(first, b"lost%d" % number)
    simulation.run(500)
    simulation.isolate(first)
    simulation.isolate(friend)
    second = simulation.elect(among=rest)
    for number in range(50):
        simulation.agree(b"kept%d" % number, rest)
    # The second leader loses one of its two followers, and fifty more entries stay uncommitted.
    away = next(name for name in rest if name != second)
    last = next(name for name in rest if name not in (second, away))
    simulation.isolate(away)
    simulation.isolate(second, last)
    simulation.cuts[second, last] = simulation.cuts[last, second] = True
    for number in range(50):
        simulation.propose(second, b"lost too%d" % number)
    simulation.run(500)
    # Now the first half comes back, with the one follower that has what is committed.
    back = (first, friend, away)
    simulation.cuts.clear()
    simulation.isolate(second)
    simulation.isolate(last)
    simulation.elect(among=back)
    for number in range(50):
        simulation.agree(b"new%d" % number, back)
    simulation.heal()
    simulation.agree(b"end", simulation.names, within_ms=5 * SECOND)
    expected = [b"start", *(b"kept%d" % n for n in range(50)), *(b"new%d" % n for n in range(50)), b"end"]
    assert all(simulation.applied(name) == expected for name in simulation.names)


def test_elections_and_agreement_take_few_messages() -> None:
    simulation = RaftSimulation(voters=3)
    simulation.elect()
    assert sum(simulation.sent.values()) <= 30
    leader = simulation.leader()
    assert leader is not None
    simulation.sent.clear()
    for number in range(10):
        simulation.propose(leader, b"%d" % number)
    simulation.run(15)
    assert sum(simulation.sent.values()) <= (10 + 1 + 3) * 3
    simulation.run(1 * SECOND)
    simulation.sent.clear()
    simulation.run(1 * SECOND)
    assert sum(simulation.sent.values()) <= 3 * 20


# --- 3C: persistence ---


def restart(simulation: RaftSimulation, *names: str) -> None:
    for name in names:
        if name in simulation.cores:
            simulation.crash(name)
        simulation.start(name)


def test_the_log_survives_restarts_of_everybody_the_leader_and_a_follower() -> None:
    simulation = RaftSimulation(voters=3, disk_ms=(0, 5))
    simulation.elect()
    simulation.agree(b"11", simulation.names)
    restart(simulation, *simulation.names)
    leader = simulation.elect()
    simulation.agree(b"12", simulation.names)
    restart(simulation, leader)
    leader = simulation.elect()
    simulation.agree(b"13", simulation.names)
    follower = others(simulation, leader)[0]
    simulation.crash(follower)
    simulation.agree(b"14", others(simulation, follower))
    simulation.start(follower)
    simulation.agree(b"15", simulation.names)
    for name in simulation.names:
        assert simulation.applied(name) == [b"11", b"12", b"13", b"14", b"15"]


def test_five_rounds_of_stopping_members_and_restarting_them_in_pieces() -> None:
    simulation = RaftSimulation(voters=5, disk_ms=(0, 5))
    index = 0
    for _ in range(5):
        leader = simulation.elect()
        simulation.agree(b"%d" % index, simulation.names)
        one, two, three, four = others(simulation, leader)
        simulation.crash(one)
        simulation.crash(two)
        simulation.agree(b"%d" % (index + 1), (leader, three, four))
        for name in (leader, three, four):
            simulation.crash(name)
        restart(simulation, one, two)
        simulation.run(1 * SECOND)
        restart(simulation, three)
        simulation.agree(b"%d" % (index + 2), (one, two, three))
        restart(simulation, four, leader)
        index += 3
    simulation.agree(b"1000", simulation.names)


def test_a_restarted_leader_agrees_with_a_stale_follower() -> None:
    simulation = RaftSimulation(voters=3)
    leader = simulation.elect()
    simulation.agree(b"101", simulation.names)
    stale, other = others(simulation, leader)
    simulation.isolate(stale)
    simulation.agree(b"102", (leader, other))
    simulation.crash(leader)
    simulation.crash(other)
    simulation.heal()
    simulation.start(leader)
    simulation.agree(b"103", (leader, stale))
    simulation.start(other)
    simulation.agree(b"104", simulation.names)
    for name in simulation.names:
        assert simulation.applied(name) == [b"101", b"102", b"103", b"104"]


@pytest.mark.slow
def test_figure_8_over_and_over_ends_in_agreement() -> None:
    """A thousand times: each leader gets a command and crashes soon after; three of five are kept alive."""
    simulation = RaftSimulation(voters=5, seed=8, delay_ms=(1, 3))
    draw = random.Random(8)
    simulation.elect()
    for number in range(1_000):
        for name in simulation.leaders():
            simulation.propose(name, b"%d" % number)
        simulation.run(draw.uniform(0, 400) if draw.random() < 0.1 else draw.uniform(0, 13))
        leader = simulation.leader()
        if leader is not None:
            simulation.crash(leader)
        if len(simulation.cores) < 3:
            simulation.start(draw.choice(others(simulation, *simulation.cores)))
    restart(simulation, *others(simulation, *simulation.cores))
    simulation.elect()
    simulation.agree(b"end", simulation.names)


@pytest.mark.slow
def test_figure_8_on_a_bad_network_ends_in_agreement() -> None:
    """As before with members cut off, not crashed, losses, and from round 200 on messages that come far too late."""
    simulation = RaftSimulation(voters=5, seed=9, delay_ms=(0, 27), in_order=False)
    simulation.loss = 0.1
    draw = random.Random(9)
    away: list[str] = []
    simulation.elect()
    for number in range(1_000):
        if number == 200:
            simulation.delay_ms = (0, 400)
        for name in simulation.leaders():
            simulation.propose(name, b"%d" % number)
        simulation.run(draw.uniform(0, 400) if draw.random() < 0.1 else draw.uniform(0, 13))
        leader = simulation.leader()
        if leader is not None and leader not in away and draw.random() < 0.5:
            away.append(leader)
        elif len(away) > 2:
            away.remove(draw.choice(away))
        simulation.heal()
        for name in away:
            simulation.isolate(name)
    simulation.heal()
    simulation.loss, simulation.delay_ms = 0.0, (0, 27)
    simulation.elect(within_ms=10 * SECOND)
    simulation.agree(b"end", simulation.names)


@pytest.mark.slow
def test_agreement_on_a_lossy_network() -> None:
    """Of what is given to the leader nothing is lost: all 250 are applied, once and everywhere."""
    simulation = RaftSimulation(voters=5, seed=2, delay_ms=(1, 27), in_order=False)
    simulation.loss, simulation.duplicate = 0.1, 0.1
    simulation.elect()
    for round_ in range(50):
        leader = simulation.leader()
        for number in range(5):
            if leader is not None:
                simulation.propose(leader, b"%d/%d" % (round_, number))
        simulation.run(60)
    simulation.loss = simulation.duplicate = 0.0
    simulation.elect()
    simulation.agree(b"end", simulation.names)
    given = [b"%d/%d" % (round_, number) for round_ in range(50) for number in range(5)]
    assert [simulation.applied(name) for name in simulation.names] == [[*given, b"end"]] * 5


@pytest.mark.slow
@pytest.mark.parametrize("loss", [0.0, 0.1])
def test_committed_entries_are_in_the_final_log(loss: float) -> None:
    simulation = RaftSimulation(voters=5, seed=4, delay_ms=(1, 20), in_order=False)
    simulation.loss = loss
    draw = random.Random(4)
    for number in range(200):
        for client in range(3):
            name = draw.choice(simulation.names)
            if name in simulation.cores:
                simulation.propose(name, b"%d-%d" % (client, number))
        simulation.run(draw.choice((5, 50, 200)))
        name = draw.choice(simulation.names)
        fault = draw.random()
        if fault < 0.1:
            simulation.isolate(name)
        elif fault < 0.3:
            simulation.heal()
        elif fault < 0.4 and len(simulation.cores) > 3:
            simulation.crash(name) if name in simulation.cores else None
        elif name not in simulation.cores:
            simulation.start(name)
    committed = tuple(simulation.invariants.committed_payloads)
    simulation.heal()
    simulation.loss = 0.0
    restart(simulation, *others(simulation, *simulation.cores))
    simulation.elect()
    simulation.agree(b"end", simulation.names)
    for name in simulation.names:
        core = simulation.core(name)
        assert core.entries(1, len(committed) + 1)[1] == committed
    assert len(committed) > 200
