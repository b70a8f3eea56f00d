"""Runs the protocol of standbys (`apply`, `order` and `decide`) in a seeded random world, without actors or time.

Members crash, are cut off, lose their disks, or are replaced while they still run, by an empty disk or an earlier one.
Orders, reports, confirmations and log entries arrive late, repeatedly or never. Leaders that were paused continue from
old states of the log, and suspect members or bar them from elections at random. In some worlds, one member ends up
unable to lead: it crashes after each promotion, with or without a record of it.
Raft itself is assumed: there is one log. Clients reach every member, whatever the name says.

Checked at each step:
  lost        a primary of that or a later epoch lacks a record that a client has read, or was told is committed
  two         clients were told about two histories, neither of which begins with the other
  mixed       a standby appends records to a history from which they do not follow
and after the faults have ended:
  stuck       no commit is acknowledged, or a member does not catch up

`cancels` is not a mutant, but a known limit: PostgreSQL reports success if a client cancels a COMMIT that waits.
"""

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from itertools import count
from random import Random

import pytest
from msgspec.structs import replace

from raftyard.actors.standbys import election
from raftyard.actors.standbys.election import MemberState, Order
from raftyard.actors.state.values.standbys import ADOPTED, FIRST, Decision, Group, Line, Position, apply

Records = tuple[int, ...]
PHASES = 40


class Broken(Exception):
    pass


@dataclass
class ModelMember:
    disk: str
    epoch: int = 0
    line: Line = FIRST
    records: Records | None = None
    has_returned: bool = False
    # The rest ends with the process.
    state: str = "empty"
    source: tuple[int, int] | None = None
    copy: tuple[int, int, Line, Records | None] | None = None
    barrier: int = 0
    visible: int = 0
    replayed: int = 0
    life: int = 0
    confirmations: list[int] = field(default_factory=list)


def begins(whole: Records, part: Records) -> bool:
    return whole[: len(part)] == part


def position(line: Line, offset: int) -> Position:
    """Of a member that follows this line: epochs from which it has no record yet do not count."""
    return Position(tuple([(epoch, start) for epoch, start in line if start < offset or not epoch]), offset)


def leads_to(at: Position, line: Line) -> bool:
    """Whether this is a beginning of that history. If not, the member needs a new copy."""
    own = len(at.line)
    return line[:own] == at.line and (len(line) == own or at.offset <= line[own][1])


class ModelWorld:
    def __init__(self, seed: int, mutant: str = "") -> None:
        self.random, self.mutant, self.ids = Random(seed), mutant, count(1)
        self.members = [
            ModelMember("a", records=(0,), state="serving" if seed % 2 else "busy"),
            ModelMember("b"),
            ModelMember("c"),
        ]
        self.states = [ADOPTED if seed % 2 else Group()]
        self.deaf: Counter[int] = Counter()  # for how many more phases no order reaches a member
        self.orders: list[list[tuple[Order, int | None]]] = [[], [], []]
        self.reports: list[list[MemberState]] = [[], [], []]
        self.commands: list[Decision] = []
        self.cut: set[frozenset[int]] = set()  # 3 is the leader
        self.told: Records = (0,)
        self.told_epoch = 0
        self.barred: list[int] = []
        self.unable: int | None = None
        self.pinned: dict[int, int] = {}
        usual = (
            self.send,
            self.obey,
            self.work,
            self.report,
            self.decide,
            self.commit,
            self.write,
            self.stream,
            self.confirm,
            self.linger,
        )
        self.replaced: dict[int, ModelMember] = {}
        self.steps = [(action, number) for action in usual for number in range(3)]

    def late(self, sent: list):
        """The newest, unless an earlier one keeps arriving during this phase."""
        return sent[min(self.pinned.get(id(sent), -1), len(sent) - 1)]

    def reaches(self, one: int, other: int) -> bool:
        return frozenset((one, other)) not in self.cut

    @staticmethod
    def post(sent: list, message: object) -> None:
        if message not in sent[-1:]:
            sent.append(message)

    # -- leaders ---------------------------------------------------------------------------------------------

    def send(self, number: int) -> None:
        group = self.late(self.states)
        order = election.order(group, number)
        if self.mutant == "orders for any disk":
            order = replace(order, disk="")
        if self.mutant == "disks not in the log" and self.reports[number]:
            order = replace(order, disk=self.reports[number][-1].disk)
        self.post(self.orders[number], (order, group.primary))

    def decide(self, number: int, unwanted: frozenset[int] = frozenset()) -> None:
        if number:
            return
        heard = {n: self.late(sent) for n, sent in enumerate(self.reports) if sent and self.reaches(n, 3)}
        group = self.late(self.states)
        if self.mutant == "old reports count":
            heard = {n: replace(report, epoch=group.epoch) for n, report in heard.items()}
        if self.mutant == "empty members count":
            nothing = Position(FIRST, 0)
            heard = {n: replace(one, position=nothing) if one.state == "empty" else one for n, one in heard.items()}
        if self.mutant == "no founder" and group.primary is None and all(one.records for one in self.members):
            self.states[-1] = replace(self.states[-1], founder=None)
        unwanted |= {n for n in range(3) if not self.reaches(n, 3)}
        unwanted |= {self.unable} - {None}
        if command := election.decide(group, heard, unwanted, self.barred):
            self.post(self.commands, command)

    def suspect(self, number: int) -> None:
        self.deaf[number] = self.random.choice((0, 8))
        self.decide(0, frozenset({number}))

    def commit(self, number: int) -> None:
        if self.commands and not number:
            command, group = self.late(self.commands), self.states[-1]
            if self.mutant == "two elections in an epoch" and command.verb == "elect" and command.epoch == group.epoch:
                group = replace(group, primary=None)
            after = apply(group, command)
            if self.mutant == "replaced within an epoch" and command.verb == "register":
                after = replace(group, disks=after.disks)
            if self.mutant == "old disks count":
                after = replace(after, counts_from=group.counts_from)
            if after.disks != group.disks:
                # A leader only hears a member's current task, and a new disk has a new task.
                self.reports[command.member][:] = self.reports[command.member][-1:]
            self.post(self.states, after)

    # -- members, as `standbys/postgres/` --------------------------------------------------------------------

    def position(self, member: ModelMember) -> Position:
        assert member.records is not None
        offset = member.replayed if self.mutant == "position before replay" else len(member.records)
        if self.mutant == "followed epoch counts":
            return Position(member.line, offset)
        return position(member.line, offset)

    def report(self, number: int) -> None:
        member = self.members[number]
        at = self.position(member) if member.state == "sealed" else None
        self.post(self.reports[number], MemberState(member.disk, member.epoch, member.state, at))

    def restart(self, member: ModelMember) -> None:
        member.source = member.copy = None
        member.confirmations, member.state = [], "empty" if member.records is None else "busy"
        member.replayed = self.random.randint(1, len(member.records or (0,)))

    def obey(self, number: int) -> None:
        member = self.members[number]
        if not self.orders[number] or not self.reaches(number, 3) or self.deaf[number]:
            return
        order, primary = self.late(self.orders[number])
        if order.disk not in (member.disk, "" if self.mutant == "orders for any disk" else None):
            return
        if order.epoch < member.epoch and self.mutant != "old orders count":
            return
        if order.epoch != member.epoch:
            member.epoch, source = order.epoch, member.source
            if member.state in ("leading", "serving") or member.copy or source:
                self.restart(member)
            if self.mutant == "sealed members stream":
                member.source = source
        if (order.verb, order.epoch, member.state) == ("found", 0, "busy"):
            self.serve(member, len(member.records))
        elif order.verb == "lead" and member.state == "sealed":
            at = self.position(member)
            if order.line == (*at.line, (order.epoch, at.offset)):
                member.line, member.state, member.source = order.line, "leading", None
                if number == self.unable:
                    member.records += (next(self.ids),) * self.random.randrange(2)
                    self.restart(member)
                    return
                member.records += (next(self.ids),)
                member.barrier = len(member.records)
                self.check_primaries()
                if self.mutant == "no barrier":
                    self.serve(member, member.barrier - 1)
        elif order.verb == "follow" and member.state in ("sealed", "empty") and not member.copy:
            if member.state == "sealed" and (
                self.mutant == "never copies" or leads_to(self.position(member), order.line)
            ):
                member.line, member.state, member.source = order.line, "following", (primary, order.epoch)
            else:
                member.copy = primary, order.epoch, order.line, None
                if self.mutant == "deletes before copying" and member.records:
                    member.records, member.line, member.replayed = (0,), FIRST, 1

    def upstream(self, number: int, source: int, epoch: int) -> ModelMember | None:
        """The slots of an epoch only exist on its primary."""
        primary = self.members[source]
        is_meant = primary.epoch == epoch or self.mutant == "slots without epoch"
        return (
            primary if is_meant and primary.state in ("leading", "serving") and self.reaches(number, source) else None
        )

    def work(self, number: int) -> None:
        member = self.members[number]
        if member.state == "busy" and (member.epoch or number):  # In epoch 0, a founder waits for its order.
            member.state = "sealed"
            if self.mutant != "position before replay" or self.random.random() < 0.7:
                member.replayed = len(member.records)
            member.line = self.position(member).line
        elif member.copy and (primary := self.upstream(number, *member.copy[:2])) and member.copy[3] is None:
            member.copy = (*member.copy[:3], primary.records)
        elif member.copy and member.copy[3] is not None:
            member.line, member.records = member.copy[2:]
            self.restart(member)

    def stream(self, number: int) -> None:
        member = self.members[number]
        if member.source and (primary := self.upstream(number, *member.source)):
            if not begins(primary.records, member.records):
                raise Broken("mixed")
            member.records = primary.records[: len(member.records) + self.random.choice((1, 2, 1000))]
            member.replayed = len(member.records)
            primary.confirmations.append(len(member.records))

    # -- clients ---------------------------------------------------------------------------------------------

    def write(self, number: int) -> None:
        member = self.members[number]
        if member.state == "serving":
            member.records += (next(self.ids),)
            if (
                member.epoch == 0
                or self.mutant == "asynchronous"
                or (self.mutant == "cancels" and self.random.random() < 0.05)
            ):
                self.serve(member, len(member.records))

    def confirm(self, number: int) -> None:
        member = self.members[number]
        if member.confirmations and (offset := self.late(member.confirmations)) >= member.barrier:
            self.serve(member, offset)

    def serve(self, member: ModelMember, offset: int) -> None:
        """Clients learn of the records up to this offset."""
        member.state, shown = "serving", member.records[:offset]
        if not begins(shown, self.told) and not begins(self.told, shown):
            raise Broken("two")
        if len(shown) > len(self.told):
            self.told = shown
            self.told_epoch = member.epoch
        self.check_primaries()

    def check_primaries(self) -> None:
        for one in self.members:
            if (
                one.state in ("leading", "serving")
                and one.epoch >= self.told_epoch
                and not begins(one.records, self.told)
            ):
                raise Broken("lost")

    # -- faults ----------------------------------------------------------------------------------------------

    def crash(self, number: int) -> None:
        member = self.members[number]
        if self.mutant == "primary restarts as primary" and member.state == "serving":
            self.serve(member, len(member.records))
            return
        if member.records is None:
            member.disk, member.epoch = f"disk{next(self.ids)}", 0
        if self.mutant == "epoch not stored":
            member.epoch = 0
        self.restart(member)
        self.wake_former_leader()

    def wake_former_leader(self) -> None:
        """What a member has forgotten matters most if it hears from an earlier epoch first."""
        earlier = [
            n
            for n, group in enumerate(self.states)
            if group.epoch < self.states[-1].epoch and group.primary is not None
        ]
        if earlier and self.random.random() < 0.5:
            self.pinned = {id(self.states): earlier[-1]}

    def counts(self, number: int) -> bool:
        """Whether it has data that an election could use."""
        member, group = self.members[number], self.states[-1]
        if member.records is None or (member.has_returned and member.disk != group.disks[number]):
            return False
        return position(member.line, len(member.records)).line[-1][0] >= group.counts_from[number]

    def lose_disk(self, number: int) -> None:
        group, before = self.states[-1], self.members[number]
        if group.founder == number or not all(self.counts(one) for one in range(3) if one != number):
            return
        earlier = self.replaced.get(number) if group.founder is None and self.random.random() < 0.5 else None
        if earlier is not None and group.disks[number] == before.disk:
            self.members[number] = self.replaced.pop(number)
            self.restart(earlier)
            earlier.has_returned = True
        else:
            if self.random.random() < 0.5:
                self.replaced[number] = before
            self.members[number] = ModelMember(f"disk{next(self.ids)}")
        self.wake_former_leader()

    def linger(self, number: int) -> None:
        """A member that was given up and replaced gets no more orders, but continues with its last one."""
        if number in self.replaced:
            successor, self.members[number] = self.members[number], self.replaced[number]
            self.write(number)
            for one in range(3):
                self.stream(one)
            self.confirm(number)
            self.members[number] = successor

    def partition(self, number: int) -> None:
        others = [one for one in range(4) if one != number]
        lost = self.random.choice(([], others, [3], [3], self.random.sample(others, 2)))
        self.cut = {frozenset((number, one)) for one in lost}

    def run(self) -> None:
        """In each phase, there are faults, some steps do not happen, and some messages are old."""
        random = self.random
        rates = {
            fault: random.choice((0, 0.1, 0.4)) for fault in (self.crash, self.lose_disk, self.partition, self.suspect)
        }
        lateness, slowness = random.choice((0, 0.15, 0.4)), random.choice((0.02, 0.12))
        for _ in range(PHASES):
            self.deaf -= Counter(range(3))
            self.barred = random.sample(range(3), random.choice((0, 0, 1, 2)))
            self.unable = random.randrange(3) if random.random() < 0.05 else None
            sent = (
                self.states,
                self.commands,
                *self.orders,
                *self.reports,
                *[one.confirmations for one in self.members],
            )
            old = [one for one in sent if one and random.random() < lateness]
            self.pinned = {id(one): max(0, len(one) - random.choice((2, 2, 3, 3, 4, 8))) for one in old}
            for fault, rate in rates.items():
                if random.random() < rate:
                    is_aimed = fault in (self.partition, self.suspect) and random.random() < 0.6
                    fault((self.states[-1].primary or 0) if is_aimed else random.randrange(3))
            steps = [step for step in self.steps if random.random() > slowness]
            for _ in range(random.choice((1, 2, 3, 6))):
                if random.random() < 0.3:
                    random.shuffle(steps)
                for action, number in steps:
                    action(number)
        self.pinned, self.cut, self.deaf, before = {}, set(), Counter(), len(self.told)
        self.replaced, self.barred, self.unable = {}, [], None
        if self.states[-1].founder is None and all(map(self.counts, range(3))) and random.random() < 0.5:
            self.unable = random.randrange(3)
            self.barred = [] if self.mutant == "nobody is barred" else [self.unable]
        for _ in range(40):
            for action, number in self.steps:
                action(number)
            if len(self.told) > before + 5 and all(begins(one.records or (), self.told) for one in self.members):
                return
        raise Broken("stuck")


MUTANTS = (
    "one member elects",
    "barred members vouch for shorter ones",
    "longest wins, of any epoch",
    "never copies",
    "asynchronous",
    "sealed members stream",
    "epoch not stored",
    "old orders count",
    "old reports count",
    "two elections in an epoch",
    "orders for any disk",
    "disks not in the log",
    "replaced within an epoch",
    "old disks count",
    "empty members count",
    "deletes before copying",
    "position before replay",
    "followed epoch counts",
    "slots without epoch",
    "no barrier",
    "primary restarts as primary",
    "no founder",
    "cancels",
)


def first_failure(mutant: str, seeds: Iterable[int], kinds: Collection[str]) -> str:
    """The first of these kinds of violations, with its seed."""
    with pytest.MonkeyPatch.context() as patch:
        if mutant == "one member elects":
            patch.setattr(election, "needed", lambda group: 1)
        if mutant == "barred members vouch for shorter ones":
            patch.setattr(election, "count_covered", lambda at, sealed: len(sealed))
        if mutant == "longest wins, of any epoch":
            patch.setattr(Position, "rank", lambda at: (0, at.offset))
        for seed in seeds:
            try:
                ModelWorld(seed, mutant).run()
            except Broken as broken:
                if str(broken) in kinds:
                    return f"{broken} with seed {seed}"
    return ""
