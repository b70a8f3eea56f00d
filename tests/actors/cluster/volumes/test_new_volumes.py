"""A volume that is new to a cluster and has backups waits for a decision, whatever files it has."""

import pytest
from protected_volumes import Protected

from raftyard.actors.requests import ChangeStack, DescribeHealth, RestoreVolume, UseVolume

pytestmark = pytest.mark.slow


def add_old_backup(yard: Protected) -> str:
    """Fill the repository on another cluster."""
    with Protected() as old:
        old.deploy(schedule="")
        backup = old.back_up()
        yard.repositories.backups.update(old.repositories.backups)
    return backup["id"]


def kinds(yard: Protected) -> list[str]:
    return [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]]


@pytest.mark.parametrize("decision", [RestoreVolume(volume="shop_data"), UseVolume(volume="shop_data", node="node_1")])
def test_files_do_not_decide_and_neither_does_on_loss(decision: RestoreVolume | UseVolume) -> None:
    with Protected() as yard:
        backup = add_old_backup(yard)
        yard.put(on_loss={"restore_after": "2s"})
        yard.run(25)
        assert (yard.where(), kinds(yard)) == ([], ["volume-new"])
        assert [one["id"] for one in yard.backups()["results"]] == [backup]
        assert "`raftyard volume use shop_data node_1`" in yard.ask(DescribeHealth())["problems"][0]["reason"]
        yard.ask(decision)
        yard.until(lambda: yard.where() == ["node_1"], 20)
        assert ("restored_from" in yard.backups()) == isinstance(decision, RestoreVolume)


def test_a_stack_that_runs_does_not_stop_when_it_gets_backups() -> None:
    with Protected() as yard:
        add_old_backup(yard)
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "postgres"}}}))
        yard.until(yard.where, 10)
        yard.run(2)
        yard.put(schedule="")
        yard.run(20)
        assert yard.where() == ["node_1"] and "volume-new" not in kinds(yard)


def test_a_repository_that_cannot_be_read_holds_a_volume_with_files() -> None:
    with Protected() as yard:
        yard.repositories.problem = "the key was revoked"
        yard.put(schedule="")
        yard.run(5)
        assert (yard.where(), "volume-new-unread" in kinds(yard)) == ([], True)
        yard.repositories.problem = ""
        yard.until(lambda: yard.where() == ["node_1"], 20)


def test_other_credentials_list_the_backups_again() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        backup = add_old_backup(yard)
        yard.run(5)
        assert yard.backups()["results"] == []
        yard.put(schedule="", environment={"AWS_ACCESS_KEY_ID": "corrected"})
        yard.until(lambda: [one["id"] for one in yard.backups()["results"]] == [backup], 5)
