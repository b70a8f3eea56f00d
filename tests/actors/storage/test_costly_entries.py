"""Costly entries make a snapshot due early, so that a restart has little to apply again."""

from random import Random

import pytest
from checked_yard import History
from disk_yard import DiskYard

from raftyard.actors.member import snapshot_policy
from raftyard.actors.requests import ChangeService

pytestmark = pytest.mark.release("long-tests")


def call(yard, times):
    for number in range(times):
        assert yard.submit(web=2 + number % 2)["status"] == "executed"


def snapshot_index(yard):
    return yard.node(yard.leader()).raft.snapshot_index


def test_a_used_cluster_restarts_from_a_recent_snapshot():
    with DiskYard(seed=1) as yard:
        call(yard, 80)
        yard.settle()
        agreed = yard.agreed()
        for name in yard.names():
            assert yard.disks.durable(name).snapshot.index > yard.node(name).applied / 2
        yard.lose_power(*yard.names())
        yard.settle(within_s=60)
        assert yard.agreed() == agreed


def test_entries_that_change_nothing_cause_no_snapshot(monkeypatch):
    monkeypatch.setattr(snapshot_policy, "MIN_COSTLY_ENTRIES", 30)
    with DiskYard(seed=1) as yard:
        for _ in range(60):
            yard.ask(ChangeService(service="web", body={"replicas": 1}))
        yard.run(10)
        assert yard.node(yard.leader()).applied > 60
        assert snapshot_index(yard) == 0


def test_a_large_state_waits_longer_for_its_next_snapshot(monkeypatch):
    monkeypatch.setattr(snapshot_policy, "MIN_COSTLY_ENTRIES", 20)
    monkeypatch.setattr(snapshot_policy, "BYTES_PER_COSTLY_ENTRY", 8)
    with DiskYard(seed=1) as yard:
        call(yard, 10)
        first = snapshot_index(yard)
        call(yard, 20)
        assert snapshot_index(yard) == first > 0


def test_a_state_that_has_grown_since_its_last_snapshot_waits_too(monkeypatch):
    monkeypatch.setattr(snapshot_policy, "MIN_COSTLY_ENTRIES", 20)
    with DiskYard(seed=1) as yard:
        yard.ask(ChangeService(service="large", body={"replicas": 200}))
        monkeypatch.setattr(snapshot_policy, "ROWS_PER_COSTLY_ENTRY", 1)
        call(yard, 10)
        assert snapshot_index(yard) == 0
        call(yard, 60)
        assert snapshot_index(yard) > 0


@pytest.mark.parametrize("seed", [1, 2])
def test_power_cuts_between_early_snapshots_lose_nothing(monkeypatch, seed):
    monkeypatch.setattr(snapshot_policy, "MIN_COSTLY_ENTRIES", 5)
    random = Random(seed)
    with DiskYard(seed=seed) as yard:
        for _ in range(6):
            call(yard, random.randint(1, 4))
            yard.lose_power(*random.sample(yard.names(), random.randint(1, len(yard.names()))))
            yard.settle(within_s=60)
        assert snapshot_index(yard) > 0
        assert History(yard.promises.raft()).state.digest() == yard.state().digest()
