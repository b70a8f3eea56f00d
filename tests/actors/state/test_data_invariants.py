"""The check of the state, which every simulation runs, notices records that contradict themselves."""

import pytest
from msgspec.structs import replace
from recorded_states import restore

from raftyard.actors.state.specs.volumes import LOST
from raftyard.actors.state.tables.volume_moves import VolumeMove
from raftyard.actors.state.values.records import UpdateStatus
from raftyard.actors.state.values.standbys import Database, Group


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"engines": (LOST, "a")}, "both lost and on an engine"),
        ({"is_used": False, "has_data": True}, "was never used"),
        ({"is_spare": True}, "has a name"),
        ({"engines": ("elsewhere",)}, "is not at the source"),
    ],
)
def test_a_wrong_volume_is_noticed(fields: dict, message: str) -> None:
    state = restore("recorded_handover.base64")
    places = state.volume_table().places
    places["shop_data"] = replace(places["shop_data"], **fields)
    with pytest.raises(AssertionError, match=message):
        state.check()


def test_a_pool_whose_successor_is_no_target_is_noticed() -> None:
    state = restore("recorded_handover.base64")
    pools = state.volume_table().pools
    pools["shop"] = replace(pools["shop"], successor="elsewhere")
    with pytest.raises(AssertionError, match="is no target"):
        state.check()


def test_two_moves_of_one_volume_are_noticed_unless_one_has_failed() -> None:
    state = restore("recorded_handover.base64")
    moves = state.volume_table().moving.moves
    moves[1] = VolumeMove(id=1, volumes=("files",), source="a", target="b", node="node_1")
    moves[2] = replace(moves[1], id=2, problem="the disk is full")
    state.check()
    moves[2] = replace(moves[2], problem="")
    with pytest.raises(AssertionError, match="files is in two moves"):
        state.check()


@pytest.mark.parametrize(
    ("engines", "group", "message"),
    [(("a", "a", None), Group(), "share an engine"), (("a", "b", "c"), Group(primary=0), "has another epoch")],
)
def test_a_wrong_database_with_standbys_is_noticed(engines: tuple, group: Group, message: str) -> None:
    state = restore("recorded_handover.base64")
    state._tables.databases["db"] = Database(service="db", volume="db", number=1, group=group, engines=engines)
    with pytest.raises(AssertionError, match=message):
        state.check()


@pytest.mark.parametrize("field", ["template", "last_started", "last_listened", "pulls", "simulated_until"])
def test_a_service_that_refers_to_a_future_version_is_noticed(field: str) -> None:
    state = restore("recorded_handover.base64")
    service = next(iter(state.service_table()))
    setattr(service, field, service.version + 1)
    with pytest.raises(AssertionError, match="refers to version"):
        state.check()


def test_a_completed_update_without_an_end_is_noticed() -> None:
    state = restore("recorded_handover.base64")
    service = next(iter(state.service_table()))
    service.update = UpdateStatus(state="completed", started_ms=0, total=1)
    with pytest.raises(AssertionError, match="inconsistent UpdateStatus"):
        state.check()
