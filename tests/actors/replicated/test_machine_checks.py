"""A state machine that passes its tests in one process also works after restarts, and between processes."""

import json
import pickle
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from raftyard.actors import Conflict, InvalidRequest, MachineRaised, Replicated, Virtual
from raftyard.actors.replicated.machine_checks import MAX_SAMPLE_BYTES, MAX_SAMPLES, Samples


class Orders:
    """Correct. Each of the other machines changes one thing."""

    def __init__(self) -> None:
        self.items: dict[Any, int] = {}
        self.last_number = 0

    def apply(self, item: Any) -> Any:
        self.last_number += 1
        self.items[item] = self.last_number
        return self.last_number

    def read(self, item: Any) -> Any:
        return self.items.get(item)

    def snapshot(self) -> bytes:
        return json.dumps([[*self.items.items()], self.last_number]).encode()

    def restore(self, data: bytes) -> None:
        items, self.last_number = json.loads(data)
        self.items = dict(items)


class ForgetsNumber(Orders):
    def snapshot(self) -> bytes:
        return json.dumps([[*self.items.items()], 0]).encode()


class ForgetsSilently(ForgetsNumber):
    def apply(self, item: Any) -> None:
        super().apply(item)

    def read(self, item: Any) -> None:
        return None


class KeysBecomeText(Orders):
    def snapshot(self) -> bytes:
        return json.dumps([self.items, self.last_number]).encode()


class KeepsStaleCache(Orders):
    def __init__(self) -> None:
        super().__init__()
        self.cache: dict[Any, Any] = {}
        self.lock, self.misses = threading.Lock(), 0

    def apply(self, item: Any) -> Any:
        self.cache.pop(item, None)
        return super().apply(item)

    def read(self, item: Any) -> Any:
        if item not in self.cache:
            self.misses += 1
            self.cache[item] = super().read(item)
        return self.cache[item]


class Caches(KeepsStaleCache):
    def restore(self, data: bytes) -> None:
        super().restore(data)
        self.cache = {}


class Pickles(Orders):
    def snapshot(self) -> bytes:
        return pickle.dumps(vars(self))

    def restore(self, data: bytes) -> None:
        vars(self).update(pickle.loads(data))


class Repeats(Orders):
    def apply(self, size: int) -> bytes:
        return b"x" * size

    def read(self, size: int) -> bytes:
        return b"x" * size


@contextmanager
def start_group(machine: Callable[[], Any], members: int = 3) -> Iterator[Replicated]:
    with Virtual(seed=1) as system, Replicated(system, "orders", machine, members=members) as group:
        yield group


@pytest.mark.parametrize(
    ("machine", "told"),
    [
        (ForgetsNumber, r"apply\(7\) gives 2, but 1 after a snapshot was restored; `snapshot` leaves out"),
        (ForgetsSilently, "`items` becomes {7: 2}, but {7: 1}"),
        (KeysBecomeText, r"read\(7\) gives 1, but None"),
        (KeepsStaleCache, "`restore` keeps a part of the earlier state"),
    ],
)
def test_a_wrong_snapshot_is_found_before_any_member_has_restored_one(machine: type[Orders], told: str) -> None:
    with start_group(machine) as group:
        group.call(7)

        with pytest.raises(AssertionError, match=told):
            group.check_members()


def test_members_with_equal_snapshots_and_different_answers_are_found() -> None:
    class CountsReads(Orders):
        def read(self, item: Any) -> int:
            self.reads = getattr(self, "reads", 0) + 1
            return self.reads

    with start_group(CountsReads) as group:
        group.read("tea", member="member_0")

        with pytest.raises(AssertionError, match=r"member_0 and member_1 .* read\('tea'\) gives 2 and 1"):
            group.check_members()


@pytest.mark.parametrize("machine", [Orders, Caches, Pickles])
def test_correct_machines_pass_and_are_not_changed_by_the_check(machine: type[Orders]) -> None:
    with start_group(machine) as group:
        for item in ("tea", "items", 7, "tea"):
            assert group.call(item) == group.read(item)

        group.check_members()

        assert group.call("milk") == 5


def test_the_only_instance_of_a_single_member_is_left_alone() -> None:
    orders = Orders()
    with start_group(lambda: orders, members=1) as group:
        group.call("tea")

        group.check_members()

        assert orders.last_number == 1


def test_samples_are_the_first_and_the_latest_values_within_bounds() -> None:
    many, large = Samples(), Samples()
    for number in range(1_000):
        many.add(b"%d" % number)
    for _ in range(5):
        large.add(bytes(MAX_SAMPLE_BYTES // 2))

    assert (len(many.values), many.values[0], many.values[-1]) == (MAX_SAMPLES, b"0", b"999")
    assert len(large.values) == 2


def test_the_sizes_that_processes_can_exchange_also_apply_in_one(monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in ("group_door.MAX_COMMAND", "group_door.MAX_ANSWER", "machine_member.MAX_ANSWER"):
        monkeypatch.setattr(f"raftyard.actors.replicated.{limit}", 50)

    with start_group(Repeats) as group:
        with pytest.raises(InvalidRequest, match="a command of 62 bytes is too long"):
            group.call(bytes(60))
        with pytest.raises(InvalidRequest, match="a query of 62 bytes is too long"):
            group.read(bytes(60))
        with pytest.raises(MachineRaised, match="the command was applied, but its result has"):
            group.call(60)
        with pytest.raises(InvalidRequest, match="too long for another process"):
            group.read(60, member="member_1")
        assert len(group.read(60)) == 60  # Each process can ask its own member.


def test_a_command_for_a_version_that_no_member_has_is_refused_in_one_process() -> None:
    class Newer(Orders):
        version, previous = 2, Orders

    with start_group(Newer) as group:
        assert group.call("tea", version=2) == 1
        with pytest.raises(Conflict, match="version 2 of the state machine, not 3"):
            group.call("milk", timeout_s=0.5, version=3)
