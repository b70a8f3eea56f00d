"""When a leader replaces a primary whose driver answers, and whom it elects then."""

import pytest
from msgspec.structs import replace

from raftyard.actors.standbys.driver import read_report
from raftyard.actors.standbys.watch import MemberStatus, Watch
from raftyard.actors.state.values.standbys import Database, Group, apply

STREAMS, TRIES, BUSY = "following 0 - streams=1", "following 0 -", "busy 0 -"
STALLED = "serving 0 - lags=2:0,3:0 stalled=1"
FULL, STARVED = "serving 0 - lags=2:0,3:0 space=none", f"{STREAMS} starved=1"
MORE, LESS = "sealed 30 0:0,1:10", "sealed 20 0:0,1:10"


class Leader:
    """Member 0 is the primary of epoch 1."""

    def __init__(self) -> None:
        group = Group(primary=0, line=((0, 0), (1, 10)), disks=("d",) * 3, founder=None)
        self.watch = Watch(Database(service="db", volume="data", number=1, group=group, engines=("a", "b", "c")), 0)
        self.now_ms = 0

    def primary_after(self, seconds: int, *reports: str | None) -> int | None:
        """The members keep saying this, until there is a decision."""
        database = self.watch.database
        for _ in range(seconds):
            self.now_ms += 1_000
            for member, text in enumerate(reports):
                report = read_report(f"{database.id} d {database.group.epoch} {text}".encode())
                status = MemberStatus(service="db", task=member, is_running=bool(text), report=report)
                self.watch.hear(member, status, self.now_ms)
            if decision := self.watch.decide_next(self.now_ms, (), is_backed_up=False):
                self.watch.database = replace(database, group=apply(database.group, decision))
                break
        return self.watch.database.group.primary


@pytest.mark.parametrize(
    "reports", [(STALLED, STREAMS, STREAMS), (BUSY, TRIES, TRIES), (FULL, STREAMS, STREAMS), (None, STARVED, STARVED)]
)
def test_a_primary_that_cannot_commit_is_replaced_although_it_has_the_most(reports: tuple[str, ...]) -> None:
    leader = Leader()
    assert leader.primary_after(5, *reports) is None
    assert leader.primary_after(5, MORE, LESS, BUSY) is None
    assert leader.primary_after(1, MORE, LESS, LESS) == 1


@pytest.mark.parametrize(
    "reports", [(STALLED, STREAMS, None), (BUSY, TRIES, "empty 0 -"), ("serving 0 -", TRIES, f"{TRIES} in_touch=1")]
)
def test_a_primary_stays_if_its_standbys_are_missing_or_slow(reports: tuple[str, ...]) -> None:
    assert Leader().primary_after(30, *reports) == 0


@pytest.mark.parametrize(
    "reports", [(FULL, STREAMS, f"{STREAMS} space=low"), (None, STARVED, STREAMS), ("serving 0 -", STARVED, STARVED)]
)
def test_a_primary_stays_if_no_other_member_would_do_better(reports: tuple[str, ...]) -> None:
    assert Leader().primary_after(30, *reports) == 0


@pytest.mark.parametrize(("seconds", "third"), [(1, None), (20, BUSY)])
def test_a_failed_primary_leads_again_if_it_may_have_the_only_copy_of_a_commit(seconds: int, third: str) -> None:
    leader = Leader()
    assert leader.primary_after(1, STALLED, STREAMS, STREAMS) is None
    assert leader.primary_after(seconds, MORE, LESS, third) == 0


def test_a_primary_that_recovers_quickly_leads_again_but_only_once() -> None:
    leader = Leader()
    assert leader.primary_after(1, MORE, TRIES, TRIES) is None
    assert leader.primary_after(1, MORE, LESS, LESS) == 0
    assert leader.primary_after(1, "sealed 31 0:0,1:10,2:30", TRIES, TRIES) is None
    assert leader.primary_after(1, "sealed 31 0:0,1:10,2:30", LESS, LESS) == 1


@pytest.mark.parametrize(("other", "is_ordered"), [(STREAMS, True), (TRIES, False), (None, False)])
def test_a_standby_only_deletes_its_data_while_the_other_one_streams(other: str, is_ordered: bool) -> None:
    leader = Leader()
    leader.watch.database = replace(leader.watch.database, rebuilding=2)
    leader.primary_after(1, "serving 0 - lags=2:0,3:0", other, STREAMS)
    assert [order.rebuilds for order in leader.watch.orders(leader.now_ms).values()] == [False, False, is_ordered]


@pytest.mark.parametrize(("founder", "recorded"), [(None, "/data"), (0, "")])
def test_a_mount_that_the_founder_refuses_does_not_prevent_a_rollback(founder: int | None, recorded: str) -> None:
    watch = Leader().watch
    watch.database = replace(watch.database, group=replace(watch.database.group, founder=founder))
    watch.hear(1, MemberStatus(service="db", task=1, data_mount="/data"), 0)
    assert watch.data_mount(0) == recorded
